/**
 * The *registry*: a database that lists the rooms of a host, with their ids, limits and encrypted
 * ("sealed") secrets. So a host can find a room by name, or list all, without opening any. The
 * three hosts of a cell share one registry. Each change is one transaction with its conditions, so
 * all of them may make changes at the same time.
 *
 *   ['room', name]        a `RoomRow`
 *   ['busy', name]        its state is not `ready`. A start reads these, and not all rooms.
 *   ['aside', id]         a `RoomRow` that is never `ready`: see `exchange`
 *   ['sealed']            the number of rooms for each fingerprint of a host key
 *   ['made', who.id]      the number of rooms that this user has created
 *   ['rules']             see `used-versions.ts`
 *   ['former'], ['rebuilt', name]   see `registration.ts`
 *   ['gone', host, id]    that host has yet to remove the directory of a deleted room
 *
 * HOST1  A room comes into being by one conditional write to the registry. A connection to an
 *       unknown name creates nothing, on disk or in memory.
 */

import type { Database, Entry, Op, ReadOptions, Transaction, WatchEvent } from '../../api/types.ts'
import { createDatabase } from '../../app/assembly/create-database.ts'
import { HarmonyError, isHarmonyError } from '../../base/errors.ts'
import { pause } from '../../kv/clocks/pause.ts'
import type { LocalCore } from '../../kv/peer/local-core.ts'
import { isTransient, LimitError } from '../sync/protocol/errors.ts'
import { fingerprintOf, type HostKeys } from './host-keys.ts'
import { JointTransactions } from './joint-transactions.ts'
import { idForDevices, type RoomRow } from './ports.ts'
import type { HostLimits, ListRoomsOptions } from './types.ts'

type Named = Pick<RoomRow, 'id' | 'name'>
type Sealed = Readonly<Record<string, number>>

/** A row as it was at a version of the registry. */
export type RowEntry = Pick<Entry<RoomRow>, 'value' | 'version'>

/** Adds writes to the transaction in which a new room takes the name of `old`. */
export type OnReplaced = (tx: Transaction, old: RoomRow) => void

export interface RegistryEvents {
  onChanges(changes: readonly WatchEvent[]): void
  /** `entry` is undefined if the room's row was deleted. */
  onRow(name: string, entry: RowEntry | undefined): void
  /** A host has a directory to remove. */
  onGone(): void
  /** Any row may have changed without an event. */
  onGap(): void
  report(error: unknown): void
}

const sealedKey = ['sealed']
const pageRows = 500
const pauseMs = 1_000
const unsureMs = { pause: 200, max: 30_000 } as const
/** Other hosts change the count of sealed rooms, too. */
const contended = { retries: 1_000 }
/** Sorts after every character of a room's name. */
const behindNames = '~'

const sum = (sealed: Sealed | undefined): number => Object.values(sealed ?? {}).reduce((all, one) => all + one, 0)

export const howToRebuild = 'rebuild it from the rooms with `harmonydb rooms rebuild-register`'

export const isUnsure = (error: unknown): error is HarmonyError => isHarmonyError(error) && error.maybeCommitted

export class Registry {
  readonly db: Database
  readonly core: LocalCore
  /** The number of rooms, a moment ago. */
  count = 0
  private readonly followers = new Set<(name: string, row: RoomRow | undefined) => void>()
  /** All creations and deletions change the same count. */
  private readonly counting: JointTransactions
  private isClosed = false

  constructor(core: LocalCore) {
    this.core = core
    this.db = createDatabase(core)
    this.counting = new JointTransactions(this.db)
  }

  get(name: string): Promise<RoomRow | undefined> {
    return this.db.get<RoomRow>(['room', name])
  }

  /** A store that is out of space answers only local reads, and none while it opens again. */
  async getWhilePaused(name: string, retries = 10): Promise<RoomRow | undefined> {
    try {
      return await this.db.get<RoomRow>(['room', name], { consistency: 'local' })
    } catch (error) {
      if (retries === 0) throw error
      await pause(this.core.clock, unsureMs.pause)
      return this.getWhilePaused(name, retries - 1)
    }
  }

  /** Finds a room's row by name and id, also under `aside` (see `exchange`). */
  async find({ id, name }: Named, options?: ReadOptions): Promise<RowEntry | undefined> {
    const named = ['room', name]
    // An exchange between the first two reads may have moved it.
    for (const key of [named, ['aside', id], named]) {
      const entry = await this.db.getEntry<RoomRow>(key, options)
      if (entry?.value.id === id) return entry
    }
    return undefined
  }

  /** Reads each page in a new snapshot, so a slow reader retains none. */
  async *rows({ prefix = '', after = '', limit = Number.POSITIVE_INFINITY }: ListRoomsOptions = {}) {
    const end = ['room', prefix + behindNames]
    if (after >= prefix + behindNames) return
    for (let last = after, left = limit; left > 0; left -= pageRows) {
      const start = ['room', last < prefix ? prefix : `${last} `]
      const page = await this.db.scan<RoomRow>({ start, end }, { limit: Math.min(left, pageRows) }).toArray()
      for (const { value } of page) yield value
      if (page.length < pageRows) return
      last = page.at(-1)!.value.name
    }
  }

  /** The rows in `creating` and `deleting`. */
  async busyRows(): Promise<RoomRow[]> {
    const [busy, aside] = await Promise.all([this.db.scan({ prefix: ['busy'] }).toArray(), this.asideRows()])
    const rows = await Promise.all(busy.map(({ key }) => this.get(key[1] as string)))
    return [...rows.flatMap(row => (row === undefined || row.state === 'ready' ? [] : row)), ...aside]
  }

  private async asideRows(): Promise<RoomRow[]> {
    return (await this.db.scan<RoomRow>({ prefix: ['aside'] }).toArray()).map(({ value }) => value)
  }

  /**
   * Reports each change of a room's row, until the returned function is called. Changes in a gap of
   * the log are missed.
   */
  follow(listener: (name: string, row: RoomRow | undefined) => void): () => void {
    this.followers.add(listener)
    return () => this.followers.delete(listener)
  }

  /** Whether no host has ever started with this registry. */
  async isNew(): Promise<boolean> {
    return (await this.db.get(sealedKey)) === undefined
  }

  /**
   * Encrypts all room secrets with the first host key. Afterwards the registry needs no other.
   * @throws UNAUTHORIZED if it needs a key that is not among them.
   */
  async adopt(keys: HostKeys): Promise<void> {
    const first = keys.fingerprints[0]!
    const sealed = (await this.db.get<Sealed>(sealedKey)) ?? {}
    this.count = sum(sealed)
    const prints = Object.keys(sealed)
    if (prints.some(print => !keys.fingerprints.includes(print))) {
      throw new HarmonyError(
        'UNAUTHORIZED',
        'wrong host key: these rooms were sealed with another one. Start with that key. To change it, pass both for one start, the new one first',
      )
    }
    if (prints.length === 1 && prints[0] === first) return
    const rooms: Named[] = await this.asideRows()
    for await (const row of this.rows()) {
      if (fingerprintOf(row.sealed) !== first) rooms.push(row)
      if (rooms.length >= pageRows) await this.sealAgain(rooms.splice(0), keys)
    }
    await this.sealAgain(rooms, keys)
  }

  /**
   * For a rebuild. Until it has ended, the registry counts as new, so no host starts with a part.
   * @param rows All rooms.
   * @param others Further changes. They follow the rows.
   */
  async replaceRows(rows: readonly RoomRow[], others: readonly Op[]): Promise<void> {
    const sealed: Record<string, number> = {}
    const made = new Map<string, number>()
    const puts: (Op & { readonly key: string[] })[] = []
    for (const row of rows) {
      const print = fingerprintOf(row.sealed)
      sealed[print] = (sealed[print] ?? 0) + 1
      if (row.creator !== undefined) made.set(row.creator, (made.get(row.creator) ?? 0) + 1)
      puts.push({ type: 'put', key: keyOf(row), value: row })
      if (row.state !== 'ready' && !row.isAside) puts.push({ type: 'put', key: ['busy', row.name], value: true })
    }
    for (const [creator, value] of made) puts.push({ type: 'put', key: ['made', creator], value })
    const kept = new Set(puts.map(({ key }) => key.join()))
    const ops: Op[] = [{ type: 'delete', key: sealedKey }]
    for (const kind of ['room', 'aside', 'busy', 'made']) {
      for await (const { key } of this.db.scan({ prefix: [kind] }))
        if (!kept.has(key.join())) ops.push({ type: 'delete', key })
    }
    for (const op of [...puts, ...others]) ops.push(op)
    ops.push({ type: 'put', key: sealedKey, value: sealed })
    while (ops.length > 0) await this.db.batch(ops.splice(0, pageRows))
  }

  private sealAgain(rooms: readonly Named[], keys: HostKeys): Promise<void> {
    const first = keys.fingerprints[0]!
    return this.db.transaction(async tx => {
      const counts: Record<string, number> = { [first]: 0, ...(await tx.get<Sealed>(sealedKey)) }
      for (const row of await Promise.all(rooms.map(room => rowIn(tx, room)))) {
        if (row === undefined) continue
        tx.put(keyOf(row), { ...row, sealed: keys.seal(row.id, keys.unseal(row)) })
        counts[fingerprintOf(row.sealed)]!--
        counts[first]!++
      }
      tx.put(sealedKey, Object.fromEntries(Object.entries(counts).filter(([print, n]) => n > 0 || print === first)))
    }, contended)
  }

  /**
   * Repeats a change whose outcome is unknown, until the registry answers.
   * @param change It must recognize what an earlier attempt has committed.
   * @throws The first error, with `maybeCommitted`, if the registry stays out of reach.
   */
  async surely<T>(change: () => Promise<T>): Promise<T> {
    const { clock } = this.core
    let first: { readonly error: HarmonyError; readonly atMs: number } | undefined
    for (;;) {
      try {
        return await change()
      } catch (error) {
        if (isUnsure(error)) first ??= { error, atMs: clock.now() }
        if (first === undefined) throw error
        const mayPass = (isUnsure(error) || isTransient(error)) && !this.isClosed && !this.core.isStopped
        if (!mayPass || clock.now() - first.atMs > unsureMs.max) throw first.error
      }
      await pause(clock, unsureMs.pause)
    }
  }

  /**
   * Adds a row in `creating`. False: the name is taken. It is safe to repeat.
   * @param keepers The hosts that may have had a room with this id, as in a whole restore.
   * @throws QUOTA; TIMEOUT if one of them has yet to remove that room's directory.
   */
  async claim(row: RoomRow, limits: HostLimits, keepers: readonly string[] = []): Promise<boolean> {
    const { roomsMax, creationsPerUser } = limits
    const result = await this.counting.run(async tx => {
      const former = await tx.get<RoomRow>(keyOf(row))
      if (former !== undefined) return isSameCreation(former, row) && former.state === 'creating'
      for (const host of keepers) {
        if ((await tx.get(['gone', host, row.id])) === undefined) continue
        const message = `the restore waits for the host ${host} to remove a part of the room "${row.name}"`
        return new HarmonyError('TIMEOUT', message)
      }
      const isMore = !row.isAside || (await tx.get(['room', row.name])) === undefined
      if (isMore && sum(await tx.get<Sealed>(sealedKey)) + 1 > roomsMax)
        return new LimitError('QUOTA', 'roomsMax', `this host keeps at most ${roomsMax} rooms`)
      if (row.creator !== undefined && ((await tx.get<number>(['made', row.creator])) ?? 0) + 1 > creationsPerUser)
        return new LimitError('QUOTA', 'creationsPerUser', `a user creates at most ${creationsPerUser} rooms`)
      await this.recount(tx, row, 1)
      putRow(tx, row)
      return true
    })
    if (result instanceof HarmonyError) throw result
    return result
  }

  /**
   * Replaces a row by what `change` makes of it, unless that is undefined.
   * @returns The new row. Undefined if there is none, or it has stayed as it was.
   */
  async change(room: string | Named, change: (row: RoomRow) => RoomRow | undefined): Promise<RoomRow | undefined> {
    return this.db.transaction(async tx => {
      const row = await (typeof room === 'string' ? tx.get<RoomRow>(['room', room]) : rowIn(tx, room))
      const next = row && change(row)
      if (next !== undefined) putRow(tx, next)
      return next
    })
  }

  /**
   * Makes a room that was created in staging (under `aside`) `ready`, and gives it its name. The
   * room that had the name goes to staging, in `deleting`. It is safe to repeat.
   * @returns Undefined if the creation was given up.
   */
  exchange(room: Named, onReplaced: OnReplaced): Promise<RoomRow | undefined> {
    return this.db.transaction(async tx => {
      const row = await rowIn(tx, room)
      if (row?.state !== 'creating') return row?.state === 'ready' ? row : undefined
      const old = await tx.get<RoomRow>(['room', row.name])
      if (old?.state === 'ready') onReplaced(tx, old)
      if (old !== undefined) putRow(tx, { ...old, state: 'deleting', isAside: true })
      const { isAside: _, touchedMs: __, ...kept } = row
      // Until now, the name has meant the old room. A restore finds a room by this time.
      const createdMs = Math.max(Math.floor(this.core.clock.wall()), (old?.createdMs ?? 0) + 1)
      const next: RoomRow = {
        ...kept,
        state: 'ready',
        createdMs,
        ...(old?.state === 'ready' && { continues: idForDevices(old) }),
      }
      tx.delete(keyOf(row))
      putRow(tx, next)
      return next
    })
  }

  /**
   * Frees the name of a room in `deleting`. @param others The hosts that may still have its files.
   */
  drop({ name, id }: RoomRow, others: readonly string[]): Promise<boolean> {
    return this.counting.run(async tx => {
      const row = await rowIn(tx, { name, id })
      if (row?.state !== 'deleting') return false
      await this.recount(tx, row, -1)
      tx.delete(keyOf(row))
      if (!row.isAside) tx.delete(['busy', name])
      for (const host of others) tx.put(['gone', host, id], true)
      return true
    })
  }

  /** Ids of deleted rooms whose directories this host has yet to remove. */
  async goneFor(host: string): Promise<string[]> {
    return (await this.db.scan({ prefix: ['gone', host] }).toArray()).map(({ key }) => key[2] as string)
  }

  /** The rows `gone` of all hosts whose addresses are not in this list. */
  async goneExceptFor(hosts: readonly string[]): Promise<{ host: string; id: string }[]> {
    const notes = await this.db.scan({ prefix: ['gone'] }).toArray()
    return notes
      .map(({ key }) => ({ host: key[1] as string, id: key[2] as string }))
      .filter(({ host }) => !hosts.includes(host))
  }

  async isGoneFor(host: string, id: string): Promise<boolean> {
    return (await this.db.get(['gone', host, id])) !== undefined
  }

  async removedAt(host: string, id: string): Promise<void> {
    await this.db.delete(['gone', host, id])
  }

  private async recount(tx: Transaction, { sealed, creator }: RoomRow, step: number): Promise<void> {
    const print = fingerprintOf(sealed)
    const before = await tx.get<Sealed>(sealedKey)
    tx.put(sealedKey, { ...before, [print]: (before?.[print] ?? 0) + step })
    if (creator === undefined) return
    const made = ((await tx.get<number>(['made', creator])) ?? 0) + step
    if (made > 0) tx.put(['made', creator], made)
    else tx.delete(['made', creator])
  }

  /** Runs until `close`. */
  async watch(events: RegistryEvents): Promise<void> {
    while (!this.isClosed) {
      try {
        const state = await this.db.snapshot()
        const since = state.version
        await state.close()
        await this.afterGap(events)
        for await (const { resync, events: changes } of this.db.watch({}, { since })) {
          if (resync) await this.afterGap(events)
          events.onChanges(changes)
          for (const { key, value, version } of changes) {
            if (key[0] === 'sealed') this.count = sum(value as Sealed)
            if (key[0] === 'gone' && value !== undefined) events.onGone()
            const row = value as RoomRow | undefined
            if (key[0] === 'aside' && row !== undefined) events.onRow(row.name, { value: row, version })
            if (key[0] !== 'room') continue
            events.onRow(key[1] as string, row && { value: row, version })
            for (const listener of this.followers) listener(key[1] as string, row)
          }
        }
      } catch (error) {
        if (!this.isClosed && !isTransient(error)) events.report(error)
      }
      if (!this.isClosed) await pause(this.core.clock, pauseMs)
    }
  }

  private async afterGap(events: RegistryEvents): Promise<void> {
    this.count = sum(await this.db.get<Sealed>(sealedKey))
    events.onGap()
  }

  close(): Promise<void> {
    this.isClosed = true
    return this.db.close()
  }
}

/** In a whole restore, another host may create the room again under the same id. */
export const isSameCreation = (a: RoomRow, b: RoomRow): boolean => a.id === b.id && a.founder === b.founder

const keyOf = ({ id, name, isAside }: RoomRow): string[] => (isAside ? ['aside', id] : ['room', name])

async function rowIn(tx: Transaction, { id, name }: Named): Promise<RoomRow | undefined> {
  const row = await tx.get<RoomRow>(['room', name])
  return row?.id === id ? row : tx.get<RoomRow>(['aside', id])
}

function putRow(tx: Transaction, row: RoomRow): void {
  tx.put(keyOf(row), row)
  if (row.isAside) return
  if (row.state === 'ready') tx.delete(['busy', row.name])
  else tx.put(['busy', row.name], true)
}
