/**
 * What the tabs of a run call. Lists are checked by the `list-append` checker. Beside them, each
 * commit writes a row of its own in every space that it changes, so that a second execution and a
 * missed commit can be seen (`ledger.ts`).
 */

import type { Fields } from '../../../../platform/simulation/checkers/recorder.ts'
import type { SeededRandom } from '../../../../src/base/random.ts'
import type { Database, Isolation, Key, KeySpace, Reader, Transaction } from '../../../../src/index.ts'
import { type Ledger, rowKey, spaceCount, spaceOf } from './ledger.ts'

export interface TabStep {
  readonly what: string
  /** For the checker. Undefined: the call touches no list. */
  readonly invoke?: Fields
  /** What it may fail with though it has time left: always, and if a holder has ended meanwhile. */
  readonly mayFail?: readonly string[]
  readonly mayBeInterrupted?: readonly string[]
  /** The rows that it writes. */
  readonly rows: readonly number[]
  run(db: Database): Promise<Fields | undefined>
}

export const timeoutMs = 10_000
const listsOfSpace = 2
const appendsMax = 12

type Done = readonly ['append', string, number] | readonly ['read', string, readonly number[]]

interface List {
  readonly space: number
  readonly name: string
  appends: number
}

export class TabCalls {
  private readonly random: SeededRandom
  private readonly ledger: Ledger
  private readonly isolation: Isolation
  private readonly lists: List[] = []
  private readonly active: List[] = []

  constructor(random: SeededRandom, ledger: Ledger, isolation: Isolation) {
    this.random = random
    this.ledger = ledger
    this.isolation = isolation
    for (let n = 0; n < spaceCount * listsOfSpace; n++) this.active.push(this.newList(n % spaceCount))
  }

  /** @param own The last value that this caller has written to its own key in each space. */
  step(caller: string, own: Map<number, number>): TabStep {
    const space = this.random.below(spaceCount)
    const kinds = [
      () => this.puts(space, caller, own),
      () => this.puts(space, caller, own),
      () => this.conditional(space),
      () => this.conditional(space),
      () => this.transaction([space]),
      () => this.transaction([space]),
      () => this.transaction([space, (space + 1) % spaceCount]),
      () => this.prepared(space),
      () => this.snapshot(space),
      () => this.watchedPut(space),
    ]
    return this.random.pick(kinds)()
  }

  /** Rows have ascending numbers, so this also finds writes that took effect out of order. */
  localRead(caller: string, own: ReadonlyMap<number, number>): TabStep {
    const space = this.random.below(spaceCount)
    const run = async (db: Database): Promise<undefined> => {
      const written = own.get(space) ?? -1
      const found = (await spaceOf(db, space).get<number>(['own', caller], { consistency: 'local' })) ?? -1
      if (found < written)
        this.ledger.violate(`own writes: ${caller} wrote ${written}, and a local read found ${found}`)
    }
    return { what: 'a local read', rows: [], run }
  }

  last(): TabStep {
    const read = async (db: Database, tx: Transaction): Promise<Done[]> => {
      const txn: Done[] = []
      for (const { space, name } of this.lists) txn.push(['read', name, await listIn(tx.in(spaceOf(db, space)), name)])
      return txn
    }
    const invoke = { txn: this.lists.map(({ name }) => ['read', name]) }
    return {
      what: 'the last read',
      invoke,
      rows: [],
      run: async db => ({ txn: await db.transaction(tx => read(db, tx)) }),
    }
  }

  private newList(space: number): List {
    const list = { space, name: `${this.lists.length}`, appends: 0 }
    this.lists.push(list)
    return list
  }

  private listFor(space: number): string {
    const at = space + spaceCount * this.random.below(listsOfSpace)
    const list = this.active[at] as List
    if (++list.appends >= appendsMax) this.active[at] = this.newList(space)
    return list.name
  }

  /** Writes that are not awaited one by one. */
  private puts(space: number, caller: string, own: Map<number, number>): TabStep {
    const rows = Array.from({ length: this.random.pick([1, 1, 3, 20]) }, () => this.ledger.newRow(space))
    const put = async (db: Database, row: number): Promise<void> => {
      const ops = [rowKey(row), ['own', caller]].map(key => ({ type: 'put' as const, key, value: row }))
      this.ledger.committed(row, (await spaceOf(db, space).batch(ops)).version)
    }
    const run = async (db: Database): Promise<undefined> => {
      const results = await Promise.allSettled(rows.map(row => put(db, row)))
      for (const result of results) if (result.status === 'rejected') throw result.reason
      own.set(space, rows.at(-1) as number)
    }
    // A failure of the step says nothing about each of its rows.
    return { what: 'puts', rows: [], run }
  }

  private conditional(space: number): TabStep {
    const [list, row] = [this.listFor(space), this.ledger.newRow(space)]
    const run = async (db: Database): Promise<Fields> => {
      const place = spaceOf(db, space)
      const { value = [], version = null } = (await place.getEntry<number[]>(listKey(list))) ?? {}
      const ops = [
        { type: 'put', key: listKey(list), value: [...value, row] },
        { type: 'put', key: rowKey(row), value: row },
      ] as const
      this.ledger.committed(row, (await place.batch(ops, { check: [{ key: listKey(list), version }] })).version)
      return {
        txn: [
          ['read', list, value],
          ['append', list, row],
        ],
      }
    }
    return {
      what: 'a conditional write',
      invoke: { txn: [['append', list, row]] },
      mayFail: ['CONFLICT'],
      rows: [row],
      run,
    }
  }

  private appends(spaces: readonly number[]) {
    const parts = spaces.map(space => ({ space, list: this.listFor(space), row: this.ledger.newRow(space) }))
    const appends = parts.map(({ list, row }): Done => ['append', list, row])
    const body = async (db: Database, tx: Transaction): Promise<Done[]> => {
      const txn: Done[] = []
      for (const { space, list, row } of parts) {
        const part = tx.in(spaceOf(db, space))
        // At `read-committed`, only this makes an append atomic.
        const found = await listIn(part, list, this.isolation === 'read-committed')
        part.put(listKey(list), [...found, row])
        part.put(rowKey(row), row)
        txn.push(['read', list, found], ['append', list, row])
      }
      return txn
    }
    return { appends, body, rows: parts.map(({ row }) => row) }
  }

  private transaction(spaces: readonly number[]): TabStep {
    const { random, isolation } = this
    const { appends, body, rows } = this.appends(spaces)
    const isAcross = spaces.length > 1
    const idempotencyKey = isAcross && random.chance(0.5) ? `key ${rows[0]}` : undefined
    const locking = random.chance(0.3) ? 'pessimistic' : 'optimistic'
    const run = async (db: Database): Promise<Fields> => {
      const home = spaceOf(db, spaces[0] as number)
      const txn = await home.transaction(tx => body(db, tx), { isolation, locking, idempotencyKey, retries: 1000 })
      for (const row of rows) this.ledger.committed(row, undefined)
      return { txn }
    }
    const what = `a transaction ${isAcross ? 'across spaces' : 'in one space'}${idempotencyKey ? ' with a key' : ''}`
    const mayBeInterrupted = isAcross && idempotencyKey === undefined ? ['COMMIT_UNKNOWN'] : []
    return { what, invoke: { txn: appends }, mayBeInterrupted, rows, run }
  }

  /** Writes only a row, so that no other call meets its locks. */
  private prepared(space: number): TabStep {
    const row = this.ledger.newRow(space)
    const id = this.random.chance(0.7) ? `prepared ${row}` : undefined
    const run = async (db: Database): Promise<undefined> => {
      const place = spaceOf(db, space)
      const tx = await place.begin()
      tx.put(rowKey(row), row)
      const prepared = await tx.prepare({ id, holdMs: 60_000 })
      await place.prepared.commit(prepared.id)
      this.ledger.committed(row, undefined)
    }
    return { what: 'a prepared transaction', mayBeInterrupted: id ? [] : ['COMMIT_UNKNOWN'], rows: [row], run }
  }

  private snapshot(space: number): TabStep {
    const names = this.active.filter(list => list.space === space).map(({ name }) => name)
    const run = async (db: Database): Promise<Fields> => {
      const snapshot = await spaceOf(db, space).snapshot()
      try {
        const txn: Done[] = []
        for (const name of names) txn.push(['read', name, await listIn(snapshot, name)])
        return { txn }
      } finally {
        await snapshot.close()
      }
    }
    const invoke = { txn: names.map(name => ['read', name]) }
    // A snapshot also ends if it lacks a commit across spaces that was undecided when it was taken.
    return { what: 'a snapshot', invoke, mayFail: ['SNAPSHOT_TOO_OLD'], rows: [], run }
  }

  /** A watch reports a write that was called after it. */
  private watchedPut(space: number): TabStep {
    const row = this.ledger.newRow(space)
    const run = async (db: Database): Promise<undefined> => {
      const place: KeySpace = spaceOf(db, space)
      const watch = place.watch([rowKey(row)])
      try {
        const { version } = await place.put(rowKey(row), row)
        this.ledger.committed(row, version)
        const { value } = await watch.next()
        if (value?.resync === false && value.version !== version)
          this.ledger.violate(`watch: row ${row} was written at ${version}, and reported at ${value.version}`)
      } finally {
        await watch.return?.()
      }
    }
    return { what: 'a watch of one write', rows: [], run }
  }
}

const listKey = (name: string): Key => ['list', name]

async function listIn(from: Reader | Transaction, name: string, forUpdate = false): Promise<readonly number[]> {
  return (await (from as Transaction).get<number[]>(listKey(name), forUpdate ? { forUpdate } : undefined)) ?? []
}
