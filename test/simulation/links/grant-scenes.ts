/** One or two calm scenes for each rule of guest links. `links-run.ts` mixes their events. */
import { expect } from 'vitest'
import { linkRow } from '../../../src/hosting/links/room-links.ts'
import { rulesRow } from '../../../src/hosting/sync/server/guest-rows.ts'
import type { Scenes } from '../scenes.ts'
import { standAtDoor, type Trick } from './impostor.ts'
import { claims, codeOf, type Guest, type Owner, Stage, title } from './stage.ts'

const dayMs = 86_400_000

/** Ada has made the room, with version 1 of the rules, and a link for visitors. */
async function start(seed: number | string) {
  const stage = await Stage.open(seed)
  const ada = await stage.owner('ada', 1)
  const link = await ada.linkFor({ as: 'visitor' })
  return { stage, cluster: stage.cluster, ada, link }
}

async function secondOwner(stage: Stage, rules = 1): Promise<Owner> {
  const bob = await stage.owner('bob', rules)
  await stage.until('bob stands at a door', () => bob.doors.size > 0)
  await stage.cluster.advance(500)
  return bob
}

const serving = (stage: Stage): Owner => stage.owners.find(({ current }) => current?.cluster.guests().length)!

const untilSent = (stage: Stage, guest: Guest): Promise<void> =>
  stage.until('the outbox is empty', async () => (await guest.drafts()).length === 0)

/** The guest keeps calling and an owner keeps writing, while `change` commits. */
async function amidTraffic(stage: Stage, writer: Owner, guest: Guest, change: () => Promise<unknown>): Promise<void> {
  let changed: Promise<unknown> | undefined
  for (let step = 0; step < 30; step++) {
    if (step === 12) changed = change()
    void guest.call()
    void codeOf(writer.add())
    await stage.cluster.advance(4)
  }
  await stage.cluster.run(changed!)
  await stage.cluster.advance(3000)
}

async function meetImpostor(trick: Trick): Promise<void> {
  const { stage, cluster, ada, link } = await start(trick)
  const pia = await stage.guest('pia', link)
  pia.goOffline()
  await cluster.run(pia.draft())
  if (trick !== 'relays') await ada.close()
  const messages = standAtDoor(stage, link, trick)
  await cluster.advance(500)
  pia.goOnline()
  // With a real owner at the door, chance decides whom a guest asks first.
  await stage.until('the guest comes to the impostor', async () => {
    await pia.open()
    await cluster.advance(1000)
    return messages.length > 0
  })
  expect(new Set(messages)).toEqual(new Set([1]))
  expect(pia.alarms).toEqual([])
  expect(await cluster.run(pia.db.get('title', { consistency: 'local' }))).toBe(title)
  if (ada.current === undefined) await ada.open()
  await untilSent(stage, pia)
  expect(await ada.entries(pia.kept)).toMatchObject([{ times: 1 }])
}

export const scenes: Scenes = {
  async 'GRANT1: guests learn nothing of the full link, and the server nothing of the data'() {
    const { stage, cluster, ada, link } = await start(1)
    const rita = await stage.guest('rita', await ada.linkFor({ as: 'user', name: 'rita', claims }))
    for (const guest of [rita, await stage.guest('pia', link)]) expect(await cluster.run(guest.call())).toBe('done')
    // The search would find these texts if they were there.
    for (const text of [title, claims.role, '<entry ']) expect(rita.got.join()).toContain(text)
    expect(stage.atServer.length).toBeGreaterThan(20)
    stage.expectSecretsKept()
  },

  async 'GRANT2 and GRANT3: a guest neither commits nor gets anything from its revocation on'() {
    for (const isAtServing of [true, false]) {
      const { stage, ada, link } = await start(`revocation ${isAtServing}`)
      await secondOwner(stage)
      const pia = await stage.guest('pia', link)
      const revoker = stage.owners.find(owner => (owner === serving(stage)) === isAtServing)!
      await amidTraffic(stage, revoker, pia, () => revoker.db.cluster.revoke(link))
      const revokedAt = await ada.revokedAt(link)
      for (const ids of [pia.tried, pia.seen]) {
        const entries = await ada.entries(ids)
        expect(entries.length).toBeGreaterThan(0)
        expect(entries.filter(({ at }) => at >= revokedAt)).toEqual([])
      }
      expect(pia.health).toBe('left')
    }
  },

  async 'GRANT2: a reader causes no commit'() {
    const { stage, cluster, ada } = await start(2)
    const link = await ada.linkFor({ as: 'reader' })
    await cluster.advance(1000)
    const { lastIndex } = ada.db.cluster.status()
    const fan = await stage.guest('fan', link)
    expect(await cluster.run(fan.call())).toBe('FORBIDDEN')
    expect(await cluster.run(codeOf(fan.db.put('title', 'mine')))).toBe('FORBIDDEN')
    await cluster.run(fan.draft())
    await stage.until('the draft is refused', async () => `${await fan.drafts()}` === 'refused')
    expect(await ada.entries(fan.tried)).toEqual([])
    expect(ada.db.cluster.status().lastIndex).toBe(lastIndex)
  },

  async 'GRANT2 and GRANT3: older rules neither commit nor show anything once newer ones are in force'() {
    const { stage, cluster, ada, link } = await start(3)
    const pia = await stage.guest('pia', link)
    // Bob brings the newer rules, and never serves this guest.
    stage.network.partition(['pia'], ['bob'])
    // Ada then takes a while to confirm what she has seen of them.
    stage.network.shape('witness', { roundTripMs: 100 })
    const opening = { isDone: false }
    const traffic = (): void => {
      void pia.call()
      void codeOf(ada.add())
      if (!opening.isDone) cluster.world.after(40, 'traffic', traffic)
    }
    traffic()
    const bob = await stage.owner('bob', 2)
    await stage.until('ada is outdated', () => ada.alarms.some(({ type }) => type === 'outdated'))
    opening.isDone = true
    await cluster.advance(50)
    expect(ada.doors.size, 'DOOR3').toBe(0)
    const rulesAt = await bob.versionOf(rulesRow)
    for (const ids of [pia.tried, pia.seen]) {
      const entries = await bob.entries(ids)
      expect(entries.length).toBeGreaterThan(0)
      expect(entries.filter(({ at }) => at >= rulesAt)).toEqual([])
    }
  },

  async 'GRANT4: revoked links stay revoked under wrong clocks, and no other link changes'() {
    const { stage, cluster, ada, link: other } = await start(4)
    const revoked: string[] = []
    for (const jumpMs of [400 * dayMs, -800 * dayMs, 0]) {
      const link = await ada.linkFor({ as: 'user', name: 'rita' })
      expect(revoked).not.toContain(link)
      const rita = await stage.guest(`rita${revoked.length}`, link)
      // To revoke a former link again leaves the present one alone.
      for (const former of revoked) await ada.revoke(former)
      expect(await cluster.run(rita.call())).toBe('done')
      ada.device.process.time.jumpWall(jumpMs)
      await ada.revoke(link)
      revoked.push(link)
      expect(await cluster.run(rita.call())).toBe('UNAUTHORIZED')
    }
    expect(await cluster.run(ada.db.cluster.guestLinks())).toMatchObject([{ link: other }])
    await ada.linkFor({ as: 'user', name: 'rita' })
    for (const [at, link] of revoked.entries())
      expect(await codeOf(stage.guest(`late${at}`, link))).toBe('UNAUTHORIZED')
    expect(await cluster.run((await stage.guest('pia', other)).call())).toBe('done')
  },

  async 'GRANT5: of two owners that give one name other terms, one is refused'() {
    const { stage, cluster } = await start(5)
    await secondOwner(stage)
    const termsOf = ({ name }: Owner) => ({ as: 'user', name: 'rita', claims: { role: name } }) as const
    const codes = await cluster.run(
      Promise.all(stage.owners.map(one => codeOf(one.db.cluster.guestLink(termsOf(one))))),
    )
    expect(codes.toSorted()).toEqual(['EXISTS', 'done'])
    const [winner, loser] = codes[0] === 'done' ? stage.owners : stage.owners.toReversed()
    const link = await winner!.linkFor(termsOf(winner!))
    expect(await loser!.linkFor(termsOf(winner!))).toBe(link)
    await stage.guest('rita', link)
    expect(serving(stage).db.cluster.guests()).toMatchObject([{ claims: { role: winner!.name } }])
    await loser!.revoke(link)
    expect(await loser!.linkFor(termsOf(loser!))).not.toBe(link)
  },

  async 'GRANT6: an owner without rules serves only until another brings some'() {
    const stage = await Stage.open(6)
    const { cluster } = stage
    const bot = await stage.owner('bot', 0)
    const fan = await stage.guest('fan', await bot.linkFor({ as: 'reader' }))
    expect(serving(stage)).toBe(bot)
    const ada = await stage.owner('ada', 1)
    await ada.linkFor({ as: 'visitor' })
    expect(await ada.versionOf(rulesRow)).toBeLessThan(await ada.versionOf(linkRow('invite:visitor')))
    expect(await cluster.run(fan.read())).toBe('done')
    expect([bot.doors.size, bot.db.cluster.guests(), bot.alarms]).toEqual([0, [], []])
    expect(await codeOf(bot.linkFor({ as: 'reader', name: 'more' }))).toBe('VERSION_MISMATCH')
    await ada.close()
    expect(await cluster.run(fan.read())).toBe('TIMEOUT')
  },

  'GRANT7: a refusal before the proof is not believed': () => meetImpostor('refuses'),
  'GRANT7: a wrong proof gets no token': () => meetImpostor('signs wrongly'),
  'GRANT7: the proof for another pipe gets no token': () => meetImpostor('relays'),

  async 'GRANT8: a draft whose answer is lost with its owner commits once'() {
    const { stage, cluster, link } = await start(8)
    await secondOwner(stage)
    const pia = await stage.guest('pia', link)
    await cluster.run(pia.draft())
    await untilSent(stage, pia)
    const first = serving(stage)
    const second = stage.owners.find(owner => owner !== first)!
    stage.network.cut(first.name, 'pia')
    await cluster.run(pia.draft())
    await stage.until('the draft commits', async () => (await second.entries(pia.kept)).length === 2)
    expect(await pia.drafts()).toHaveLength(1)
    first.kill('lost')
    await untilSent(stage, pia)
    expect(await second.entries(pia.kept)).toMatchObject([{ times: 1 }, { times: 1 }])
  },

  async 'GRANT8: drafts outlast the absence of owners and a revocation'() {
    const { stage, cluster, ada, link } = await start(9)
    const pia = await stage.guest('pia', link)
    await ada.close()
    await cluster.run(pia.draft())
    await cluster.advance(60_000)
    pia.kill('lost')
    await (await ada.open()).revoke(link)
    await pia.open().catch(() => {})
    await cluster.advance(20_000)
    expect(await ada.entries(pia.kept)).toEqual([])
    await pia.open(await ada.linkFor({ as: 'visitor' }))
    await untilSent(stage, pia)
    expect(await ada.entries(pia.kept)).toMatchObject([{ times: 1 }])
  },

  async 'GRANT9: a guest without a copy shows nothing until it has the data'() {
    const { stage, cluster, ada, link } = await start(10)
    await ada.close()
    const pia = await stage.guest('pia', link)
    expect(await cluster.run(codeOf(pia.db.get('title', { consistency: 'local' })))).toBe('TIMEOUT')
    expect([pia.shown, pia.health]).toEqual([[], 'no-quorum'])
    stage.network.shape('pia', { roundTripMs: 200 })
    await ada.open()
    // Also while its copy is being filled.
    const found = new Set<unknown>()
    await stage.until('the copy is there', () => {
      pia.db.get('title', { consistency: 'local' }).then(
        value => found.add(value),
        () => {},
      )
      return pia.shown.length > 0 && pia.health === 'ok'
    })
    await cluster.advance(3000)
    expect(new Set([...pia.shown, ...found])).toEqual(new Set([title]))
  },

  async 'GRANT10: a guest that was told of a move never talks to the lost owner'() {
    const { stage, cluster, ada, link } = await start(11)
    const [told, away] = [await stage.guest('told', link), await stage.guest('away', link)]
    const lost = await secondOwner(stage)
    lost.goOffline()
    away.goOffline()
    await cluster.advance(500)
    stage.link = await cluster.run(ada.db.cluster.move())
    await stage.until('the guest is told', () => told.wasToldOfMove)
    const { pipesOpened } = told
    // Until then, Ada waits at the old door to tell guests.
    await cluster.advance(31_000)
    // The lost device makes a room of its own out of its copy, with the old keys.
    const recover = () => cluster.run(codeOf(lost.db.cluster.recover({ confirmDataLoss: true })))
    await stage.until('the lost device recovers', async () => (await recover()) === 'done')
    stage.network.partition(['bob'], ['ada', 'witness'])
    for (const party of [lost, away]) party.goOnline()
    for (const reloads of [false, true]) {
      if (reloads) await told.open()
      for (const guest of [told, away]) expect(await cluster.run(guest.draft())).toBe('done')
      await cluster.advance(12_000)
    }
    expect(await lost.entries(away.kept), 'the lost owner serves').toHaveLength(2)
    expect([told.pipesOpened, told.health, await lost.entries(told.kept)]).toEqual([pipesOpened, 'left', []])
    expect(await cluster.run(told.db.get('title', { consistency: 'local' }))).toBe(title)
    const [renewed] = await cluster.run(ada.db.cluster.guestLinks())
    expect(await cluster.run((await told.open(renewed!.link)).call())).toBe('done')
  },

  async 'GRANT10: the owner that moves the room tells its guests on their open pipes'() {
    const { stage, cluster, ada, link } = await start(16)
    // A mover that does not lead may have a new timeline before its keeper hears of the move.
    const bob = await secondOwner(stage)
    ada.device.freezePage()
    // Ada runs again, and stays away from the door.
    ada.device.process.thaw()
    await cluster.advance(300)
    const pia = await stage.guest('pia', link)
    const { pipesOpened } = pia
    await cluster.run(bob.db.cluster.move())
    await stage.until('the guest is told', () => pia.wasToldOfMove)
    expect(pia.pipesOpened).toBe(pipesOpened)
  },

  async 'DOOR3: an owner leaves the doors without a quorum, while frozen, and outside its room'() {
    const { stage, cluster, ada } = await start(12)
    await ada.linkFor({ as: 'user', name: 'rita' })
    stage.network.partition(['ada'], ['witness'])
    void codeOf(ada.add())
    await stage.until('ada misses the witness', () => ada.health !== 'ok')
    await cluster.advance(2800)
    expect(ada.doors.size).toBe(2)
    await cluster.advance(400)
    expect(ada.doors.size).toBe(0)
    cluster.heal()
    await stage.until('ada is back', () => ada.doors.size === 2)
    ada.device.freezePage()
    expect(ada.doors.size).toBe(0)
    ada.device.thaw()
    expect(ada.doors.size).toBe(2)
    await cluster.run(ada.db.cluster.leave())
    await cluster.advance(50)
    expect(ada.doors.size).toBe(0)
  },

  async 'DOOR4: a guest whose only keeper is silent goes to one that comes later'() {
    const { stage, cluster, ada, link } = await start(14)
    const pia = await stage.guest('pia', link)
    ada.device.process.freeze()
    expect(await cluster.run(pia.read())).toBe('TIMEOUT')
    await secondOwner(stage)
    expect(await cluster.run(pia.read(15_000))).toBe('done')
  },

  async 'DOOR4: a guest with a new address reaches its only keeper again'() {
    const { stage, cluster, link } = await start(15)
    const pia = await stage.guest('pia', link)
    stage.cluster.configure({ lossNoticeMsMin: 60_000, lossNoticeMsMax: 60_000 })
    stage.network.changeAddress('pia')
    expect(await cluster.run(pia.read(15_000))).toBe('done')
  },

  async 'DOOR4: a keeper with another address is back at its door once it commits'() {
    const { stage, cluster, ada, link } = await start(17)
    const pia = await stage.guest('pia', link)
    stage.network.changeAddress('ada')
    await stage.until('ada commits', async () => (await cluster.run(codeOf(ada.add()))) === 'done')
    expect(await cluster.run(pia.read(15_000))).toBe('done')
  },

  async 'DOOR4: a request passes two keepers that do not answer'() {
    const { stage, cluster, link } = await start(13)
    for (const name of ['bob', 'cy']) await stage.owner(name, 1)
    await stage.until('all stand at the door', () => stage.owners.every(({ doors }) => doors.size > 0))
    const pia = await stage.guest('pia', link)
    const others = stage.owners.filter(owner => owner !== serving(stage))
    for (const alive of others) {
      const dead = stage.owners.filter(owner => owner !== alive)
      stage.network.partition(
        ['pia'],
        dead.map(({ name }) => name),
      )
      expect(await cluster.run(pia.call(15_000 + 3000 + 2000))).toBe('done')
      cluster.heal()
    }
  },
}
