/** One host with a backup, in virtual time. */
import { expect } from 'vitest'
import { SimulatedCluster } from '../../../platform/simulation/cluster.ts'
import type { Database } from '../../../src/api/types.ts'
import { messageOf } from '../../../src/base/errors.ts'
import type { BackupSettings } from '../../../src/hosting/host/backup/backup-deps.ts'
import { HostCore } from '../../../src/hosting/host/host.ts'
import type { HostPlatform } from '../../../src/hosting/host/ports.ts'
import { SimulatedBucket } from '../../../tools/runs/hosts/bucket.ts'
import { HostMachine, type MachineOptions } from '../../../tools/runs/hosts/machine.ts'
import { latest, Steps } from '../backups/backup-world.ts'

export const newKey = `hs1_${'n'.repeat(26)}`
export const toLatest = { restore: { atMs: latest, isPartial: false } }

/** A host with the room "hall". Its log is cut after 64 KiB, and not after 32 MiB. */
export async function world(given: MachineOptions = {}, itemBytes = 20) {
  const cluster = new SimulatedCluster(1)
  const bucket = new SimulatedBucket(cluster)
  let machines = 0
  const newMachine = () => new HostMachine(cluster, `host ${machines++}`, { sleepAfterMs: 2000, ...given })
  const wall = (): number => w.machine.process.time.wall()
  const w = {
    cluster,
    bucket,
    wall,
    machine: newMachine(),
    steps: new Steps(wall, itemBytes),
    get host() {
      return w.machine.host
    },
    async start(more: Partial<BackupSettings> = {}, options: MachineOptions = {}) {
      const all = w.machine.optionsWith({ backup: bucket.settingsFor(w.machine.process, more), ...options })
      const openCore: HostPlatform['openCore'] = (name, directory, options) =>
        all.platform.openCore(name, directory, { ...options, checkpointBytes: 64 * 1024 })
      w.machine.running = await cluster.run(HostCore.start({ ...all, platform: { ...all.platform, openCore } }))
    },
    close: () => cluster.run(w.machine.close(), 10_000),
    loseDisks() {
      w.machine.crash()
      w.machine = newMachine()
    },
    use: <T>(run: (db: Database) => T | Promise<T>, name = 'hall') => cluster.run(w.host.use(name, run)),
    /** Returns a moment after the last step. */
    async write(count: number, everyMs = 1100) {
      for (let i = 0; i < count; i++) {
        await w.use(db => w.steps.take(db))
        await cluster.advance(everyMs)
      }
      return Math.floor(wall()) - 1
    },
    restore: (at: number | undefined, as: string) => cluster.run(w.host.rooms.restore('hall', { at, as })),
    async expectRestores(atMs: number) {
      const as = `copy-${machines++}`
      await w.restore(atMs === latest ? undefined : atMs, as)
      expect(await w.use(db => w.steps.faultOf(db, atMs), as)).toBeUndefined()
    },
    reported: () => w.machine.reports.map(({ error }) => messageOf(error)),
  }
  await w.start()
  const { id } = await cluster.run(w.host.rooms.create('hall', { labels: { team: 'acme' } }))
  return Object.assign(w, { id })
}
