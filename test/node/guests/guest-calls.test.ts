/** Functions that guests call: `calls` of the rules, and the drafts of a page. */
import { afterEach, describe, expect, it } from 'vitest'
import { z } from 'zod'
import { collection, defineRules } from '../../../platform/node/entry.ts'
import { openDatabase } from '../../../platform/node/open.ts'
import type { Database, Transaction } from '../../../src/api/types.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { sleep } from '../../support/waiting.ts'
import { startHost, type TestHost } from './guest-kit.ts'

let host: TestHost
afterEach(() => host.close())

/** Both the page and the host run it. */
async function book(tx: Transaction, { seat }: { seat: number }): Promise<void> {
  const holder = await tx.get<string>(['seat', seat])
  if (holder !== null) throw tx.abort(holder === tx.who.id ? 'yours already' : 'taken')
  tx.put(['seat', seat], tx.who.id)
}
const add = async (tx: Transaction, by: number): Promise<void> =>
  tx.put(['sum', tx.who.id], ((await tx.get<number>(['sum', tx.who.id])) ?? 0) + by)

const hall = defineRules({
  ...strict,
  version: 1,
  read: who => [['seat'], ['sum', who.id]],
  calls: { book: { args: z.object({ seat: z.number() }), run: book }, add: { args: z.number(), run: add } },
  guests: { limits: { writesPerSecond: 1000, requestsPerSecond: 1000 } },
})
const idOf = (db: Pick<Database, 'cluster'>): string => db.cluster.status().guest!.id

describe('calls of guests', () => {
  it('run on the host for the caller, whatever the page says', async () => {
    host = await startHost(hall)
    await host.db.batch([1, 2].map(seat => ({ type: 'put', key: ['seat', seat], value: null })))
    // A page with other code changes only what it shows.
    const steal = async (tx: Transaction, { seat }: { seat: number }): Promise<void> => tx.put(['seat', seat], 'Eve')
    const [ada, eve] = [await host.guest({ book }), await host.guest({ book: steal })]
    const { version } = await ada.mutate.book({ seat: 1 }).committed
    expect(await host.db.getEntry(['seat', 1])).toMatchObject({ value: idOf(ada), version })
    await expect(eve.mutate.book({ seat: 1 }).committed).rejects.toMatchObject({ code: 'REFUSED' })
    expect(eve.drafts.current).toMatchObject([{ state: 'refused', reason: 'taken' }])
    await eve.mutate.book({ seat: 2 }).committed
    expect(await host.db.get(['seat', 2])).toBe(idOf(eve))
    await expect(eve.put(['seat', 1], 'Eve')).rejects.toMatchObject({ code: 'FORBIDDEN' })
    expect(host.db.cluster.guests()).toMatchObject(
      [ada, eve]
        .map(idOf)
        .sort()
        .map(id => ({ id, connections: 1 })),
    )
  })

  it('are refused if they are too large for a message, and those after them are sent', async () => {
    const note = (tx: Transaction, text: string): void => tx.put(['note', text.length], text)
    const rules = defineRules({
      ...strict,
      version: 1,
      write: { notes: { prefix: 'note', allow: () => true } },
      calls: withAnyArgs({ note }),
      guests: { limits: { messageBytes: 10_000 } },
    })
    host = await startHost(rules)
    const guest = await host.guest({ note })
    const long = 'x'.repeat(6_000)
    const two = [1, 2].map(id => ({ type: 'put', key: ['note', id], value: long }) as const)
    await expect(guest.batch(two)).rejects.toMatchObject({ code: 'TOO_LARGE', maybeCommitted: false })
    const [tooLong, short] = [guest.mutate.note(long + long), guest.mutate.note('short')]
    await expect(tooLong.committed).rejects.toMatchObject({ code: 'REFUSED' })
    await short.committed
    expect(await host.db.get(['note', 5])).toBe('short')
  })

  it('show their result at once, and then that of the host', async () => {
    let decide: () => void = () => {}
    const decided = new Promise<void>(resolve => {
      decide = resolve
    })
    const late = async (tx: Transaction, args: { seat: number }): Promise<void> => decided.then(() => book(tx, args))
    host = await startHost({ ...hall, calls: withAnyArgs({ book: late }), guests: { limits: { ruleMs: 100_000 } } })
    await host.db.put(['seat', 1], null)
    const db = await host.guest({ book })
    const seat = db.live(['seat'], state => state.get(['seat', 1]))
    await seat.ready
    const seen: unknown[] = []
    const until = (holder: string): Promise<void> =>
      new Promise(resolve => {
        seat.subscribe(now => {
          if (now !== seen.at(-1)) seen.push(now)
          if (now === holder) resolve()
        })
      })
    const draft = db.mutate.book({ seat: 1 })
    await until(idOf(db))
    expect(await db.get(['seat', 1])).toBe(null)
    await host.db.put(['seat', 1], 'Bob')
    decide()
    await expect(draft.committed).rejects.toMatchObject({ code: 'REFUSED', message: expect.stringContaining('taken') })
    await until('Bob')
    expect(seen).toEqual([null, idOf(db), 'Bob'])
  })

  it('leave the feed of live results open, also if they read what is closed to guests', async () => {
    const never = (): Promise<void> => new Promise(() => {})
    const calls = withAnyArgs({ book: never, ask: never })
    host = await startHost({ ...hall, calls, guests: { limits: { ruleMs: 100_000 } } })
    await host.db.put(['seat', 1], null)
    const db = await host.guest({ book, ask: async (tx: Transaction) => void (await tx.get('price')) })
    let runs = 0
    const seat = db.live(['seat'], state => {
      runs++
      return state.get(['seat', 1])
    })
    const shown = new Promise<void>(resolve => {
      seat.subscribe(holder => holder === idOf(db) && resolve())
    })
    await seat.ready
    db.mutate.ask()
    db.mutate.book({ seat: 1 })
    await shown
    const before = runs
    await sleep(1000)
    expect(runs - before).toBeLessThanOrEqual(1)
  })

  it('wait in the page while there is no host', async () => {
    host = await startHost(hall)
    await host.db.put(['seat', 1], null)
    const db = await host.guest({ book })
    host.stop()
    const draft = db.mutate.book({ seat: 1 })
    await draft.kept
    expect(db.drafts.current).toMatchObject([{ state: 'kept', args: { seat: 1 } }])
    await host.restart()
    await draft.committed
    expect(await host.db.get(['seat', 1])).toBe(idOf(db))
  })

  it('U8 take effect once, in their order, while connections break', async () => {
    host = await startHost(hall)
    const db = await host.guest({ add })
    const calls = []
    for (let i = 0; i < 12; i++) {
      calls.push(db.mutate.add(2 ** i))
      if (i % 4 === 1) await host.restart()
    }
    await Promise.all(calls.map(({ committed }) => committed))
    expect(await host.db.get(['sum', idOf(db)])).toBe(2 ** 12 - 1)
  })

  it('are refused with a reason that shows no code, and need a function of that name', async () => {
    const late = (): Promise<void> => new Promise(() => {})
    const broken = (tx: Transaction): void => void (tx as unknown as { marker: { a: 1 } }).marker.a
    host = await startHost({
      ...strict,
      version: 1,
      calls: withAnyArgs({ late, broken }),
      guests: { limits: { ruleMs: 50 } },
    })
    const db = await host.guest({ broken, late, other: () => {} })
    await expect(db.mutate.broken().committed).rejects.toThrow('broken has failed')
    expect(host.reports).toEqual([expect.objectContaining({ cause: expect.any(TypeError) })])
    await expect(db.mutate.other().committed).rejects.toThrow('no function "other"')
    const draft = db.mutate.late()
    while (host.reports.length < 2) await sleep(10)
    expect(String(host.reports[1])).toContain('the function "late" has taken longer than 50 ms (limit ruleMs)')
    // It may work later, for example on a host that has less to do.
    expect(draft.state).not.toBe('refused')
  })

  it('change documents, which the host validates', async () => {
    const seats = collection({ schema: z.object({ id: z.number(), by: z.string().max(50) }), key: 'id' })
    const rules = defineRules({
      ...strict,
      version: 1,
      collections: { seats },
      calls: { take: { args: z.any(), run: (tx, id: number) => tx.collections.seats.insert({ id, by: tx.who.id }) } },
    })
    host = await startHost(rules)
    const db = await host.guest({ take: (_tx: Transaction, _id: number) => {} })
    await db.mutate.take(1).committed
    await expect(db.mutate.take(1).committed).rejects.toThrow('already has a document')
    await expect(db.mutate.take('x' as unknown as number).committed).rejects.toThrow('id')
    const found = host.db as unknown as Database<{ seats: typeof seats }>
    expect(await found.collections.seats.find()).toEqual([{ id: 1, by: idOf(db) }])
  })
})

it('invitations without a name are for different users', async () => {
  host = await startHost({ ...strict, version: 1 })
  const users = []
  for (let i = 0; i < 2; i++) {
    const token = await host.db.cluster.invite()
    const db = await openDatabase({ name: 'guest', cluster: { guest: host.address, token } })
    users.push(idOf(db))
    await db.close()
  }
  expect(new Set(users).size).toBe(2)
})
