/** Batches of drafts on a peer: they cost little, and each draft acts as it would alone. */
import { expect, test, vi } from 'vitest'
import { z } from 'zod'
import { coreOf, simulate } from '../../../platform/simulation/cluster.ts'
import type { Draft, Transaction } from '../../../src/api/types.ts'
import { Call } from '../../../src/app/drafts/lifecycle/call.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { collection } from '../../../src/index.ts'
import { nextTurn } from '../../support/waiting.ts'

const collections = {
  cards: collection({ key: 'id', schema: z.object({ id: z.number(), n: z.number() }) }),
  moves: collection({
    key: 'id',
    schema: z.object({ id: z.string().default(() => crypto.randomUUID()), n: z.number() }),
    totals: { stock: { by: [], sum: 'n', min: 0 } },
  }),
}
type Tx = Transaction<typeof collections>
const mutators = {
  async type(tx: Tx, letter: string) {
    tx.put('text', `${(await tx.get('text')) ?? ''}${letter}`)
    if (letter === '!') throw new Error('no letter')
  },
  move: (tx: Tx, n: number) => void tx.collections.moves.insert({ n }),
  remind: (tx: Tx) => void tx.schedule('remind', 1, { afterMs: 1e9 }),
  stamp: async (tx: Tx) => tx.put('stamp', (await tx.getEntry('text'))?.version),
  async need(tx: Tx, key: string) {
    if ((await tx.get(key)) === undefined) throw new Error('missing')
  },
}
const roundTripMs = 100
const upTo = (length: number): number[] => Array.from({ length }, (_, i) => i)

async function room() {
  const cluster = simulate('draft batches')
  const peers = await cluster.peers(2, { collections, mutators })
  const [leader, me] = [peers[0]!, peers[1]!]
  await cluster.run(
    leader.db.transaction(tx => Promise.all(upTo(300).map(id => tx.collections.cards.put({ id, n: 0 })))),
  )
  // The first write of a peer also opens its session.
  await cluster.run(me.db.put('first', 1))
  cluster.shape(me.name, { roundTripMs })
  await cluster.advance(5000)
  /** Lets promises settle between events, so that only the line and the disks take time. */
  async function until(isDone: () => boolean): Promise<void> {
    while (!isDone()) {
      await nextTurn()
      await cluster.advance(1)
    }
  }
  const decided = async (drafts: readonly Draft[]) => {
    await until(() => drafts.every(({ state }) => state === 'committed' || state === 'refused'))
    return drafts.map(({ code }) => code ?? 'ok').join(' ')
  }
  return { cluster, leader, me, db: me.db, decided, until }
}

test('the edits of a follower reach another device in few round trips', async () => {
  const { cluster, leader, db, until } = await room()
  const list = leader.db.collections.cards.live()
  list.subscribe(() => {})
  await cluster.run(list.ready)
  async function roundTrips(count: number, n: number): Promise<number> {
    const startMs = cluster.nowMs
    for (const id of upTo(count)) db.draft.cards.update(id, { n })
    await until(() => list.current![count - 1]!.n === n)
    const tookMs = cluster.nowMs - startMs
    await cluster.advance(1000)
    return tookMs / roundTripMs
  }
  expect.soft(await roundTrips(1, -1)).toBeLessThan(1.3)
  for (const n of upTo(59)) {
    db.draft.cards.update(0, { n })
    const nextMs = cluster.nowMs + 100
    await until(() => cluster.nowMs >= nextMs)
  }
  expect.soft(await roundTrips(1, -2)).toBeLessThan(2)
  expect.soft(await roundTrips(300, -3)).toBeLessThan(6)
})

test('the work for a draft does not grow with the number of waiting ones', async () => {
  const { me, db, decided } = await room()
  db.collections.cards.live().subscribe(() => {})
  let listed = 0
  db.drafts.subscribe(drafts => {
    listed += drafts!.length
  })
  const count = 600
  const writes = vi.spyOn(coreOf(me), 'write')
  const looks = vi.spyOn(Call.prototype, 'isDecided', 'get')
  await decided(upTo(count).map(n => db.draft.cards.update(n % 300, { n })))
  expect.soft(writes.mock.calls.length).toBeLessThan(10)
  expect.soft(looks.mock.calls.length / count).toBeLessThan(30)
  expect.soft(listed / count).toBeLessThan(30)
  looks.mockRestore()
})

test.each([1, 2, 3])('D16 D20 each draft takes effect once if the answer to commit %i is lost', async lost => {
  const { cluster, me, db, decided } = await room()
  const core = coreOf(me)
  const write = core.write.bind(core)
  let commits = 0
  core.write = async request => {
    const written = await write(request)
    if (++commits === lost) throw new HarmonyError('COMMIT_UNKNOWN', 'no answer')
    return written
  }
  expect(await decided([...'ab!cd!ef'].map(db.mutate.type))).toBe('ok ok REFUSED ok ok REFUSED ok ok')
  expect([await cluster.run(db.get('text')), commits]).toEqual(['abcdef', 3])
})

test('a later delivery does not cover a sale beyond the stock', async () => {
  const { cluster, db, decided } = await room()
  expect(await decided([3, -5, 10, -5, -5, -5, 9].map(db.mutate.move))).toBe('ok BOUND ok ok ok BOUND ok')
  expect(await cluster.run(db.collections.moves.total('stock'))).toBe(12)
})

test('equal drafts of a batch have their own ids and timers', async () => {
  const { cluster, db, decided } = await room()
  const moves = db.collections.moves.live()
  const shown = new Set<string>()
  moves.subscribe(all => {
    for (const { id } of all ?? []) shown.add(id)
  })
  await decided([db.mutate.move(1), db.mutate.move(1), db.mutate.remind(), db.mutate.remind()])
  expect([shown.size, moves.current!.length]).toEqual([2, 2])
  expect(await cluster.run(db.timers.list())).toHaveLength(2)
})

test('a mutator reads the version that the draft before it has got', async () => {
  const { cluster, db, decided } = await room()
  const typed = db.mutate.type('a')
  await decided([typed, db.mutate.stamp()])
  expect(await cluster.run(db.get('stamp'))).toBe((await typed.committed).version)
})

test('D20 a follower that is behind refuses no draft for what it lacks', async () => {
  const { cluster, leader, db, decided } = await room()
  await cluster.run(leader.db.put('new', 1))
  expect(await decided([db.mutate.need('new')])).toBe('ok')
})
