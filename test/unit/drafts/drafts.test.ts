/** `db.mutate` and `db.drafts` of a database in memory, in this process. */

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { createMemoryDirectory } from '../../../platform/memory/directory.ts'
import { openDatabase } from '../../../platform/node/entry.ts'
import { nodeRandom } from '../../../platform/node/host.ts'
import type { Draft, Mutator, Mutators } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { encodeArgument } from '../../../src/app/drafts/format/arguments.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import type { DatabaseDrafts } from '../../../src/kv/database/core-database.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { MemoryCore } from '../../conformance/memory-core.ts'
import { offlineDevice } from './device.ts'
import { openHall } from './typed-hall.ts'

const put: Mutator<{ key: string; value: unknown }> = async (tx, { key, value }) => {
  if ((await tx.get(key)) !== undefined) throw new Error(`${key} is taken`)
  tx.put(key, value)
}

/** What is left of several runs of one outbox. */
function device() {
  const directory = createMemoryDirectory()
  const core = new MemoryCore()
  return async <M>(mutators: Mutators<M>) => {
    const db = createDatabase<object, M>(core)
    await openDrafts(db, { core, outbox: await openFileOutbox(directory, nodeRandom), mutators, random: nodeRandom })
    return db
  }
}

const seen = (drafts: readonly Draft[] | undefined) => drafts?.map(({ args, state, reason }) => [args, state, reason])

describe('db.mutate', () => {
  it('returns a draft at once, and commits it', async () => {
    const db = await openDatabase({ name: 'drafts', storage: 'memory', mutators: { put, clear: tx => tx.delete('a') } })
    const lists: unknown[] = []
    db.drafts.subscribe(drafts => lists.push(seen(drafts)))
    const args = { key: 'a', value: [1] }
    const draft = db.mutate.put(args)
    args.value.push(2)
    expect(draft).toMatchObject({ mutator: 'put', args: { key: 'a', value: [1] }, state: 'kept', reason: undefined })
    expect(db.drafts.current).toHaveLength(1)
    await draft.kept
    const { version } = await draft.committed
    expect(await db.getEntry('a')).toEqual({ key: ['a'], value: [1], version })
    expect(draft.state).toBe('committed')
    expect(db.drafts.current).toEqual([])
    expect(lists).toContainEqual([[{ key: 'a', value: [1] }, 'sending', undefined]])
    await db.mutate.clear().committed
    expect(await db.get('a')).toBeUndefined()
    // @ts-expect-error: the argument is missing
    expect(() => db.mutate.put(() => {})).toThrow('argument')
    await db.close()
    expect(() => db.mutate.clear()).toThrow('closed')
  })

  it('reports what the mutator threw, and keeps the refusal until it is dismissed', async () => {
    const start = device()
    const db = await start({ put, stop: tx => tx.abort('too late') })
    await db.put('a', 0)
    const refused = db.mutate.put({ key: 'a', value: 1 })
    const error = await refused.committed.catch((thrown: HarmonyError) => thrown)
    expect(error).toMatchObject({ code: 'REFUSED', cause: { message: 'a is taken' } })
    const stopped = db.mutate.stop()
    await expect(stopped.committed).rejects.toMatchObject({ code: 'REFUSED' })
    const list = [
      [{ key: 'a', value: 1 }, 'refused', 'a is taken'],
      [undefined, 'refused', 'too late'],
    ]
    expect(seen(db.drafts.current)).toEqual(list)
    await stopped.dismiss()
    expect(seen(db.drafts.current)).toEqual(list.slice(0, 1))
  })

  it('is refused by whatever a mutator throws, and lets the next one pass', async () => {
    const fail = (_: unknown, thrown: number) => {
      throw [Object.create(null), Symbol('no'), null, new TypeError(), 'full'][thrown]
    }
    const db = await device()({ fail, put })
    const reasons: unknown[] = []
    for (let thrown = 0; thrown < 5; thrown++) {
      await db.mutate.fail(thrown).committed.catch(() => {})
      reasons.push(db.drafts.current?.at(-1)?.reason)
    }
    expect(reasons).toEqual(['an object', 'Symbol(no)', 'null', 'TypeError', 'full'])
    await db.mutate.put({ key: 'a', value: 1 }).committed
    await db.close()
  })

  it('of another tab does not wait for ever in the one that sends it before it hears of it', async () => {
    const core = new MemoryCore()
    const outbox = await openFileOutbox(createMemoryDirectory(), nodeRandom)
    const db = createDatabase<object, { put: { key: string; value: unknown } }>(core)
    await openDrafts(db, { core, outbox, mutators: { put }, random: nodeRandom })
    const add = (id: string) => outbox.add({ id, mutator: 'put', args: encodeArgument({ key: 'a', value: id }) })
    const drafts = [await add('first'), await add('second')]
    await db.mutate.put({ key: 'b', value: 1 }).committed
    for (const draft of drafts) outbox.onChange({ type: 'added', draft })
    expect(seen(db.drafts.current)).toEqual([[{ key: 'a', value: 'second' }, 'refused', 'a is taken']])
    await db.close()
  })

  it('cannot be withdrawn after a restart if it was sent without an answer', async () => {
    const core = new MemoryCore()
    onTestFinished(() => core.close())
    const directory = createMemoryDirectory()
    const changed = (changes: Partial<Core>): Core =>
      new Proxy<Core>(core, {
        get(target, name) {
          const value = changes[name as keyof Core] ?? target[name as keyof Core]
          return typeof value === 'function' ? value.bind(target) : value
        },
      })
    const start = async (over: Core) => {
      const db = createDatabase<object, { put: { key: string; value: unknown } }>(over)
      const outbox = await openFileOutbox(directory, nodeRandom)
      await openDrafts(db, { core: over, outbox, mutators: { put }, random: nodeRandom })
      return { db, outbox }
    }
    const first = await new Promise<Awaited<ReturnType<typeof start>>>(resolve => {
      const unanswered = changed({
        async write(request) {
          await core.write(request)
          resolve(started)
          return new Promise(() => {})
        },
      })
      const started = start(unanswered)
      void started.then(({ db }) => db.mutate.put({ key: '1', value: 1 }))
    })
    await first.db.mutate.put({ key: '2', value: 2 }).kept
    await first.outbox.close()
    const { cluster, ...statusSnapshot } = core.statusSnapshot()
    const offline = changed({
      subscribe(listener) {
        listener({ ...statusSnapshot, cluster: { ...cluster, health: 'no-quorum' } })
        return () => {}
      },
    })
    const { db } = await start(offline)
    const [sent, waiting] = db.drafts.current as [Draft, Draft]
    await expect(sent.withdraw()).rejects.toMatchObject({ code: 'CONFLICT' })
    await waiting.withdraw()
    expect(db.drafts.current).toHaveLength(1)
  })

  it('goes on after its peer was replaced, and is not taken for unsent if only its version is missing', async () => {
    const core = new MemoryCore()
    const outbox = await openFileOutbox(createMemoryDirectory(), nodeRandom)
    const attempts: number[] = []
    let failures = 0
    const replaced = new Proxy<Core>(core, {
      get(target, name) {
        const value = target[name as keyof Core]
        if (typeof value !== 'function') return value
        if (name !== 'getMany') return value.bind(target)
        return async (...given: Parameters<Core['getMany']>) => {
          if (given[1].consistency !== 'local' || failures++ > 0) return core.getMany(...given)
          throw new HarmonyError('CLOSED', 'this peer is starting a new cluster; try again')
        }
      },
    })
    const note = outbox.noteAttempt.bind(outbox)
    outbox.noteAttempt = serial => {
      attempts.push(serial)
      return note(serial)
    }
    const db = createDatabase<object, { put: { key: string; value: unknown } }>(replaced)
    await openDrafts(db, { core: replaced, outbox, mutators: { put }, random: nodeRandom })
    await db.mutate.put({ key: 'a', value: 1 }).committed
    await db.mutate.put({ key: 'b', value: 1 }).committed
    expect([failures > 0, attempts]).toEqual([true, [attempts[0], attempts[0]! + 1]])
    await db.close()
  })

  it('that waits for a quorum is not reported as one for another room', async () => {
    const { tell, late, events } = await startAway('put')
    await expect.poll(() => late.length).toBe(1)
    tell({ room: 'hall', health: 'no-quorum' })
    for (const run of late.splice(0)) run()
    expect(events).toEqual([])
    tell({ room: undefined })
    await expect.poll(() => late.length).toBe(1)
    for (const run of late.splice(0)) run()
    expect(events).toMatchObject([{ error: { code: 'NOT_MEMBER' } }])
  })

  it('is reported while its database looks for the room with data of its own', async () => {
    const { tell, late, events } = await startAway('put')
    await expect.poll(() => late.length).toBe(1)
    tell({ room: 'hall', health: 'solo' })
    for (const run of late.splice(0)) run()
    expect(events).toMatchObject([{ error: { code: 'NOT_MEMBER' } }])
  })

  it.each([false, true])('is reported for what still holds it up in the room (reported before: %s)', async wasHeld => {
    const { tell, late, events } = await startAway('renamed')
    await expect.poll(() => late.length).toBe(1)
    if (wasHeld) late.splice(0)[0]!()
    tell({ room: 'hall', health: 'ok' })
    await expect.poll(() => late.length).toBe(wasHeld ? 1 : 2)
    for (const run of late.splice(0)) run()
    const codes = [...(wasHeld ? ['NOT_MEMBER'] : []), 'VERSION_MISMATCH']
    expect(events).toMatchObject(codes.map(code => ({ error: { code } })))
  })

  /** There is a draft, and its database is not in its room. Timers run when the test wants. */
  async function startAway(mutator: string) {
    const core = new MemoryCore()
    const { cluster, ...statusSnapshot } = core.statusSnapshot()
    let tell = (_: Partial<typeof cluster>): void => {}
    core.subscribe = listener => {
      tell = changes => listener({ ...statusSnapshot, cluster: { ...cluster, ...changes } })
      tell({ room: undefined })
      return () => {}
    }
    const late: (() => void)[] = []
    const after = (_: number, run: () => void) => {
      late.push(run)
      return () => {
        if (late.includes(run)) late.splice(late.indexOf(run), 1)
      }
    }
    const clock = { ...core.clock, after }
    const events: unknown[] = []
    const outbox = await openFileOutbox(createMemoryDirectory(), nodeRandom)
    await outbox.add({ id: 'a', mutator, args: new Uint8Array(0) })
    const host = { core: Object.assign(Object.create(core), { clock }) as Core, outbox, random: nodeRandom }
    const onEvent = (event: unknown): void => void events.push(event)
    await openDrafts(createDatabase(core), { ...host, mutators: { put }, room: 'hall', onEvent })
    return { tell: (changes: Partial<typeof cluster>) => tell(changes), late, events }
  }

  it('is not taken for an earlier one if the outbox was restored from an older copy', async () => {
    const core = new MemoryCore()
    const files = [createMemoryDirectory(), createMemoryDirectory()]
    const id = new Uint8Array(16).fill(7)
    const seen: unknown[] = []
    for (const [run, directory] of files.entries()) {
      const db = createDatabase<object, { put: { key: string; value: unknown } }>(core)
      const outbox = await openFileOutbox(directory, { fill: bytes => bytes.set(id.subarray(0, bytes.length)) })
      await openDrafts(db, { core, outbox, mutators: { put }, random: nodeRandom })
      for (const n of [1, 2, 3].slice(run)) {
        const draft = db.mutate.put({ key: `${run} ${n}`, value: n })
        await draft.committed.catch(() => {})
        seen.push([draft.state, await db.get(`${run} ${n}`)])
      }
      await (db.drafts as unknown as DatabaseDrafts).close()
      // No restore takes less than a step of the clock.
      await expect.poll(Date.now).toBeGreaterThan(Date.now())
    }
    expect(seen).toEqual([1, 2, 3, 2, 3].map(n => ['committed', n]))
  })

  it('changes collections, and has what was refused after a restart', async () => {
    const dir = mkdtempSync(join(tmpdir(), 'harmonydb-drafts-'))
    try {
      const first = await openHall(dir)
      const document = { id: '12', holder: 'ada', row: 1 }
      await first.mutate.book({ seat: '12', by: 'ada' }).committed
      await first.mutate.book({ seat: '12', by: 'bob' }).committed.catch(() => {})
      expect(await first.collections.seats.find({ index: 'byRow', eq: [1] })).toEqual([document])
      await first.close()
      const second = await openHall(dir)
      expect(seen(second.drafts.current)).toEqual([[{ seat: '12', by: 'bob' }, 'refused', 'taken by ada']])
      expect(await second.collections.seats.get('12')).toEqual(document)
      await second.mutate.clear().committed
      expect(await second.collections.seats.count()).toBe(0)
      await second.close()
    } finally {
      rmSync(dir, { recursive: true, force: true })
    }
  })

  it('refuses arguments of open that are no mutators, and tells a database without any', async () => {
    // @ts-expect-error: not a function
    await expect(openDatabase({ name: 'drafts', storage: 'memory', mutators: { put: 1 } })).rejects.toThrow(
      'mutators.put',
    )
    const db = await openDatabase({ name: 'drafts', storage: 'memory' })
    expect(() => db.drafts).toThrow('pass offline: true')
    await db.close()
  })
})

it('a waiting draft cannot be dismissed, and is still sent', async () => {
  const { db, connect } = await (await offlineDevice({}, { put }))()
  const draft = db.mutate.put({ key: 'a', value: 1 })
  await draft.kept
  await expect(draft.dismiss()).rejects.toMatchObject({
    code: 'VALIDATION',
    message: expect.stringContaining('withdraw()'),
  })
  connect()
  await draft.committed
  expect(await db.get('a')).toBe(1)
})

it('a stored draft with an invalid argument is refused, and the rest of its batch is committed', async () => {
  const start = await offlineDevice({ notes: collection({ schema: z.object({ id: z.number() }), key: 'id' }) }, {})
  const before = await start()
  await before.db.draft.notes.insert({ id: 1 }).kept
  await before.outbox.add({ id: 'bad', mutator: 'draft.notes.delete', args: encodeArgument({ id: {} }) })
  await before.db.close()
  const { db, connect } = await start()
  const last = db.draft.notes.insert({ id: 2 })
  await last.kept
  connect()
  await last.committed
  expect(db.drafts.current).toMatchObject([{ id: 'bad', state: 'refused' }])
  expect(await db.collections.notes.find()).toEqual([{ id: 1 }, { id: 2 }])
})
