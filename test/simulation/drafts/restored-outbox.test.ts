/** D15, D16, D21: drafts on a device whose storage was restored from an older copy. */
import { describe, expect, test } from 'vitest'
import { coreOf, type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { Database, NoNames, Transaction } from '../../../src/api/types.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import type { Device, GuestCore } from '../../../src/hosting/sync/client/guest-core.ts'
import { draftsOf } from '../../../src/hosting/sync/client/guest-drafts.ts'
import { Replica } from '../../../src/hosting/sync/replica/replica.ts'
import { defineRules } from '../../../src/hosting/sync/rules/typed-rules.ts'
import { joinOnOpen } from '../../../src/index.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { GuestWorld } from '../guests/guest-world.ts'

type App = Database<NoNames, { add: string }>
const room = { room: 'simulation', secret: 'hs1_simulationsimulationsimulation' }
const yearMs = 365 * 24 * 3600 * 1000

async function add(tx: Transaction, letter: string): Promise<void> {
  if (letter === '!') throw new Error('no letter')
  tx.put(['text'], `${(await tx.get(['text'])) ?? ''}${letter}`)
}

async function household(kind: 'peer' | 'member' | 'guest') {
  const cluster = simulate('restored outbox')
  const [home] = (await cluster.peers(1)) as [SimulatedPeer]
  const guests = new GuestWorld(cluster, 'restored outbox')
  const access = () => (kind === 'member' ? kind : 'guest')
  const rules = defineRules({ ...strict, version: 1, access, read: () => [[]], calls: withAnyArgs({ add }) })
  const phone = cluster.peer('phone')
  const process = cluster.world.process('phone')
  const { disk: backup } = cluster.world.process('backup')
  let hasReplica = false
  let lives = 0

  async function connect(): Promise<Database> {
    const life = lives
    const local = await phone.open()
    if (kind === 'peer') {
      await cluster.run(joinOnOpen(coreOf(phone), room))
      return local
    }
    const device: Device = {
      hasReplica: async () => hasReplica,
      async noteReplica() {
        hasReplica = true
      },
      open: host => Replica.open(coreOf(phone), host),
    }
    return cluster.run(guests.member(device, process.platform.clock, () => life !== lives))
  }

  function kill(): void {
    lives++
    phone.crash('kept')
  }

  async function reload(waitMs = 5000) {
    kill()
    const db = (await connect()) as unknown as App
    const { core } = db as unknown as { readonly core: GuestCore }
    const { random } = process.platform
    const outbox = await cluster.run(openFileOutbox(process.directory, random))
    const elsewhere = kind === 'peer' ? undefined : draftsOf(core)
    await cluster.run(openDrafts(db, { core, outbox, mutators: { add }, random, elsewhere }))
    if (waitMs > 0) await cluster.advance(waitMs)
    return { db, outbox }
  }

  const online = async () => (kind === 'peer' ? cluster.heal() : cluster.run(guests.serve(home, rules)))
  await online()
  return {
    ...{ cluster, phone, reload, online },
    offline: () => (kind === 'peer' ? cluster.isolate('phone') : guests.leave(home)),
    backUp: () => backup.copyFrom(process.disk),
    restore() {
      kill()
      process.disk.copyFrom(backup)
    },
    /** Puts the phone away, and takes the other copy. */
    swap() {
      kill()
      const { disk: spare } = cluster.world.process(`spare ${lives}`)
      spare.copyFrom(process.disk)
      process.disk.copyFrom(backup)
      backup.copyFrom(spare)
    },
    type: (db: App, letters: string) =>
      cluster.run(Promise.allSettled([...letters].map(one => db.mutate.add(one).committed))),
    text: () => cluster.run(home.db.get(['text'])),
  }
}

const listed = (db: App) => db.drafts.current!.map(({ args, code }) => [args, code])

describe.each(['peer', 'member', 'guest'] as const)('a restored %s', kind => {
  test.each([
    ['right', 0],
    ['a year behind', -yearMs],
  ])('D15 commits new drafts, with a clock that is %s', async (_, jumpMs) => {
    const { phone, reload, backUp, restore, type, text } = await household(kind)
    const { db } = await reload()
    await type(db, 'a')
    backUp()
    await type(db, 'bc')
    restore()
    phone.time.jumpWall(jumpMs)
    const { db: restored } = await reload()
    await type(restored, 'xyz')
    expect([await text(), listed(restored)]).toEqual(['abcxyz', []])
  })

  test('D21 commits the drafts that it makes at once, after a clock that was ahead', async () => {
    const { cluster, phone, reload, backUp, restore, type, text } = await household(kind)
    await type((await reload()).db, 'a')
    backUp()
    phone.time.jumpWall(yearMs)
    await type((await reload()).db, 'b')
    restore()
    phone.time.jumpWall(-yearMs)
    const { db } = await reload(0)
    await type(db, 'x!yz')
    expect([await text(), ...listed(db)]).toEqual(['abxyz', ['!', 'REFUSED']])
    await cluster.run(db.drafts.current![0]!.dismiss())
    expect([listed((await reload()).db), await text()]).toEqual([[], 'abxyz'])
  })

  test('D26 runs each draft once while its original stays in use', async () => {
    const { cluster, reload, online, offline, backUp, swap, type, text } = await household(kind)
    async function typeOffline(letters: string): Promise<void> {
      const { db } = await reload()
      offline()
      await cluster.advance(20_000)
      await cluster.run(Promise.all([...letters].map(one => db.mutate.add(one).kept)))
    }
    await type((await reload()).db, 'a')
    backUp()
    await typeOffline('xy')
    swap()
    await online()
    await type((await reload()).db, 'b')
    swap()
    // Now both copies have the two drafts.
    backUp()
    const { db } = await reload(0)
    const screens = new Set<unknown>()
    db.live(['text'], state => state.get(['text'])).subscribe(now => void (now === undefined || screens.add(now)))
    await type(db, 'z')
    expect([await text(), listed(db)]).toEqual(['abxyz', []])
    expect([...screens].filter(screen => !/^ab?xyz?$/.test(`${screen}`))).toEqual([])
    swap()
    await type((await reload()).db, 'c')
    expect(await text()).toBe('abxyzc')
  })

  // A peer records only the latest batch of an outbox.
  const laterCommits = kind === 'peer' ? [''] : ['', 'c']
  test.each(laterCommits)('D26 recognizes its commits in a gap, after the other copy has typed %j', async later => {
    const { cluster, reload, online, offline, backUp, swap, type, text } = await household(kind)
    await type((await reload()).db, 'a')
    backUp()
    const { db } = await reload()
    offline()
    await cluster.advance(20_000)
    // A host needs several commits for them.
    const letters = 'x'.repeat(20)
    await cluster.run(Promise.all([...letters].map(one => db.mutate.add(one).kept)))
    swap()
    await online()
    await type((await reload()).db, 'b')
    swap()
    const { outbox } = await reload(0)
    outbox.remove = () => new Promise(() => {})
    await cluster.advance(5000)
    expect(await text()).toBe(`ab${letters}`)
    if (later !== '') {
      swap()
      await type((await reload()).db, later)
      swap()
    }
    expect([listed((await reload()).db), await text()]).toEqual([[], `ab${letters}${later}`])
  })

  test('D16 does not take a draft for committed that was being sent, and then refused', async () => {
    const { cluster, reload, backUp, restore, type, text } = await household(kind)
    const { db, outbox } = await reload()
    const refuse = outbox.refuse.bind(outbox)
    outbox.refuse = (...refusal) => {
      backUp()
      return refuse(...refusal)
    }
    await type(db, '!a')
    restore()
    const { db: restored } = await reload()
    await cluster.advance(5000)
    // Both were sent in one batch, so the commit of the last one is recognized.
    expect([await text(), ...listed(restored)]).toEqual(['a', ['!', 'COMMIT_UNKNOWN']])
  })
})

test.each(['peer', 'member'] as const)('D15 a restored %s keeps what is typed offline over a reload', async kind => {
  const { cluster, reload, online, offline, backUp, restore, type, text } = await household(kind)
  const { db } = await reload()
  await type(db, 'a')
  await cluster.run(db.mutate.add('b').kept)
  backUp()
  await type(db, 'cd')
  await type((await reload()).db, 'e')
  offline()
  restore()
  await cluster.run((await reload()).db.mutate.add('x').kept)
  const { db: restored } = await reload()
  const screens: unknown[] = []
  restored.live(['text'], state => state.get(['text'])).subscribe(now => void (now === undefined || screens.push(now)))
  await cluster.advance(1000)
  await online()
  await type(restored, 'y')
  expect([await text(), ...listed(restored)]).toEqual(['abcdexy', ['b', 'COMMIT_UNKNOWN']])
  expect([screens[0], screens.at(-1)]).toEqual(['abx', 'abcdexy'])
  expect(screens.filter(screen => !`${screen}`.includes('x'))).toEqual([])
})

test('D16 a peer notes no attempt for a serial that the room has got, so a crash cannot commit it', async () => {
  const { cluster, phone, reload, online, offline, backUp, restore, type, text } = await household('peer')
  const { db } = await reload()
  await type(db, 'a')
  backUp()
  await type(db, 'b')
  offline()
  restore()
  phone.time.jumpWall(-yearMs)
  const { db: restored, outbox } = await reload()
  restored.mutate.add('x')
  const renumbering = new Promise(resolve => {
    outbox.renumber = () => new Promise(() => resolve(undefined))
  })
  await online()
  await cluster.run(renumbering)
  expect([...listed((await reload()).db), await text()]).toEqual([['x', 'COMMIT_UNKNOWN'], 'ab'])
})

test('a restored learner keeps its store, so it has data to show while it catches up', async () => {
  const { cluster, phone, reload, backUp, restore, type } = await household('peer')
  const { db } = await reload()
  const { id } = coreOf(phone).peer
  await cluster.run(db.space('s').put('k', 1))
  backUp()
  await type(db, 'a')
  await cluster.run(db.space('s').put('k', 2))
  await cluster.advance(10_000)
  restore()
  const { db: restored } = await reload()
  const local = { consistency: 'local' } as const
  const found = await cluster.run(Promise.all([restored.get(['text'], local), restored.space('s').get('k', local)]))
  expect([coreOf(phone).peer.id, ...found]).toEqual([id, 'a', 2])
})

// One lost draft puts the mark on the first new serial, two between the new ones, and four beyond.
describe.each(['peer', 'member'] as const)('D16 a restored %s whose clock has moved back', kind => {
  test.each([
    ['b', 'x', 'abyz'],
    ['bc', 'xy', 'abcz'],
    ['bcde', 'xyz', 'abcde'],
  ])('commits or lists each offline draft, after it has forgotten "%s"', async (forgotten, refused, expected) => {
    const { cluster, phone, reload, online, offline, backUp, restore, type, text } = await household(kind)
    const { db } = await reload()
    await type(db, 'a')
    backUp()
    await type(db, forgotten)
    offline()
    restore()
    phone.time.jumpWall(-yearMs)
    const { db: away } = await reload()
    await cluster.run(Promise.all([...'xyz'].map(one => away.mutate.add(one).kept)))
    const { db: back } = await reload()
    await online()
    await cluster.run(Promise.allSettled(back.drafts.current!.map(({ committed }) => committed)))
    await type(back, '.')
    expect(await text()).toBe(`${expected}.`)
    expect(listed((await reload()).db)).toEqual([...refused].map(one => [one, 'COMMIT_UNKNOWN']))
  })
})

describe.each(['peer', 'member'] as const)('D21 a restored %s with offline drafts below the watermark', kind => {
  /** The backup has the draft "b". */
  async function typeOffline(forgotten: string) {
    const home = await household(kind)
    const { db: lost } = await home.reload()
    await home.type(lost, 'a')
    await home.cluster.run(lost.mutate.add('b').kept)
    home.backUp()
    await home.type(lost, forgotten)
    home.offline()
    home.restore()
    home.phone.time.jumpWall(-yearMs)
    const page = await home.reload()
    await home.cluster.run(Promise.all([...'xyz'].map(one => page.db.mutate.add(one).kept)))
    return { ...home, ...page }
  }

  test.each(['c', 'cd', 'cdefg'])('shows and commits them in order, after it has forgotten "%s"', async forgotten => {
    const { cluster, db, online, type, text } = await typeOffline(forgotten)
    const screens = new Set<unknown>()
    db.live(['text'], state => state.get(['text'])).subscribe(now => void (now === undefined || screens.add(now)))
    await cluster.advance(1000)
    await online()
    await type(db, '.')
    expect([await text(), ...listed(db)]).toEqual([`ab${forgotten}xyz.`, ['b', 'COMMIT_UNKNOWN']])
    expect([...screens].filter(screen => !/^[a-g]+xyz\.?$/.test(`${screen}`))).toEqual([])
  })

  test.each(['noteAttempt', 'remove'] as const)('commits them once if it crashes at %s', async step => {
    const { cluster, outbox, online, reload, text } = await typeOffline('cd')
    const reached = new Promise(resolve => {
      outbox[step] = () => new Promise(() => resolve(undefined))
    })
    await online()
    await cluster.run(reached)
    expect([...listed((await reload()).db), await text()]).toEqual([['b', 'COMMIT_UNKNOWN'], 'abcdxyz'])
  })
})
