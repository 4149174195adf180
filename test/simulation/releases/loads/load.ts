/**
 * Runs one seeded load on a simulated room, and counts the calls that fail. It uses only the public
 * `harmonydb/simulation`, so the same load runs on a recorded release and on this build.
 *
 * Nothing breaks during a load, and all calls have their default options. So a call fails only
 * because the room could not keep up.
 */
import type * as simulation from '../../../../platform/simulation/entry.ts'
import type { HarmonyError } from '../../../../src/base/errors.ts'
import { seededRandom } from '../../../../src/base/random.ts'
import { type WorkName, works } from './works.ts'

export type Simulation = Pick<typeof simulation, 'simulate'>

/** `count` arrivals, `everyMs` apart. With 0, they are a burst in one turn of the event loop. */
export interface Arrivals {
  readonly count: number
  readonly everyMs: number
}

export interface Load {
  readonly work: WorkName
  /** The role of the peer that makes the calls. `everyone`: the four peers take turns. */
  readonly caller: 'leader' | 'follower' | 'learner' | 'everyone'
  /** Between any two peers. */
  readonly roundTripMs: number
  /** Between the learner and the others, if that is longer. */
  readonly learnerMs?: number
  readonly arrivals: Arrivals
}

export interface Tally {
  readonly calls: number
  /** For each failed call: its kind and its code, such as "add TIMEOUT". */
  readonly failures: readonly string[]
  /** The virtual time that the slowest call took. */
  readonly slowestMs: number
}

export function nameOf({ work, caller, roundTripMs, learnerMs, arrivals: { count, everyMs } }: Load): string {
  const pace = everyMs === 0 ? `a burst of ${count}` : `${count} at ${1000 / everyMs}/s`
  return `${work}, ${pace}, ${caller}, ${roundTripMs} ms${learnerMs ? `, the learner ${learnerMs} ms` : ''}`
}

/** Three voters and a learner, with the spaces that the works use. */
async function roomOf({ simulate }: Simulation, seed: number, { roundTripMs, learnerMs }: Load) {
  const cluster = simulate(seed)
  const voters = await cluster.peers(3)
  const learner = cluster.peer('learner')
  await learner.open()
  await learner.join({ role: 'learner' })
  const peers = [...voters, learner]
  // A peer's first write to a space opens its session there, which is no part of a steady load.
  for (const { db } of peers)
    for (const space of [db, db.space('store'), db.space('bank')]) await cluster.run(space.put('open', true))
  // A message passes the lines of both its ends.
  for (const { name } of peers) cluster.shape(name, { roundTripMs: roundTripMs / 2 })
  if (learnerMs !== undefined) cluster.shape(learner.name, { roundTripMs: learnerMs - roundTripMs / 2 })
  await cluster.advance(4000)
  return { cluster, dbs: peers.map(({ db }) => db) }
}

export async function runLoad(build: Simulation, load: Load, seed: number): Promise<Tally> {
  const { cluster, dbs } = await roomOf(build, seed, load)
  const withRole = (role: string) => dbs.find(db => db.cluster.status().role === role)!
  const callers = load.caller === 'everyone' ? dbs : [withRole(load.caller)]
  const others = { follower: withRole('follower'), learner: withRole('learner') }
  // Not the world's generator, whose draws differ between builds.
  const random = seededRandom(seed)
  const calls: Promise<number>[] = []
  const failures: string[] = []
  for (let n = 0; n < load.arrivals.count; n++) {
    const startMs = cluster.nowMs
    const made = works[load.work](callers[n % callers.length]!, n, random.below, others)
    for (const [kind, call] of Object.entries(made)) {
      const ended = call.catch(({ code }: HarmonyError) => failures.push(`${kind} ${code}`))
      calls.push(ended.then(() => cluster.nowMs - startMs))
    }
    if (load.arrivals.everyMs > 0) await cluster.advance(load.arrivals.everyMs)
  }
  const slowestMs = Math.max(...(await cluster.run(Promise.all(calls))))
  return { calls: calls.length, failures, slowestMs }
}
