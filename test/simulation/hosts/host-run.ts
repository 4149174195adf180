/**
 * One host under kills. Clients create, use and delete a few rooms at the same time, while rooms
 * fall asleep and evict each other. A run returns what it has found wrong.
 */
import { simulate } from '../../../platform/simulation/cluster.ts'
import type { Database, Transaction } from '../../../src/api/types.ts'
import { isHarmonyError } from '../../../src/base/errors.ts'
import type { HostCore } from '../../../src/hosting/host/host.ts'
import type { AwakeRoom, RoomRow, RoomService } from '../../../src/hosting/host/ports.ts'
import { HostMachine } from '../../../tools/runs/hosts/machine.ts'
import { strict } from '../../support/open-rules.ts'

const local = { consistency: 'local' } as const

/**
 * The least that a service with timers does: a key `['bell', time, …]` rings once that has come.
 */
export const bellsWith =
  (ring: (bell: string) => void) =>
  (room: AwakeRoom): RoomService => {
    const { clock } = room.core
    const first = async () => (await room.db.scan<string>({ prefix: ['bell'] }, { ...local, limit: 1 }).toArray())[0]
    let cancel: (() => void) | undefined
    const look = async (): Promise<void> => {
      const hold = room.hold()
      if (hold === undefined) return
      try {
        for (let bell = await first(); bell && (bell.key[1] as number) <= clock.wall(); bell = await first()) {
          ring(bell.value)
          await room.db.delete(bell.key)
        }
        cancel = clock.after(1_000, look)
      } catch (error) {
        if (!isHarmonyError(error, 'CLOSED')) room.report(error)
      } finally {
        hold.release()
      }
    }
    void look()
    return {
      stop: async () => {
        cancel?.()
        return { wakeAtMs: (await first())?.key[1] as number | undefined }
      },
    }
  }

/** What clients know of a name. A room is told from others of its name by the id of its creator. */
class Known {
  /** The room that must exist: it was created, and no deletion has been under way since. */
  certain: string | undefined
  deleting = 0
  deletions = 0
  readonly seen = new Set<string>()
}

export interface HostRun {
  readonly violations: readonly string[]
  /** The states of rows and of hibernation in which the host was killed. */
  readonly killedIn: ReadonlySet<string>
  /** Calls that have found their room stopping. */
  readonly racedSleep: number
  readonly rung: number
}

export async function runHost(seed: number, kills = 6): Promise<HostRun> {
  const cluster = simulate(seed)
  const random = cluster.world.random('host')
  const violations: string[] = []
  const killedIn = new Set<string>()
  const names = new Map(['a', 'b', 'c', 'd'].map(name => [name, new Known()]))
  const written = new Map<string, Set<string>>()
  const deleted = new Set<string>()
  /** The room of each bell whose write was acknowledged. */
  const bells = new Map<string, string>()
  const rung = new Set<string>()
  let racedSleep = 0
  let serial = 0

  const bellService = bellsWith(bell => rung.add(bell))
  const machine = new HostMachine(cluster, 'host', {
    rules: {
      ...strict,
      version: 1,
      setUp: async (tx: Transaction) => {
        if ((await tx.get('creator')) !== undefined) violations.push('setUp has found data')
        tx.put('creator', tx.who.id)
      },
    },
    limits: { awakeMax: 3 },
    sleepAfterMs: random.pick([1, 5, 30]),
    services: () => [bellService],
  })
  const rowOf = (host: HostCore, name: string) => host.registry.db.peek<RoomRow>(['room', name])?.value

  async function create(host: HostCore, name: string, known: Known): Promise<void> {
    const { deleting, deletions } = known
    const id = `creator ${++serial}`
    await host.rooms.create(name, { who: { id } })
    known.seen.add(id)
    if (deleting > 0 || deletions !== known.deletions) return
    if (known.certain !== undefined) violations.push(`${name} was created twice`)
    known.certain = id
  }

  async function remove(host: HostCore, name: string, known: Known): Promise<void> {
    const former = [...known.seen]
    known.certain = undefined
    known.deletions++
    known.deleting++
    await host.rooms.delete(name).finally(() => known.deleting--)
    for (const room of former) deleted.add(room)
  }

  /** Returns the room. */
  async function check(db: Database, name: string, certain: string | undefined, gone: Set<string>): Promise<string> {
    const room = await db.get<string>('creator')
    if (room === undefined) violations.push(`${name} is empty`)
    else if (gone.has(room)) violations.push(`the deleted room of ${room} is back`)
    else if (certain !== undefined && certain === names.get(name)!.certain && room !== certain)
      violations.push(`${name} is the room of ${room}, not of ${certain}`)
    const expected = [...(written.get(room!) ?? [])]
    const notes = await db.scan<string>({ prefix: ['note'] }).toArray()
    if (notes.some(({ value }) => value !== room)) violations.push(`${name} has data of another room`)
    const lost = expected.find(note => !notes.some(({ key }) => key[1] === note))
    if (lost !== undefined) violations.push(`${name} has lost ${lost}`)
    return room!
  }

  async function use(host: HostCore, name: string, known: Known, writes: boolean): Promise<void> {
    const { certain } = known
    const gone = new Set(deleted)
    if (host.hibernation.stateOf(rowOf(host, name)?.id ?? '') === 'stopping') racedSleep++
    const using = host.use(name, async db => {
      const room = await check(db, name, certain, gone)
      known.seen.add(room)
      if (!writes) return
      const note = `note ${++serial}`
      const atMs = Math.floor(host.platform.clock.wall()) + random.pick([20, 2_000, 15_000])
      await db.batch([
        { type: 'put', key: ['note', note], value: room },
        { type: 'put', key: ['bell', atMs, note], value: note },
      ])
      written.set(room, (written.get(room) ?? new Set()).add(note))
      bells.set(note, room)
    })
    await using.catch(error => {
      const isCertain = certain !== undefined && certain === known.certain
      if (isCertain && !isHarmonyError(error, 'TIMEOUT')) violations.push(`${name} was refused: ${error}`)
      throw error
    })
  }

  async function client(host: HostCore): Promise<void> {
    while (machine.running === host && host.isOpen) {
      const name = random.pick([...names.keys()])
      const known = names.get(name)!
      const draw = random.below(12)
      try {
        if (draw < 3) await create(host, name, known)
        else if (draw < 4) await remove(host, name, known)
        else await use(host, name, known, draw < 9)
      } catch (error) {
        const isExpected = (['EXISTS', 'ABSENT', 'CLOSED', 'TIMEOUT'] as const).some(code =>
          isHarmonyError(error, code),
        )
        // A write that was under way when its room was deleted.
        if (!isExpected && !isHarmonyError(error, 'COMMIT_UNKNOWN')) violations.push(`${name}: ${error}`)
      }
      await new Promise<void>(resolve => void host.platform.clock.after(random.below(20), resolve))
    }
  }

  for (let kill = 0; kill < kills; kill++) {
    void machine.start().then(
      host => Promise.all([client(host), client(host), client(host)]),
      error => violations.push(`the start has failed: ${error}`),
    )
    await cluster.advance(random.below(8) === 0 ? random.unit() * 30 : 60 + random.unit() * 150)
    const host = machine.running
    for (const name of host === undefined ? [] : names.keys()) {
      const row = rowOf(host!, name)
      if (row !== undefined) killedIn.add(row.state).add(host!.hibernation.stateOf(row.id))
    }
    if (host !== undefined && host.hibernation.count > 3) violations.push(`${host.hibernation.count} rooms are awake`)
    machine.crash(random.pick(['lost', 'kept'] as const))
    await cluster.advance(1)
    for (const known of names.values()) known.deleting = 0
  }

  // Nobody uses a room from here on, so only the local list can make its bells ring.
  const host = await cluster.run(machine.start())
  await cluster.advance(32_000)
  const rooms = await cluster.run(async () => await host.rooms.list())
  const rungAlone = new Set(rung)
  if (rooms.some(({ state }) => state !== 'ready')) violations.push('a row is neither ready nor gone')
  if (rooms.some(({ isAwake }) => isAwake)) violations.push('an idle room is awake')
  if (`${rooms.map(({ id }) => id).sort()}` !== `${machine.roomIds}`) violations.push('rows and directories differ')
  if (host.gauges().rooms !== rooms.length) violations.push('the count of rooms is wrong')
  if (violations.length > 0) return { violations, killedIn, racedSleep, rung: rung.size }
  for (const [name, known] of names) {
    if (known.certain === undefined && !rooms.some(room => room.name === name)) continue
    const room = await cluster.run(host.use(name, db => check(db, name, known.certain, deleted)))
    for (const [bell, of] of bells) if (of === room && !rungAlone.has(bell)) violations.push(`${bell} has not rung`)
    // Rooms that ring late stay awake, and a refusal of the next one would hide the violation.
    if (violations.length > 0) break
  }

  // HOST3: the disk loses a room while the host is down.
  await cluster.run(machine.close())
  const victim = rooms[0]
  if (victim !== undefined) {
    const other = rooms[1]
    if (other !== undefined && random.below(2) === 0) machine.diskOf(victim.id).copyFrom(machine.diskOf(other.id))
    else machine.lose(victim.id)
  }
  violations.push(...machine.reports.map(({ error, room }) => `reported of ${room}: ${error}`))
  const last = await cluster.run(machine.start())
  const answer = victim && (await cluster.run(last.use(victim.name, () => 'opened').catch(error => error)))
  if (victim !== undefined && !isHarmonyError(answer, 'CORRUPT')) violations.push(`a lost room was ${answer}`)
  await cluster.run(machine.close())
  return { violations, killedIn, racedSleep, rung: rung.size }
}
