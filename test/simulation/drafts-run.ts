/**
 * A peer books seats while it is cut off, and others take some of them. Then it is killed again and
 * again while it sends its drafts. Each free seat must be booked once, and each refusal reported.
 */
import { type SimulatedPeer, simulate } from '../../platform/simulation/cluster.ts'
import type { Mutator } from '../../src/api/types.ts'
import { seededRandom } from '../../src/base/random.ts'

const seats = 20
/** Every fifth seat is taken before the drafts are sent. */
const isTaken = (seat: number): boolean => seat % 5 === 0

/** Counts its executions, so that one that ran twice shows. */
const book: Mutator<number> = async (tx, seat) => {
  const holder = await tx.get(['seat', seat])
  if (holder !== undefined) throw new Error(`taken by ${holder}`)
  tx.put(['seat', seat], 'me')
  tx.put('bookings', ((await tx.get<number>('bookings')) ?? 0) + 1)
}

export interface DraftsRun {
  readonly kills: number
  readonly violations: readonly string[]
}

export async function runDrafts(seed: number, killsMax: number): Promise<DraftsRun> {
  const cluster = simulate(`drafts ${seed}`)
  const random = seededRandom(`kills ${seed}`)
  const [ada] = (await cluster.peers(2)) as [SimulatedPeer]
  const me = cluster.peer('me', { mutators: { book } })
  await me.open()
  await me.join()
  cluster.isolate('me')
  const calls = Array.from({ length: seats }, (_, seat) => me.db.mutate.book(seat))
  await cluster.run(Promise.all(calls.map(({ kept }) => kept)))
  for (let seat = 0; seat < seats; seat++) {
    if (isTaken(seat)) await cluster.run(ada.db.put(['seat', seat], 'ada'))
  }
  cluster.heal()
  const undecided = (): number => me.db.drafts.current!.filter(({ state }) => state !== 'refused').length
  let kills = 0
  while (undecided() > 0) {
    const before = undecided()
    for (let ms = 0; ms < 60_000 && undecided() === before; ms++) await cluster.advance(1)
    if (undecided() === before) break
    if (kills === killsMax) continue
    await cluster.advance(random.below(12))
    me.crash(random.chance(0.5) ? 'lost' : 'kept')
    kills++
    await me.open()
    void me.enter().catch(() => {})
  }
  const violations: string[] = []
  const expect = (what: string, actual: unknown, expected: unknown): void => {
    const [a, b] = [JSON.stringify(actual), JSON.stringify(expected)]
    if (a !== b) violations.push(`${what}: ${a}, not ${b}`)
  }
  const held = await cluster.run(ada.db.scan<string>({ prefix: 'seat' }).toArray())
  const all = Array.from({ length: seats }, (_, seat) => seat)
  expect(
    'holders',
    held.map(({ value }) => value),
    all.map(seat => (isTaken(seat) ? 'ada' : 'me')),
  )
  expect('executions', await cluster.run(ada.db.get('bookings')), seats - all.filter(isTaken).length)
  expect(
    'drafts',
    me.db.drafts.current!.map(({ args, state, reason }) => [args, state, reason]),
    all.filter(isTaken).map(seat => [seat, 'refused', 'taken by ada']),
  )
  return { kills, violations }
}
