/**
 * Mistakes of the operator: a setting is left out, changed or left over, or a host is stopped too
 * early. The hosts must keep their promises, or say that they do not.
 */
import { isHarmonyError } from '../../../../src/base/errors.ts'
import { UnsentAtStop } from '../../../../src/hosting/host/backup/backups.ts'
import { dayMs, SimulatedBucket } from '../../hosts/bucket.ts'
import { said } from '../context.ts'
import { type Deviation, sleepAfterMs } from '../server.ts'
import { type HostScene, task } from './host.ts'
import type { Events } from './scene.ts'

/** The app does not read it. */
const probeKey = ['operator']

/** Makes a commit whose fate the event can follow, whatever the users write meanwhile. */
async function probe({ context: { nowMs }, server }: HostScene): Promise<number> {
  await server.use(db => db.put(probeKey, nowMs))
  return nowMs
}

async function expectRestored(scene: HostScene, value: number, when: string, deviation?: Deviation): Promise<void> {
  const { context, server } = scene
  const found = await server.withSpare(server.bucket.copy(), db => db.get(probeKey), deviation).catch(said)
  if (found !== value) context.history.silences.push(`${when}, a restore gives ${found} in place of ${value}`)
}

const isAboutSettings = (error: unknown): boolean => isHarmonyError(error, 'VALIDATION')

/** The result tells whether a host has reported such an error since this call. */
function listen({ server: { machines } }: HostScene, matches = isAboutSettings): () => boolean {
  const counts = machines.map(({ reports }) => reports.length)
  return () => machines.some(({ reports }, i) => reports.slice(counts[i]).some(({ error }) => matches(error)))
}

/** Runs one host with the mistake for a while. */
async function runWith(scene: HostScene, mistake: string, deviation: Deviation, mustWarn = true): Promise<void> {
  const { context, server, machine, forMs } = scene
  context.tell(`  ${machine.name} has ${mistake}`)
  const hasWarned = listen(scene)
  await server.restart(machine, 'close', () => server.deviations.set(machine, deviation))
  await context.sleep(forMs / 2)
  const value = await probe(scene)
  // A follower learns of the commit a moment later.
  await context.sleep(sleepAfterMs)
  if (mustWarn && !(await context.until(hasWarned, 60_000))) context.history.silences.push(`no host reports ${mistake}`)
  if (server.savers.length > 0) {
    if (await server.untilSaved(180_000)) await expectRestored(scene, value, `with ${mistake}`)
    else context.history.stuck.push(`with ${mistake}, the backup has unsent commits`)
  }
  await server.restart(machine, 'close', () => server.deviations.delete(machine))
}

export const mistakeEvents = {
  'backup-left-out': task('a host starts without its backup', scene => runWith(scene, 'no backup', { bucket: 'none' })),
  'backup-changed': task('a host starts with other settings of its backup', scene => {
    const { context, random } = scene
    if (random.chance(0.4)) return runWith(scene, 'a shorter retention', { backup: { keepMs: dayMs } })
    const bucket = new SimulatedBucket(context.cluster, context.plan.seed, `s3://simulated/${context.nowMs}`)
    return runWith(scene, 'another prefix', { bucket })
  }),
  'key-changed-on-one': task('one host starts with another first key', async scene => {
    const { context, server, machine, forMs } = scene
    const key = `hs1_${'x'.repeat(26)}`
    if (!server.keys.includes(key)) {
      server.keys = [...server.keys, key]
      await server.restartAll()
    }
    const hasWarned = listen(scene)
    const keys = [...new Set([key, ...server.keys])]
    await server.restart(machine, 'close', () => server.deviations.set(machine, { options: { keys } }))
    await context.sleep(forMs / 2)
    if (!(await context.until(hasWarned, 60_000))) context.history.silences.push('no host reports the other key')
    await server.restart(machine, 'close', () => server.deviations.delete(machine))
  }),
  'limits-lowered': task('the operator restores with lower limits', async scene => {
    const value = await probe(scene)
    const limits = { roomsMax: 0, creationsPerUser: 0, awakeMax: 1 }
    const options = { limits, roomLimits: { bytes: 1, timers: 0, writesPerSecond: 1 } }
    if (await scene.server.untilSaved(180_000)) await expectRestored(scene, value, 'with lower limits', { options })
  }),
  'restore-left-over': task('the flags of a restore are left over', async scene => {
    const { context, server, random } = scene
    const to = (atMs: number) => ({ backup: { restore: { atMs, isPartial: random.chance(0.3) } } })
    if (random.chance(0.4)) return runWith(scene, '--restore', to(Number.POSITIVE_INFINITY), false)
    await server.untilSaved(180_000)
    const [copy, flags] = [server.bucket.copy(), to(Math.floor(context.wallMs))]
    const work = server.withSpare(
      copy,
      async (db, host) => {
        const untilSaved = () => context.until(() => host.backups!.stats().unsentRooms === 0, 50_000)
        await untilSaved()
        await db.put(probeKey, 'newer')
        return untilSaved()
      },
      flags,
    )
    // After a wrong clock, the moment may be refused.
    if (!(await work.catch(context.failure('restore', 'the restore')))) return
    await server
      .withSpare(copy, db => db.get(probeKey), flags)
      .then(
        found => {
          if (found !== 'newer') context.history.silences.push('a leftover --at gives up newer commits')
        },
        context.failure('restore', 'the next start'),
      )
  }),
  'stopped-early': task('the host is stopped, to be restored elsewhere', async scene => {
    const { server, machine, random } = scene
    await server.untilSaved(180_000)
    const hasWarned = listen(scene, error => error instanceof UnsentAtStop)
    server.bucket.state = random.pick(['up', 'down', 'shaky', 'hanging'])
    const value = await probe(scene)
    await server.restart(machine, 'close', async () => {
      server.bucket.state = 'up'
      if (!hasWarned()) await expectRestored(scene, value, 'after a stop without a warning')
    })
  }),
} satisfies Events
