/** The writes and drops of a shared tab whose holder ends before it answers. */
import { describe, expect, test } from 'vitest'
import { coreOf } from '../../../platform/simulation/cluster.ts'
import { browserWith, dropAnswers, room } from './shared-tabs-setup.ts'

describe('RPC8 a write whose answer was lost', () => {
  test('is executed once, and gets its first result', async () => {
    const { tabs, dbs, run, withLostAnswer } = await browserWith(2)
    const [holder, db] = dbs
    await run(db.put('first', 0))
    let seen: string | undefined
    const overwrite = async (): Promise<void> => {
      seen = (await holder.getEntry('k'))?.version
      await holder.put('k', 'later')
    }
    const result = await withLostAnswer(tabs[1], () => db.put('k', 'once', { ifVersion: null }), overwrite)
    expect([result, await run(db.get('k'))]).toEqual([{ version: seen }, 'later'])
  })

  test('keeps its refusal, though its condition holds by now', async () => {
    const { tabs, dbs, run, withLostAnswer } = await browserWith(2)
    const [holder, db] = dbs
    await run(db.put('k', 0))
    const put = () => db.put('k', 1, { ifVersion: null })
    const result = await withLostAnswer(tabs[1], put, () => holder.delete('k'))
    expect(result).toMatchObject({ code: 'CONFLICT', maybeCommitted: false })
    expect(await run(db.get('k'))).toBeUndefined()
  })

  test('is one of more than a session remembers', async () => {
    const { browser, cluster, tabs, dbs, run } = await browserWith(2)
    const [holder, db] = dbs
    await run(db.put('first', 0))
    const puts = Promise.all(Array.from({ length: 5000 }, (_, n) => db.put(['k', n], n, { ifVersion: null })))
    dropAnswers(tabs[1])
    await cluster.advance(3000)
    browser.crashWorker()
    const versions = (await run(puts)).map(({ version }) => version)
    const entries = await run(holder.scan({ prefix: 'k' }).toArray())
    expect(entries.map(({ version }) => version)).toEqual(versions)
    expect(versions).toEqual([...versions].sort())
  })

  test('RPC9 is COMMIT_UNKNOWN if its space was dropped, and the next write goes on', async () => {
    const { tabs, dbs, run, withLostAnswer } = await browserWith(2)
    const [holder, db] = dbs
    const space = db.space('s')
    await run(space.put('first', 0))
    const drop = () => holder.space('s').drop()
    expect(await withLostAnswer(tabs[1], () => space.put('k', 1), drop)).toMatchObject({ code: 'COMMIT_UNKNOWN' })
    await run(space.put('next', 2))
    await run(drop())
    await run(space.put('last', 3))
    expect(await run(space.scan().toArray())).toMatchObject([{ key: ['last'] }])
  })

  test('RPC9 is COMMIT_UNKNOWN if its cluster is gone, and the next write goes on', async () => {
    const { tabs, dbs, others, run, withLostAnswer } = await browserWith(2, 1)
    const [holder, db] = dbs
    await run(others[0]!.put('theirs', 0))
    await run(db.put('first', 0))
    const join = () => holder.cluster.join({ ...room, onConflict: 'discard-local' })
    expect(await withLostAnswer(tabs[1], () => db.put('k', 1), join)).toMatchObject({ code: 'COMMIT_UNKNOWN' })
    await run(db.put('next', 2))
    expect(await run(others[0]!.getMany(['k', 'next']))).toEqual([undefined, 2])
  })

  test('across spaces is COMMIT_UNKNOWN, unless it has a key', async () => {
    const { tabs, dbs, run, thenCrash } = await browserWith(2)
    const [, db] = dbs
    await run(db.space('s').put('first', 0))
    const commit = (idempotencyKey?: string) =>
      db.transaction(
        async tx => {
          const part = tx.in(db.space('s'))
          const count = ((await part.get<number>('k')) ?? 0) + 1
          tx.put('k', count)
          part.put('k', count)
          dropAnswers(tabs[1])
          return count
        },
        { idempotencyKey },
      )
    expect(await thenCrash(commit())).toMatchObject({ code: 'COMMIT_UNKNOWN' })
    expect([await thenCrash(commit('key')), await run(db.get('k'))]).toEqual([2, 2])
  })

  test.each([1, 2])('that prepares in %i spaces is COMMIT_UNKNOWN, unless it has an id', async spaces => {
    const { tabs, dbs, run, withLostAnswer } = await browserWith(2)
    const [, db] = dbs
    const prepare = async (key: string, id?: string) => {
      await run(Promise.all([db.put('first', 0), db.space('s').put('first', 0)]))
      const tx = await run(db.begin())
      tx.put(key, 1)
      if (spaces === 2) tx.in(db.space('s')).put(key, 1)
      return withLostAnswer(tabs[1], () => tx.prepare({ id }))
    }
    expect(await prepare('a')).toMatchObject({ code: 'COMMIT_UNKNOWN' })
    expect(await prepare('b', 'mine')).toMatchObject({ id: 'mine' })
    expect(await run(db.prepared.list())).toHaveLength(2)
  })
})

describe('RPC14 a drop', () => {
  test('whose answer was lost spares a space that was created again', async () => {
    const { browser, tabs, dbs, run, thenCrash } = await browserWith(2)
    const [holder, db] = dbs
    await run(db.space('s').put('old', 0))
    const core = coreOf(browser.store)
    const dropSpace = core.dropSpace.bind(core)
    core.dropSpace = (...args) => {
      dropAnswers(tabs[1])
      return dropSpace(...args)
    }
    const createAgain = () => holder.space('s').put('new', 1)
    expect(await thenCrash(db.space('s').drop(), createAgain)).toBeUndefined()
    expect(await run(db.space('s').getMany(['old', 'new']))).toEqual([undefined, 1])
  })

  test('that no holder has got is made by the next one, before later writes', async () => {
    const { browser, tabs, dbs, run } = await browserWith(2)
    const space = dbs[1].space('s')
    await run(space.put('old', 0))
    browser.kill(tabs[0])
    await run(Promise.all([space.drop(), space.put('new', 1)]))
    expect(await run(space.getMany(['old', 'new']))).toEqual([undefined, 1])
  })

  test("ends the tab's session, so that its next write can be repeated", async () => {
    const { browser, tabs, dbs, run } = await browserWith(2)
    const space = dbs[1].space('s')
    await run(space.put('old', 0))
    await run(space.drop())
    browser.kill(tabs[0])
    await run(space.put('new', 1))
    expect(await run(space.getMany(['old', 'new']))).toEqual([undefined, 1])
  })
})
