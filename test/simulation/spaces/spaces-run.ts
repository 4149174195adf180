/**
 * Runs of databases with spaces that show what must not happen, as a list of violations. In a file
 * of their own, so that they can also run with a deliberate bug (`mutations.ts`).
 */
import { type SimulatedPeer, simulate } from '../../../platform/simulation/entry.ts'
import { isHarmonyError } from '../../../src/base/errors.ts'
import { seededRandom } from '../../../src/base/random.ts'
import type { Lifecycle } from '../../../src/engine/cluster/lifecycle/driver.ts'
import type { LocalCore } from '../../../src/kv/peer/local-core.ts'
import { entriesOf } from '../../../src/kv/peer/reads/page-read.ts'
import type { ReadThreads } from '../../../src/kv/peer/reads/read-threads.ts'
import { EntryPacker } from '../../../src/kv/ports/entries.ts'

const spaces = 6

/** Gives a simulated peer a reader thread: it reads the tree as it is. */
function readThreadsOf(peer: SimulatedPeer): ReadThreads {
  const core = Reflect.get(peer.db, 'core') as LocalCore
  const counts = { answered: 0, declined: 0 }
  const threads: ReadThreads = {
    threads: 1,
    counts,
    async getMany(keys) {
      counts.answered++
      const read = entriesOf(new EntryPacker(), keys)
      return new Promise(resolve => {
        const { engine } = (Reflect.get(core, 'lifecycle') as Lifecycle).store
        engine.read(read, found => resolve(found.ok ? found.value : undefined))
      })
    },
    page: async () => undefined,
    close() {},
  }
  Reflect.set(core, 'readThreads', threads)
  return threads
}

export const runs = {
  /** Otherwise the peers that left would have taken the majority of a space with them. */
  'spaces keep their majority when peers leave one after the other': async (seed: number): Promise<string[]> => {
    const cluster = simulate(seed, { network: { delayMsMax: 30 } })
    const peers = await cluster.peers(5)
    const last = peers.pop()!
    for (let n = 0; n < spaces; n++) await cluster.run(last.db.space(n).put('k', n))
    for (const peer of peers) await cluster.run(peer.db.cluster.leave())
    const broken: string[] = []
    for (let n = 0; n < spaces; n++) {
      try {
        await cluster.run(last.db.space(n).put('k', n + 1))
      } catch (error) {
        broken.push(`space ${n}: ${isHarmonyError(error) ? error.code : error}`)
      }
    }
    return broken
  },

  /** Each of them locks some keys in any order. No lock table alone sees a cycle across spaces. */
  'transactions that lock in several spaces do not wait for each other for ever': async (
    seed: number,
  ): Promise<string[]> => {
    const cluster = simulate(seed)
    const peers = await cluster.peers(3)
    const random = seededRandom(`locks ${seed}`)
    const broken: string[] = []
    const run = async ({ db }: SimulatedPeer, keys: readonly number[]): Promise<void> => {
      try {
        await db.transaction(
          async tx => {
            for (const key of keys) {
              const part = tx.in(db.space(key % 2))
              part.put(key, ((await part.get<number>(key, { forUpdate: true })) ?? 0) + 1)
            }
          },
          { retries: 1000, timeoutMs: 20_000 },
        )
      } catch (error) {
        broken.push(`locking ${keys}: ${isHarmonyError(error) ? error.code : error}`)
      }
    }
    const runs = Array.from({ length: 12 }, (_, at) => run(peers[at % 3]!, random.shuffle([0, 1, 2, 3]).slice(0, 3)))
    await cluster.run(Promise.all(runs), 60_000)
    return broken
  },

  /** Threads read the tree without knowing what is undecided. */
  'reader threads show what was committed across spaces': async (seed: number): Promise<string[]> => {
    const cluster = simulate(seed)
    const [one, two] = (await cluster.peers(3)) as [SimulatedPeer, SimulatedPeer]
    const threads = readThreadsOf(two)
    const keys = Array.from({ length: 300 }, (_, at) => at)
    await cluster.run(one.db.batch(keys.map(key => ({ type: 'put', key, value: 0 }))))
    const broken: string[] = []
    const change = (n: number): Promise<void> =>
      one.db.space('home').transaction(async tx => {
        tx.put('n', n)
        tx.in(one.db).put(7, n)
      })
    for (let n = 1; n <= 20; n++) {
      const run = async (): Promise<unknown> => {
        await change(n)
        return (await two.db.getMany(keys))[7]
      }
      const found = await cluster.run(run())
      if (found !== n) broken.push(`transaction ${n} was committed, and a read then found ${found}`)
    }
    await cluster.advance(2000)
    await cluster.run(two.db.getMany(keys))
    if (threads.counts.answered === 0) broken.push('no thread has answered')
    return broken
  },

  /** It quiesces without the member that is away, and wakes when that one returns. */
  'a quiesced space wakes for a member that returns': async (seed: number): Promise<string[]> => {
    const cluster = simulate(seed)
    const [a, b, c] = await cluster.peers(3)
    if (a === undefined || b === undefined || c === undefined) return ['there are three peers']
    await cluster.run(a.db.space('x').put('k', 1))
    await cluster.advance(40_000)
    // A tab that is frozen. Its own timers stand still, so it does not look for a leader
    // afterwards.
    c.freeze()
    // Its resting links end only after half a minute.
    await cluster.advance(30_000)
    await cluster.run(a.db.space('x').put('k', 2))
    await cluster.advance(45_000)
    const before = b.db.status().frames.sent
    await cluster.advance(10_000)
    const sent = b.db.status().frames.sent - before
    c.thaw()
    // Long enough for a link and an append, but not for an election.
    await cluster.advance(250)
    const found = await cluster.run(c.db.space('x').get('k', { consistency: 'local' }))
    return [
      ...(sent < 400 ? [] : [`an idle space made its peer send ${sent} messages in ten seconds`]),
      ...(found === 2 ? [] : [`the member that returned still has ${found}`]),
    ]
  },
}
