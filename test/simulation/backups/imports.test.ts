/**
 * Imports on a cluster whose peers are cut off, crash and lose what was not synced. The same file
 * is imported again until it works. Then every peer has what the file has, and nothing else.
 */
import { expect, it } from 'vitest'
import { coreOf, type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { Database } from '../../../src/api/types.ts'
import { type ErrorCode, type HarmonyError, isHarmonyError } from '../../../src/base/errors.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { Joins } from '../../../src/kv/database/cluster/joins.ts'
import { seedsOf } from '../../support/seeds.ts'

const secret = 'hs1_simulationsimulationsimulation'
const entries = 2200
/** Errors that are no mistake of the import: it, or the peer, was interrupted. */
const passing = new Set<ErrorCode>(['CLOSED', 'NO_QUORUM', 'TIMEOUT', 'COMMIT_UNKNOWN', 'CONFLICT', 'ABORTED'])

const fill = (db: Pick<Database, 'batch'>, name: string, count: number) =>
  db.batch(Array.from({ length: count }, (_, n) => ({ type: 'put', key: [name, n], value: `${name} ${n}` })))

/** A file of several pieces, with a space. */
async function exported(): Promise<readonly Uint8Array[]> {
  const cluster = simulate('file')
  const [{ db }] = (await cluster.peers(1)) as [SimulatedPeer]
  await cluster.run(fill(db, 'new', entries))
  await cluster.run(fill(db.space('room'), 'new', 10))
  const chunks: Uint8Array[] = []
  await cluster.run(async () => {
    const reader = db.export().getReader()
    for (let next = await reader.read(); !next.done; next = await reader.read()) chunks.push(next.value)
  })
  return chunks
}

/** As text, because thousands of rows take long to compare otherwise. */
async function contentOf(db: Database): Promise<string> {
  const local = { consistency: 'local' } as const
  const spaces = await db.spaces()
  const rows = await Promise.all([db, ...spaces].map(space => space.scan(undefined, local).toArray()))
  return JSON.stringify([
    spaces.map(({ name }) => name),
    rows.map(found => found.map(({ key, value }) => [key, value])),
  ])
}

it('an import that was interrupted anywhere can be repeated, and leaves nothing else', async () => {
  const file = await exported()
  const source = simulate('whole')
  const [{ db: whole }] = (await source.peers(1)) as [SimulatedPeer]
  await source.run(whole.import(toStream(file)))
  const expected = await source.run(contentOf(whole))
  let interrupted = 0
  for (const seed of seedsOf(2, 100)) {
    const cluster = simulate(`import ${seed}`)
    const random = seededRandom(seed)
    const peers = await cluster.peers(3)
    const me = peers[1]!
    await cluster.run(fill(me.db, 'old', 50))
    await cluster.run(me.db.space('old').put('x', 1))
    let isDone = false
    for (let attempt = 0; !isDone; attempt++) {
      expect(attempt, `seed ${seed}`).toBeLessThan(100)
      let ended: unknown = 'running'
      const settle = (outcome: unknown) => () => {
        ended = outcome
      }
      // Before the old data is gone, the file is refused without `replace`.
      const load = (replace: boolean) => me.db.import(toStream(file), { replace })
      load(false)
        .catch(error => {
          if (!isHarmonyError(error, 'EXISTS')) throw error
          return load(true)
        })
        .then(settle('done'), error => settle(error)())
      const faultAt = attempt < 6 ? random.below(60) : Number.POSITIVE_INFINITY
      for (let ms = 0; ended === 'running' && ms < 100_000; ms++) {
        await cluster.advance(1)
        if (ms !== faultAt) continue
        interrupted++
        const victim = random.chance(0.6) ? me : peers[random.below(3)]!
        if (random.chance(0.5)) {
          victim.crash(random.chance(0.5) ? 'lost' : 'kept')
          await victim.open()
          void victim.enter().catch(() => {})
          if (victim === me) break
        } else {
          cluster.isolate(victim.name)
          await cluster.advance(random.below(8000))
          cluster.heal()
        }
      }
      isDone = ended === 'done'
      if (isHarmonyError(ended) && !passing.has(ended.code)) throw ended
      if (!isDone) await cluster.advance(2000)
    }
    await cluster.advance(5000)
    for (const { db } of peers) expect((await cluster.run(contentOf(db))) === expected, `seed ${seed}`).toBe(true)
  }
  expect(interrupted).toBeGreaterThan(3)
})

async function* toStream(chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* chunks
}

it('an import that is under way while its peer joins a room changes nothing there', async () => {
  const file = await exported()
  /** Imports after `importMs` of the join. Returns how long the peer had its old data. */
  const run = async (replace: boolean, importMs: number): Promise<number> => {
    const cluster = simulate('import during a join')
    const [{ db: room }] = (await cluster.peers(1)) as [SimulatedPeer]
    for (const space of [room, room.space('lists')]) await cluster.run(space.put('k', 1))
    const late = cluster.peer('late')
    const db = await late.open()
    // Without `replace`, it has to be empty.
    if (replace) for (const space of [db, db.space('lists')]) await cluster.run(space.put('k', 0))
    const { clusterId } = db.cluster.status()
    const joined = late.enter({ onConflict: 'discard-local' })
    let ms = 0
    let error: unknown
    let imported: Promise<unknown> | undefined
    for (; db.cluster.status().clusterId === clusterId; ms++) {
      if (ms === importMs)
        imported = db.import(toStream(file), { replace }).catch(reason => {
          error = reason
        })
      await cluster.advance(1)
    }
    await cluster.run(Promise.all([joined, imported]))
    // The discard meets a write of the import, the check before it, or a read of that check.
    const codes = ['CONFLICT', 'EXISTS', 'SNAPSHOT_TOO_OLD']
    if (imported !== undefined) expect(codes).toContain((error as HarmonyError | undefined)?.code)
    const found = [room, room.space('lists')].map(space => space.scan().toArray())
    for (const rows of await cluster.run(Promise.all(found))) expect(rows.map(({ value }) => value)).toEqual([1])
    return ms
  }
  for (const replace of [true, false]) {
    const oldMs = await run(replace, -1)
    for (const beforeMs of [1, 3]) await run(replace, oldMs - beforeMs)
  }
})

it('an import into a database that still joins its room waits, and stores everything there', async () => {
  const file = await exported()
  for (const replace of [false, true]) {
    const cluster = simulate('import while joining')
    const [{ db: room }] = (await cluster.peers(1)) as [SimulatedPeer]
    const late = cluster.peer('late')
    const db = await late.open()
    // As `open` does it: the caller goes on before the room is found.
    await cluster.run(new Joins(coreOf(late)).join({ room: 'simulation', secret, bootstrap: false }, true))
    // A real host has updated the status by now, in a microtask.
    await cluster.advance(0)
    expect(db.cluster.status().clusterId).not.toBe(room.cluster.status().clusterId)
    await cluster.run(db.import(toStream(file), { replace }))
    expect(await cluster.run(room.get(['new', 0]))).toBe('new 0')
  }
})
