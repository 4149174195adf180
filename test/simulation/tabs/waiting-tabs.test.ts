/** Calls with `timeoutMs: Infinity` in a tab that does not hold the database. */
import { describe, expect, test } from 'vitest'
import { coreOf } from '../../../platform/simulation/cluster.ts'
import type { Database, Transaction } from '../../../src/api/types.ts'
import { codeOf, resultOrError } from '../../support/outcomes.ts'
import { browserWith, delay, dropAnswers, room } from './shared-tabs-setup.ts'

const forever = { timeoutMs: Infinity } as const

/** Three tabs in a room with two servers, and a pot of 100. */
async function inRoom() {
  const setup = await browserWith(3, 2)
  await setup.run(setup.dbs[0].cluster.join(room))
  await setup.run(setup.dbs[1].put('pot', 100))
  await setup.cluster.advance(3000)
  return { ...setup, db: setup.dbs[1], server: setup.others[0]! }
}

async function pay(tx: Transaction): Promise<number> {
  const left = (await tx.get<number>('pot'))! - 7
  tx.put('pot', left)
  return left
}

/** Each takes 7 from the pot, and resolves with what is left. */
const payments = {
  put: (db: Database) => db.put('pot', 93, forever).then(() => 93),
  add: (db: Database) => db.add('pot', -7, forever).then(({ value }) => value),
  transaction: (db: Database) => db.transaction(pay, forever),
}
const kinds = Object.keys(payments) as (keyof typeof payments)[]

describe('a holder that ends during an outage', () => {
  test.each(kinds)('STAY3 leaves a %s waiting, which then takes effect once', async kind => {
    // The outage begins long before the call, or at some moment of it.
    for (const afterMs of [-20_000, 0, 5, 12]) {
      const { cluster, browser, tabs, db, server, run } = await inRoom()
      const { version: since } = (await run(server.getEntry('pot')))!
      const cutOff = () => cluster.isolate('browser')
      if (afterMs < 0) {
        cutOff()
        await cluster.advance(-afterMs)
      } else cluster.world.after(afterMs, 'outage', cutOff)
      const call = resultOrError(payments[kind](db))
      await cluster.advance(15_000)
      browser.kill(tabs[0], 'lost')
      await cluster.advance(35_000)
      browser.crashWorker('lost')
      await cluster.advance(5000)
      cluster.heal()
      expect(await run(call), `after ${afterMs} ms`).toBe(93)
      await run(db.put('pot', 'end', forever))
      const values: unknown[] = []
      await cluster.run(async () => {
        for await (const { events } of server.watch(['pot'], { since })) {
          values.push(...events.map(({ value }) => value))
          if (values.includes('end')) return
        }
      })
      expect(values, `after ${afterMs} ms`).toEqual([93, 'end'])
    }
  })
})

describe('a commit across spaces', () => {
  async function withSpace() {
    const setup = await inRoom()
    const { db, run, server } = setup
    await run(db.space('shop').put('till', 0))
    await setup.cluster.advance(3000)
    /** No condition keeps a second copy from taking effect. */
    const move = () =>
      resultOrError(
        db.transaction(tx => {
          tx.add('pot', -7)
          tx.in(db.space('shop')).add('till', 7)
          return 'moved'
        }, forever),
      )
    /** Runs when the first holder gets the commit. */
    function onCommit(then: () => void): void {
      const core = coreOf(setup.browser.store)
      const commitAcross = core.commitAcross.bind(core)
      core.commitAcross = request => {
        then()
        return commitAcross(request)
      }
    }
    function loseHolder(afterMs: number): void {
      onCommit(() => {
        dropAnswers(setup.tabs[1])
        setup.cluster.world.after(afterMs, 'the holder ends', () => setup.browser.kill(setup.tabs[0], 'lost'))
      })
    }
    return {
      ...setup,
      move,
      onCommit,
      loseHolder,
      sums: () => run(Promise.all([server.get('pot'), server.space('shop').get('till')])),
    }
  }
  const moments = [0, 2, 4, 7, 10, 14, 18, 24, 32, 45, 200]

  test.each(moments)('STAY3 takes effect once if its holder ends after %i ms', async afterMs => {
    const { run, move, sums, loseHolder } = await withSpace()
    loseHolder(afterMs)
    expect([await run(move()), await sums()]).toEqual(['moved', [93, 7]])
  })

  test.each(moments)('STAY3 returns the run that committed if its holder ends after %i ms', async afterMs => {
    const { db, run, sums, loseHolder } = await withSpace()
    const shop = db.space('shop')
    loseHolder(afterMs)
    const call = db.transaction(async tx => {
      const till = (await tx.in(shop).get<number>('till'))!
      tx.in(shop).put('till', till + 7)
      return pay(tx)
    }, forever)
    expect([await run(call), await sums()]).toEqual([93, [93, 7]])
  })

  test.each([
    ['is found after many commits', 8, 'moved'],
    ['is COMMIT_UNKNOWN once its key is forgotten', 250, { code: 'COMMIT_UNKNOWN' }],
  ])('STAY6 %s', async (_, keyLength, outcome) => {
    const { cluster, browser, tabs, server, run, move, sums, onCommit } = await withSpace()
    onCommit(() => dropAnswers(tabs[1]))
    const call = move()
    await cluster.advance(1000)
    expect(await sums()).toEqual([93, 7])
    const put = (_: unknown, n: number) => server.put('other', n, { idempotencyKey: `${n}`.padEnd(keyLength, '.') })
    await run(Promise.all(Array.from({ length: 18_000 }, put)))
    browser.kill(tabs[0])
    expect([await run(call), await sums()]).toMatchObject([outcome, [93, 7]])
  })
})

describe('WRITE9 plain writes behind a prepared transaction', () => {
  const cases = [
    ['known', 'stays'],
    ['known', 'ends'],
    ['not known', 'stays'],
    ['not known', 'ends'],
  ] as const

  test.each(cases)('keep their order if its lock is %s, and the holder %s', async (lock, holder) => {
    const { cluster, browser, tabs, db, others, server, run } = await inRoom()
    const leader = others.find(one => one.cluster.status().role === 'leader')!
    const tx = await run(leader.begin())
    tx.put('pot', 0)
    if (lock === 'not known') for (const name of ['p0', 'p1']) cluster.cut(name, 'browser')
    const { id } = await run(tx.prepare({ holdMs: 3_600_000 }))
    if (lock === 'known') await cluster.advance(1000)
    const calls = [db.put('pot', 1, forever), db.add('pot', 10, forever)]
    await cluster.advance(50)
    cluster.heal()
    await cluster.advance(5000)
    calls.push(db.put('note', 'later', forever), db.add('pot', 100, forever))
    // A new holder has to send all four, to learn what became of them. So the write of the other
    // key commits, and the two before it fail instead of following it (QUEUE3).
    const inOrder = holder === 'ends' ? calls.slice(3) : calls
    const ended: typeof calls = []
    for (const call of calls) void codeOf(call).then(() => ended.push(call))
    await cluster.advance(20_000)
    if (holder === 'ends') browser.kill(tabs[0])
    await cluster.advance(20_000)
    expect(ended.filter(call => inOrder.includes(call))).toEqual([])
    await run(leader.prepared.commit(id))
    const versions = (await run(Promise.all(inOrder))).map(({ version }) => version)
    expect(versions).toEqual(versions.toSorted())
    expect(await run(server.getMany(['pot', 'note']))).toEqual([holder === 'ends' ? 100 : 111, 'later'])
    for (const call of holder === 'ends' ? calls.slice(0, 2) : [])
      await expect(call).rejects.toMatchObject({ code: 'CONFLICT', retryable: true, maybeCommitted: false })
  })
})

describe('STAY4 a join that fails', () => {
  const calls = {
    put: (db: Database) => db.put('pot', 93, forever),
    transaction: (db: Database) => db.transaction(pay, forever),
  }
  const cases = Object.keys(calls).flatMap(kind => ['stays', 'ends', 'is late'].map(holder => [kind, holder]))

  test.each(cases)('never lets a %s commit alone, if the holder %s', async (kind, holder) => {
    // At 0, the tab does not yet have the status that names the room.
    for (const afterMs of [0, 100, 2990, 2999]) {
      const { cluster, browser, tabs, dbs, run } = await browserWith(3)
      const db = dbs[1]
      const join = codeOf(db.cluster.join({ ...room, bootstrap: false, timeoutMs: 3000 }))
      if (afterMs > 0) await cluster.advance(afterMs)
      const resume = holder === 'is late' ? delay(tabs[1].port!) : undefined
      const call = codeOf(calls[kind as keyof typeof calls](db))
      await cluster.advance(500)
      if (holder === 'ends') browser.kill(tabs[0])
      await cluster.advance(5000)
      resume?.()
      const outcome = [await run(join), await run(call), await run(db.cluster.leave().then(() => db.get('pot')))]
      expect(outcome, `after ${afterMs} ms`).toEqual(['TIMEOUT', 'NOT_MEMBER', undefined])
    }
  })
})
