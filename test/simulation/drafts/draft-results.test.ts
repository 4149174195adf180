/** On a peer, a draft has the result of the run that has committed, or none (D48). */
import { expect, test } from 'vitest'
import { coreOf, type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { NoNames } from '../../../src/api/collection-types.ts'
import type { Database, Transaction } from '../../../src/api/types.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { pause } from '../../../src/kv/clocks/pause.ts'
import { batchOpsMax } from '../../../src/kv/options/limits.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { Profile } from '../../../tools/runs/lifetime/profile.ts'
import { lastRelease } from '../../released/fixture.ts'
import { type Build, releasedBuild, thisBuild } from '../releases/mixed-builds.ts'

type Write = Core['write']
/** Stands between a tab and its peer, for one commit. */
type Mishap = (commit: () => ReturnType<Write>) => ReturnType<Write>
type Till = Database<NoNames, { order: string; inSpace: string; give: string; fill: number }>

const unknownOutcome = () => new HarmonyError('COMMIT_UNKNOWN', 'no answer')
const answerLost: Mishap = commit => commit().then(() => Promise.reject(unknownOutcome()))
const requestLost: Mishap = () => Promise.reject(unknownOutcome())

/** Three peers. The tabs share one outbox, and the peer with this role. */
async function shop(role = 'follower') {
  const cluster = simulate('draft results')
  const peers: SimulatedPeer[] = await cluster.peers(3)
  const peer = peers.find(({ db }) => db.cluster.status().role === role)!
  const other = peers.find(one => one !== peer)!.db
  const process = cluster.world.process('browser')
  const profile = new Profile(process)
  const { clock, random } = process.platform
  let runs = 0
  const kept = { count: 0 }

  /** No two runs write the same receipt. */
  async function order(tx: Pick<Transaction, 'get' | 'put'>, name: string) {
    const receipt = { number: ((await tx.get<number>('last')) ?? 0) + 1, run: ++runs }
    tx.put('last', receipt.number)
    tx.put(name, receipt)
    return receipt
  }
  const gifts: Record<string, () => unknown> = {
    function: () => ({ call() {} }),
    promise: () => ({ later: Promise.resolve() }),
    getter: () => Object.defineProperty({}, 'secret', { enumerable: true, get: () => expect.unreachable() }),
    blob: () => Object.assign(new Blob(['a']), { arrayBuffer: () => Promise.reject(new Error('gone')) }),
    huge: () => new Uint8Array(17 * 1024 * 1024),
    kept: () => Object.assign(kept, { count: kept.count + 1 }),
  }

  /** A tab that is `held` gets the outbox lock only after `allow`. */
  async function open({ build = thisBuild as Build, held = false } = {}) {
    const mishaps: Mishap[] = []
    const own = coreOf(peer)
    const write: Write = request => (mishaps.shift() ?? (commit => commit()))(() => own.write(request))
    const core = new Proxy(own, {
      get(target, name: keyof typeof own) {
        const value = name === 'write' ? write : target[name]
        return typeof value === 'function' ? value.bind(target) : value
      },
    })
    const db = build.createDatabase(core, undefined, {}) as unknown as Till
    const mutators = {
      order,
      inSpace: (tx: Transaction, name: string) => order(tx.in(db.space('bar')), name),
      give(tx: Transaction, name: string) {
        tx.put(name, true)
        return gifts[name]!()
      },
      fill(tx: Transaction, count: number) {
        for (let key = 0; key < count; key++) tx.put(key, 0)
        return count
      },
    }
    const shared = await profile.openOutbox('outbox', { clock, ended: new Promise(() => {}) })
    let [turn, release] = [Promise.resolve(), (): void => {}]
    function hold(): void {
      turn = new Promise(resolve => {
        release = resolve
      })
    }
    if (held) hold()
    const { exclusively } = shared
    shared.exclusively = work => turn.then(() => exclusively(work))
    await build.openDrafts(db as never, { core, outbox: shared, mutators, random })
    return { db, mishaps, hold, allow: () => release(), outbox: shared }
  }

  /** The tab orders in one batch, and each result is the receipt that the room has stored. */
  async function expectReceipts(db: Till, names = ['a', 'b', 'c']) {
    const commits = await Promise.all(names.map(name => db.mutate.order(name).committed))
    const receipts = await Promise.all(names.map(name => other.get<{ number: number; run: number }>(name)))
    expect(receipts).not.toContain(undefined)
    expect(commits.map(({ result }) => result)).toEqual(receipts)
    return receipts
  }
  return { cluster, other, open, expectReceipts, sleep: (ms: number) => pause(clock, ms) }
}

function story(title: string, run: (given: Awaited<ReturnType<typeof shop>>) => Promise<void>, role?: string) {
  test(`D48 ${title}`, async () => {
    const given = await shop(role)
    await given.cluster.run(() => run(given), 600_000)
  })
}

for (const role of ['leader', 'follower'])
  story(
    `a run on a ${role} that loses a conflict gives no result`,
    async ({ open, other, expectReceipts }) => {
      const { db, mishaps } = await open()
      mishaps.push(commit => other.put('last', 40).then(commit))
      expect(await expectReceipts(db)).toMatchObject([{ number: 41 }, { number: 42 }, { number: 43 }])
    },
    role,
  )

story('a batch keeps its results if its answer is lost', async ({ open, expectReceipts }) => {
  const { db, mishaps } = await open()
  mishaps.push(answerLost)
  expect(await expectReceipts(db)).toMatchObject([{ run: 1 }, { run: 2 }, { run: 3 }])
})

story('a run whose commit is lost gives no result', async ({ open, expectReceipts }) => {
  const { db, mishaps } = await open()
  mishaps.push(requestLost, answerLost)
  expect(await expectReceipts(db, ['a'])).toMatchObject([{ run: 2 }])
})

story('a late commit gives its result, and not that of the last run', async ({ open, expectReceipts }) => {
  const { db, mishaps } = await open()
  mishaps.push(late => {
    mishaps.push(() => answerLost(late))
    return requestLost(late)
  })
  expect(await expectReceipts(db, ['a'])).toMatchObject([{ run: 1 }])
})

story('a draft keeps its result if the outbox fails to remove it', async ({ open, expectReceipts }) => {
  const { db, outbox } = await open()
  const { remove } = outbox
  outbox.remove = () => {
    outbox.remove = remove
    return Promise.reject(new HarmonyError('STORAGE_LOST', 'the disk has failed'))
  }
  await expectReceipts(db, ['a'])
})

story('a tab gets the results of the tab that sends its drafts', async ({ open, expectReceipts }) => {
  const [author, sender] = [await open({ held: true }), await open()]
  sender.mishaps.push(answerLost)
  await expectReceipts(author.db)
})

story('a new sender gives the result of its own run', async ({ open, expectReceipts }) => {
  const [first] = [await open(), await open()]
  first.mishaps.push(commit => requestLost(commit).finally(first.hold))
  expect(await expectReceipts(first.db, ['a'])).toMatchObject([{ run: 2 }])
})

const released = await releasedBuild(lastRelease)

for (const [name, build] of Object.entries({ 'this build': thisBuild, 'the last release': released })) {
  story(`a draft has no result if a tab of ${name} has committed it unheard`, async ({ open, other, sleep }) => {
    const [author, sender] = [await open(), await open({ build })]
    await author.db.mutate.order('earlier').committed
    author.mishaps.push(commit => requestLost(commit).finally(author.hold))
    sender.mishaps.push(commit => answerLost(commit).finally(sender.hold))
    const draft = author.db.mutate.order('a')
    await sleep(10_000)
    expect([draft.state, await other.get('a')]).toEqual(['kept', { number: 2, run: 3 }])
    author.allow()
    expect(await draft.committed).toStrictEqual({ version: expect.any(String) })
  })
}

story('a tab of the last release takes over after a commit with a result', async ({ open, other }) => {
  const [author] = [await open(), await open({ build: released })]
  author.mishaps.push(commit => answerLost(commit).finally(author.hold))
  await author.db.mutate.order('a').committed
  await author.db.mutate.order('b').committed
  expect(await other.get('b')).toEqual({ number: 2, run: 2 })
})

story('a tab of the last release hears of a commit with a result', async ({ open, expectReceipts }) => {
  const [author] = [await open({ build: released, held: true }), await open()]
  await expectReceipts(author.db)
})

story('a mutator that writes to a space has its result', async ({ open, other }) => {
  const { db } = await open()
  const { result } = await db.mutate.inSpace('a').committed
  expect([result, await other.space('bar').get('a')]).toEqual([{ number: 1, run: expect.any(Number) }, result])
})

story('a result that cannot be encoded is absent, and refuses no draft', async ({ open, other }) => {
  const { db } = await open()
  for (const name of ['function', 'promise', 'getter', 'blob', 'huge']) {
    expect(await db.mutate.give(name).committed).toStrictEqual({ version: expect.any(String) })
    expect(await other.get(name)).toBe(true)
  }
})

story('a result does not count among the keys of a commit', async ({ open }) => {
  const { db } = await open()
  // The first commit also writes the gaps. In the next one, the watermark is the last key.
  await db.mutate.fill(1).committed
  expect(await db.mutate.fill(batchOpsMax - 1).committed).toMatchObject({ result: batchOpsMax - 1 })
})

story('a result is copied before the next draft runs', async ({ open }) => {
  const { db } = await open()
  const commits = await Promise.all([db.mutate.give('kept').committed, db.mutate.give('kept').committed])
  expect(commits.map(({ result }) => result)).toEqual([{ count: 1 }, { count: 2 }])
})
