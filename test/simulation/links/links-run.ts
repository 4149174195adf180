/**
 * Seeded owners and guests of one room. Owners close, crash, freeze, are cut off, get wrong clocks
 * and newer rules. One may have no rules. Guests call, make drafts, reload and go offline, and
 * their links are revoked and issued again. At the end the room may move.
 *
 * It checks GRANT1 to GRANT6, GRANT8 to GRANT10, DOOR3 and DOOR4. GRANT7 needs a keeper that is no
 * owner, which only `grant-scenes.ts` has.
 */
import { expect } from 'vitest'
import type { GuestLinkOptions } from '../../../src/api/types.ts'
import { messageOf } from '../../../src/base/errors.ts'
import { rulesRow } from '../../../src/hosting/sync/server/guest-rows.ts'
import { claims, codeOf, type Guest, type Owner, Stage, title } from './stage.ts'

const steps = 12
const lookEveryMs = 50
const dayMs = 86_400_000
/** The times of DOOR3 and DOOR4, and the longest pause between two attempts of a guest. */
const graceMs = 3000
const reachMs = 15_000
const deadKeeperMs = 3000
const backoffMs = 10_000

const allTerms: readonly GuestLinkOptions[] = [
  { as: 'visitor' },
  { as: 'user', name: 'rita', claims },
  { as: 'reader' },
]

export type Counts = Record<string, number>

/** Throws the first broken law, with the steps before it. Adds to `counts`. */
export async function playLinks(seed: number, counts: Counts = {}): Promise<void> {
  const evening = new Evening(await Stage.open(seed), counts)
  await evening.run().catch(cause => {
    throw new Error([`seed ${seed}: ${messageOf(cause)}`, ...evening.story].join('\n'), { cause })
  })
}

class Evening {
  readonly story: string[] = []
  private readonly stage: Stage
  private readonly counts: Counts
  private readonly random
  /** The valid links. */
  private readonly links = new Map<GuestLinkOptions, string>()
  private readonly termsOf = new Map<Guest, GuestLinkOptions>()
  /** By a link, the version of its revocation. */
  private readonly revokedAt = new Map<string, number>()
  /** At each version of the rules from 2 on, the version of the commit that has brought it. */
  private readonly rulesAt = new Map<number, number>()
  private readonly withoutQuorumSinceMs = new Map<Owner, number>()
  private rules = 1

  constructor(stage: Stage, counts: Counts) {
    this.stage = stage
    this.counts = counts
    this.random = stage.cluster.world.random('guest links')
  }

  async run(): Promise<void> {
    const { stage, random } = this
    const { owners, guests } = stage
    stage.cluster.configure({ delayMsMax: random.pick([1, 5, 5, 40]) })
    const ada = await stage.owner('ada', 1)
    for (const terms of allTerms) this.links.set(terms, await ada.linkFor(terms))
    await stage.owner('bob', 1)
    if (random.chance(0.5)) await stage.owner('bot', 0)
    for (const name of ['pia', 'quinn', 'rosa'].slice(0, random.between(2, 3))) {
      const terms = random.pick(allTerms)
      this.termsOf.set(await stage.guest(name, this.links.get(terms)!), terms)
    }
    const choices = [
      () => this.disturb(random.pick(owners)),
      () => this.disturb(this.serving ?? random.pick(owners)),
      () => this.disturb(this.serving ?? random.pick(owners)),
      () => this.disturb(random.pick(guests)),
      () => this.mend(random.pick([...owners, ...guests])),
      () => this.reload(random.pick(guests)),
      () => this.revoke(this.termsOf.get(random.pick(guests))!),
      () => this.renew(random.pick(guests)),
      () => this.release(),
      () => this.expectProgress(random.pick(guests)),
    ]
    for (let step = 0; step < steps; step++) {
      await random.pick(choices)()
      await this.pass(random.pick([0, 100, 300, 1500, 6000]))
    }
    await this.finish()
  }

  private get serving(): Owner | undefined {
    return this.stage.owners.find(({ current }) => current?.cluster.guests().length)
  }

  private say(text: string): void {
    const { cluster, owners, guests } = this.stage
    const states = [...owners, ...guests].map(({ name, health = 'off', doors }) => `${name} ${health} ${doors.size}`)
    this.story.push(`${(cluster.nowMs / 1000).toFixed(2)} s: ${text} (${states.join(', ')})`)
  }

  private count(name: string, amount = 1): void {
    this.counts[name] = (this.counts[name] ?? 0) + amount
  }

  /** Somebody adds an entry. The call may fail in any way: the laws judge what has committed. */
  private write(): void {
    const { random, stage } = this
    const isAwake = ({ current, isFrozen }: Owner | Guest) => current !== undefined && !isFrozen
    const [owner, guest] = [random.pick(stage.owners), random.pick(stage.guests)]
    if (isAwake(owner)) void codeOf(owner.add())
    if (isAwake(guest)) void (random.chance(0.5) ? guest.call() : guest.draft())
  }

  private async pass(ms: number): Promise<void> {
    const { cluster, owners } = this.stage
    this.withoutQuorumSinceMs.clear()
    for (const endMs = cluster.nowMs + ms; cluster.nowMs < endMs; await cluster.advance(lookEveryMs)) {
      if (this.random.chance(ms > 1000 ? 0.06 : 0.5)) this.write()
      for (const owner of owners) this.lookAt(owner)
    }
  }

  /** DOOR3 */
  private lookAt(owner: Owner): void {
    const { nowMs } = this.stage.cluster
    if (owner.isFrozen || owner.health !== 'no-quorum') return void this.withoutQuorumSinceMs.delete(owner)
    const sinceMs = this.withoutQuorumSinceMs.get(owner) ?? nowMs
    this.withoutQuorumSinceMs.set(owner, sinceMs)
    if (nowMs - sinceMs <= graceMs + lookEveryMs) return
    expect(owner.doors.size, `DOOR3: the doors of ${owner.name}`).toBe(0)
    this.count('absent')
  }

  // What happens to the devices

  private async disturb(party: Owner | Guest): Promise<void> {
    const { stage, random } = this
    const { name, device } = party
    if (party.current === undefined || party.isFrozen) return
    const peers = [...stage.owners.map(owner => owner.name), 'witness'].filter(other => other !== name)
    const faults: Record<string, () => unknown> = {
      closes: () => party.close(),
      crashes: () => party.kill(random.pick(['lost', 'kept'])),
      'is frozen by its browser': () => device.freezePage(),
      'stops without a word': () => device.process.freeze(),
      'goes offline': () => party.goOffline(),
      'loses all its pipes': () => stage.network.isolate(name),
      'is cut off from the peers': () => stage.network.partition([name], peers),
      'gets a new address': () => stage.network.changeAddress(name),
    }
    const [text, fault] = random.pick(Object.entries(faults))
    this.say(`${name} ${text}`)
    // A write is then under way.
    this.write()
    await stage.cluster.advance(random.pick([0, 5, 15, 40]))
    await fault()
  }

  private async mend(party: Owner | Guest): Promise<void> {
    const { stage } = this
    this.say(`${party.name} is back`)
    party.goOnline()
    for (const { name } of [...stage.owners, { name: 'witness' }]) stage.network.heal(party.name, name)
    if (party.isFrozen) party.device.thaw()
    if (party.current !== undefined) return
    const code = await codeOf(party.open())
    const isRevoked = 'link' in party && this.revokedAt.has(party.link)
    expect(isRevoked ? ['done', 'UNAUTHORIZED'] : ['done'], `${party.name} opens`).toContain(code)
  }

  private async reload(guest: Guest): Promise<void> {
    guest.kill()
    if (this.random.chance(0.3)) {
      this.say(`${guest.name} loses its storage`)
      guest.device.evict()
      guest.kept.length = 0
    }
    await this.mend(guest)
  }

  /** Returns an owner with the newest rules that commits. The others stay as they are. */
  private async able(): Promise<Owner> {
    const { stage } = this
    const owner = this.random.pick(stage.owners.filter(({ rules }) => rules > 0))
    if (owner.rules < this.rules) owner.kill()
    owner.rules = this.rules
    await this.mend(owner)
    const commits = async () => (await stage.cluster.run(codeOf(owner.add()))) === 'done'
    await stage.until(`${owner.name} commits`, commits)
    await stage.until(`${owner.name} stands at both doors`, () => owner.doors.size === 2)
    return owner
  }

  // What the owners decide

  private async release(): Promise<void> {
    this.say(`version ${++this.rules} of the rules comes out`)
    const owner = await this.able()
    this.rulesAt.set(this.rules, await owner.versionOf(rulesRow))
    this.count('releases')
  }

  private async revoke(terms: GuestLinkOptions): Promise<void> {
    const { stage, random } = this
    const link = this.links.get(terms)
    if (link === undefined) return
    const owner = await this.able()
    owner.device.process.time.jumpWall(random.pick([0, -3, 3]) * dayMs)
    this.say(`${owner.name} revokes the link for ${terms.as}s`)
    for (let at = 0; at < 6; at++) stage.cluster.world.after(4 * at, 'a write', () => this.write())
    // A call that has timed out may have committed, and a second one would hide that version.
    const before = await owner.revokedAt(link)
    await stage.until('the link is revoked', async () => {
      await codeOf(owner.revoke(link))
      return (await owner.revokedAt(link)) > before
    })
    this.revokedAt.set(link, await owner.revokedAt(link))
    this.links.delete(terms)
    this.count('revocations')
  }

  /** Gives a guest whose link was revoked a new one. */
  private async renew(guest: Guest): Promise<void> {
    if (!this.revokedAt.has(guest.link)) return
    const terms = this.termsOf.get(guest)!
    const owner = await this.able()
    this.say(`${guest.name} gets a new link from ${owner.name}`)
    const link = await owner.linkFor(terms)
    expect(link, 'GRANT5: equal terms').toBe(this.links.get(terms) ?? link)
    expect(this.revokedAt.has(link), 'GRANT4: a new link is a revoked one').toBe(false)
    this.links.set(terms, link)
    const other = terms.as === 'user' ? { ...terms, claims: {} } : ({ as: 'user', name: terms.as } as const)
    expect(await codeOf(owner.linkFor(other)), 'GRANT5: other terms').toBe('EXISTS')
    guest.kill()
    await this.audit(owner, guest)
    guest.link = link
    await this.mend(guest)
    this.count('reissues')
  }

  // The laws

  /** DOOR4 and GRANT4 */
  private async expectProgress(guest: Guest): Promise<void> {
    const { stage } = this
    const owner = await this.able()
    await this.mend(guest)
    if (guest.current === undefined) return
    const others = stage.owners.filter(one => one !== owner && one.doors.size > 0).length
    const limitMs = reachMs + backoffMs + Math.max(0, others - 1) * deadKeeperMs
    this.say(`${guest.name} reads, and ${owner.name} can commit`)
    const code = await stage.cluster.run(guest.read(limitMs))
    this.say(`the read ends with ${code}`)
    expect(code, `DOOR4: the read of ${guest.name}`).toBe(this.revokedAt.has(guest.link) ? 'UNAUTHORIZED' : 'done')
    this.count(code === 'done' ? 'reads' : 'refusals')
  }

  /** Judges what the guest has done and got with its present link. */
  private async audit(owner: Owner, guest: Guest): Promise<void> {
    const { name } = guest
    const revokedAt = this.revokedAt.get(guest.link) ?? Infinity
    const [made, seen] = [await owner.entries(guest.tried), await owner.entries(guest.seen)]
    const isLate = ({ at }: { at: number }) => at >= revokedAt
    const isOutdated = ({ at, rules }: { at: number; rules: number }) => at > (this.rulesAt.get(rules + 1) ?? Infinity)
    const laws = {
      'GRANT2: after its revocation': made.filter(isLate),
      'GRANT2: under former rules': made.filter(isOutdated),
      'GRANT2: as a reader': this.termsOf.get(guest)!.as === 'reader' ? made : [],
      'GRANT3: got after its revocation': seen.filter(isLate),
      'GRANT8: more than once': made.filter(({ times }) => times !== 1),
      'GRANT9: shown': guest.shown.filter(one => one !== title),
    }
    for (const [law, found] of Object.entries(laws)) expect(found, `${law}, ${name}`).toEqual([])
    this.count('entries', made.length)
    this.count('seen', seen.length)
  }

  private async finish(): Promise<void> {
    const { stage } = this
    const { cluster, owners, guests } = stage
    for (const party of [...owners, ...guests]) await this.mend(party)
    for (const guest of guests) await this.renew(guest)
    const owner = await this.able()
    for (const guest of guests) {
      await this.expectProgress(guest)
      const isSent = async () => (await guest.drafts()).every(state => state === 'refused')
      await stage.until(`GRANT8: ${guest.name} sends its drafts`, isSent)
    }
    for (const guest of guests) {
      await this.audit(owner, guest)
      if (this.termsOf.get(guest)!.as === 'reader') continue
      const found = (await owner.entries(guest.kept)).map(({ id }) => id)
      expect(found, `GRANT8: the drafts of ${guest.name}`).toEqual(guest.kept)
      this.count('drafts', found.length)
    }
    const listed = (await cluster.run(owner.db.cluster.guestLinks())).map(({ link }) => link)
    expect(listed.toSorted(), 'GRANT4: the valid links').toEqual([...this.links.values()].toSorted())
    for (const bot of owners.filter(({ rules }) => rules === 0)) expect(bot.doors.size, 'GRANT6').toBe(0)
    stage.expectSecretsKept()
    if (this.random.chance(0.4)) await this.move(owner)
  }

  /** GRANT10, and that each connected guest is told, whichever owner serves it. */
  private async move(owner: Owner): Promise<void> {
    const { cluster, guests } = this.stage
    for (const guest of guests) expect(await cluster.run(guest.read(60_000))).toBe('done')
    this.say(`${owner.name} moves the room`)
    await cluster.run(owner.db.cluster.move())
    await this.stage.until('all guests are told of the move', () => guests.every(guest => guest.wasToldOfMove))
    const pipes = guests.map(({ pipesOpened }) => pipesOpened)
    for (const guest of guests) if (this.random.chance(0.5)) await guest.open()
    await this.pass(1500)
    expect(
      guests.map(({ pipesOpened }) => pipesOpened),
      'GRANT10: pipes',
    ).toEqual(pipes)
    expect(
      guests.map(({ doors }) => doors.size),
      'GRANT10: sockets',
    ).toEqual(guests.map(() => 0))
    this.count('moves')
  }
}
