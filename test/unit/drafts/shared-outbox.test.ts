/** Several tabs with one outbox, as users see them: which tab sends, and what the others hear. */
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { createMemoryDirectory } from '../../../platform/memory/directory.ts'
import { nodeRandom } from '../../../platform/node/host.ts'
import type { Database, DatabaseEvent, Mutators, Transaction } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { EncryptedOutbox } from '../../../src/app/drafts/outbox/encrypted-outbox.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import type { Outbox, OutboxChange } from '../../../src/app/drafts/outbox/outbox.ts'
import type { Encryption } from '../../../src/base/encryption.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import type { DatabaseDrafts } from '../../../src/kv/database/core-database.ts'
import { MemoryCore } from '../../conformance/memory-core.ts'
import { fixedKey } from '../../support/fixed-key.ts'
import { nextTurn } from '../../support/waiting.ts'
import { holdTimers } from '../held-timers.ts'

/** A browser profile whose tabs share a database, too. */
async function profile(core = new MemoryCore()) {
  const stored = await openFileOutbox(createMemoryDirectory(), nodeRandom)
  const tabs = new Set<Outbox>()
  let turn = Promise.resolve()
  let interruptHolder: ((serial: number) => void) | undefined
  const outboxOfTab = (): Outbox => {
    const tell = (change: OutboxChange): void => {
      for (const tab of tabs) if (tab !== own) tab.onChange(change)
    }
    const own: Outbox = {
      id: stored.id,
      onChange: () => {},
      async add(given, after) {
        const draft = await stored.add(given, after)
        tell({ type: 'added', draft })
        return draft
      },
      async renumber(from, after) {
        const drafts = await stored.renumber(from, after)
        for (const draft of drafts.toReversed()) tell({ type: 'renumbered', draft })
        return drafts
      },
      drafts: () => stored.drafts(),
      keepDefaults: (draft, defaults) => stored.keepDefaults(draft, defaults),
      async refuse(draft, reason, code) {
        await stored.refuse(draft, reason, code)
        tell({ type: 'refused', draft: { ...draft, reason, code } })
      },
      async remove(draft, version) {
        await stored.remove(draft, version)
        tell({ type: 'removed', id: draft.id, version })
      },
      attempted: () => stored.attempted(),
      noteAttempt: serial => stored.noteAttempt(serial),
      exclusively(work, onInterrupt) {
        turn = turn.then(() => {
          interruptHolder = onInterrupt
          return work()
        })
        return turn
      },
      interruptHolder: serial => interruptHolder?.(serial),
      async close() {
        tabs.delete(own)
      },
    }
    tabs.add(own)
    return own
  }
  return async <M>(
    mutators: Mutators<M>,
    { key, onEvent, wrap = own => own }: Tab = {},
  ): Promise<Database<object, M>> => {
    const db = createDatabase<object, M>(core)
    // A tab that waits for its turn sets one timer after the other.
    onTestFinished(() => db.close())
    const plain = wrap(outboxOfTab())
    const outbox = key === undefined ? plain : new EncryptedOutbox(plain, key)
    await openDrafts(db, { core, outbox, mutators, random: nodeRandom, onEvent })
    return db
  }
}

interface Tab {
  readonly wrap?: (outbox: Outbox) => Outbox
  readonly key?: Encryption | undefined
  readonly onEvent?: (event: DatabaseEvent) => void
}

describe('tabs with one outbox', () => {
  it('D32: withdraw a draft that another tab is uploading', async () => {
    const uploads: ((error: unknown) => void)[] = []
    const stopUpload = (): void => uploads.at(-1)?.(new HarmonyError('TIMEOUT', 'it was stopped'))
    const core = Object.assign(new MemoryCore(), { stopUpload })
    const tab = await profile(core)
    const mutators = { attach: (tx: Transaction) => tx.put('video', 1) }
    const [first, , third] = [await tab(mutators), await tab(mutators), await tab(mutators)]
    const write = vi.spyOn(core, 'write').mockImplementation(() => new Promise((_, reject) => uploads.push(reject)))
    first.mutate.attach()
    await expect.poll(() => uploads.length).toBe(1)
    await third.drafts.current![0]!.withdraw()
    write.mockRestore()
    expect([first.drafts.current, await first.get('video')]).toEqual([[], undefined])
  })

  it('take no turn as they open, unless a draft waits', async () => {
    const core = new MemoryCore()
    const tab = await profile(core)
    const mutators = { put: (tx: Transaction) => tx.put('a', 1), fail: () => Promise.reject(new Error('no')) }
    let turns = 0
    const counted = (outbox: Outbox): Outbox => ({
      ...outbox,
      exclusively: (...given) => {
        turns++
        return outbox.exclusively(...given)
      },
    })
    const open = async () => {
      turns = 0
      const db = await tab(mutators, { wrap: counted })
      await nextTurn()
      return db
    }
    const first = await open()
    expect(turns).toBe(0)

    await first.mutate.fail().committed.catch(() => {})
    const second = await open()
    expect([turns, second.drafts.current?.map(({ state }) => state)]).toEqual([0, ['refused']])

    core.partition(true)
    await second.mutate.put().kept
    for (const { drafts } of [first, second]) await (drafts as unknown as DatabaseDrafts).close()
    core.partition(false)
    const third = await open()
    await expect.poll(() => third.get('a')).toBe(1)
  })

  it('send what another tab leaves behind, also before their first turn', async () => {
    const tab = await profile()
    const mutators = { put: (tx: Transaction) => tx.put('a', 1) }
    const staying = await tab(mutators)
    // It never gets the lock, as a page that is left right after the call.
    const leaving = await tab(mutators, { wrap: outbox => ({ ...outbox, exclusively: () => new Promise(() => {}) }) })
    await leaving.mutate.put().kept
    await (leaving.drafts as unknown as DatabaseDrafts).close()
    await expect.poll(() => staying.get('a')).toBe(1)
  })

  it('leave a draft to a tab that knows its mutator, and keep the order', async () => {
    const tab = await profile()
    const log = (name: string) => async (tx: Parameters<Parameters<Database['transaction']>[0]>[0]) => {
      tx.put('log', [...((await tx.get<string[]>('log')) ?? []), name])
    }
    const old = await tab({ first: log('first') })
    const current = await tab({ first: log('first'), second: log('second') })
    const drafts = [current.mutate.first(), current.mutate.second(), old.mutate.first()]
    await Promise.all(drafts.map(({ committed }) => committed))
    expect(await old.get('log')).toEqual(['first', 'second', 'first'])
    for (const { drafts } of [old, current]) expect(drafts.current).toEqual([])
  })

  it.each([
    ['was encrypted with another key', fixedKey(1), fixedKey(2), 'UNAUTHORIZED'],
    ['calls a mutator that is gone', undefined, undefined, 'VERSION_MISMATCH'],
  ])('hear of a draft that %s and holds up the others', async (_, former, key, code) => {
    const core = new MemoryCore()
    const tab = await profile(core)
    core.partition(true)
    const before = await tab({ first: () => {} }, { key: former })
    await before.mutate.first().kept
    await (before.drafts as unknown as DatabaseDrafts).close()
    core.partition(false)
    const { late, restore } = holdTimers(10_000)
    const events: DatabaseEvent[] = []
    const db = await tab({ second: tx => tx.put('a', 1) }, { key, onEvent: event => events.push(event) })
    const second = db.mutate.second()
    await expect
      .poll(() => {
        for (const run of late.splice(0)) run()
        return events
      })
      .toMatchObject([{ type: 'error', error: { code } }])
    restore()
    expect(second.state).toBe('kept')
    await db.drafts.current![0]!.withdraw()
    await second.committed
  })

  it('hear of one that has stopped while it was sending', async () => {
    const tab = await profile()
    const mutators = { wait: () => new Promise<void>(() => {}), second: (tx: Transaction) => tx.put('a', 1) }
    const { late, restore } = holdTimers(10_000)
    const events: DatabaseEvent[] = []
    const frozen = await tab(mutators)
    await frozen.mutate.wait().kept
    await expect.poll(() => frozen.drafts.current).toMatchObject([{ state: 'sending' }])
    late.splice(0)
    const db = await tab(mutators, { onEvent: event => events.push(event) })
    await db.mutate.second().kept
    for (const heard of [[], [{ type: 'error', error: { code: 'TIMEOUT' } }]]) {
      expect(late).toHaveLength(1)
      late.splice(0)[0]!()
      expect(events).toMatchObject(heard)
    }
    restore()
  })

  it.each([undefined, fixedKey(1)])('all get the code of a refusal', async key => {
    const tab = await profile()
    const mutators = { sell: (tx: Transaction) => tx.put(Number.NaN, 1) }
    const [a, b] = [await tab(mutators, { key }), await tab(mutators, { key })]
    await expect(a.mutate.sell().committed).rejects.toMatchObject({ cause: { code: 'INVALID_KEY' } })
    for (const { drafts } of [a, b]) expect(drafts.current).toMatchObject([{ code: 'INVALID_KEY' }])
  })

  it('all show a refusal, and lose it together', async () => {
    const tab = await profile()
    const mutators = {
      refuse: () => {
        throw new Error('no')
      },
    }
    const [a, b] = [await tab(mutators), await tab(mutators)]
    const draft = a.mutate.refuse()
    await expect(draft.committed).rejects.toMatchObject({ code: 'REFUSED' })
    expect(b.drafts.current).toMatchObject([{ id: draft.id, state: 'refused', reason: 'no' }])
    await b.drafts.current![0]!.dismiss()
    expect(a.drafts.current).toEqual([])
  })
})

describe('a tab that has slept', () => {
  const mutators = {
    put: (tx: Transaction, key: string) => tx.put(key, 1),
    refuse: () => Promise.reject(new Error('no')),
  }

  /** The sleeper hears nothing, and never gets the outbox lock. */
  async function tabs() {
    const tab = await profile()
    let own: Outbox
    const wrap = (outbox: Outbox) => (own = { ...outbox, exclusively: () => new Promise(() => {}) })
    const sleeper = await tab(mutators, { wrap })
    return { sleeper, openOther: () => tab(mutators), wake: () => own.onChange({ type: 'missed' }) }
  }

  it('learns which drafts were committed, refused and added meanwhile', async () => {
    const { sleeper, openOther, wake } = await tabs()
    const [refused, done] = [sleeper.mutate.refuse(), sleeper.mutate.put('a')]
    await done.kept
    const other = await openOther()
    const added = other.mutate.refuse()
    await expect(added.committed).rejects.toThrow('no')
    expect([refused.state, done.state]).toEqual(['kept', 'kept'])
    wake()
    expect(await done.committed).toMatchObject({ version: (await other.getEntry('a'))!.version })
    expect(sleeper.drafts.current).toMatchObject([refused, added].map(({ id }) => ({ id, state: 'refused' })))

    for (const draft of other.drafts.current!) await draft.dismiss()
    wake()
    await expect.poll(() => sleeper.drafts.current).toEqual([])
    expect(refused.state).toBe('refused')
  })

  it('does not take a draft that was refused and dismissed for committed', async () => {
    const { sleeper, openOther, wake } = await tabs()
    const draft = sleeper.mutate.refuse()
    await draft.kept
    const [found] = (await openOther()).drafts.current!
    await found!.committed.catch(found!.dismiss)
    wake()
    await expect(draft.committed).rejects.toMatchObject({ code: 'REFUSED' })
    expect(sleeper.drafts.current).toEqual([])
  })
})

it('a tab lists a draft that is added while it reads the outbox for the first time', async () => {
  const tab = await profile()
  const mutators = { wait: () => new Promise<void>(() => {}) }
  const first = await tab(mutators)
  const wrap = (outbox: Outbox) =>
    Object.assign(outbox, {
      drafts: vi.fn(outbox.drafts).mockImplementationOnce(() => first.mutate.wait().kept.then(() => [])),
    })
  const second = await tab(mutators, { wrap })
  expect(second.drafts.current).toMatchObject([{ id: first.drafts.current![0]!.id }])
})

it.each([undefined, fixedKey(1)])('a slow sender is reported only once it stops answering pings: %#', async key => {
  const tab = await profile()
  const { late, restore } = holdTimers(15_000)
  onTestFinished(restore)
  let isAlive = true
  const wrap = (outbox: Outbox): Outbox => ({
    ...outbox,
    exclusively: () => new Promise(() => {}),
    isHolderAlive: async () => isAlive,
  })
  const events: DatabaseEvent[] = []
  const db = await tab({ first: () => {} }, { key, wrap, onEvent: event => events.push(event) })
  await db.mutate.first().kept
  for (isAlive of [true, true, true, false, false]) {
    expect(events).toEqual([])
    late.shift()!()
    await nextTurn()
  }
  expect(events).toMatchObject([{ type: 'error', error: { code: 'TIMEOUT' } }])
})
