/**
 * A member with two tabs, whose device is killed, whose connections break, and who is removed and
 * invited again while the rule is slow. Hosts die, and cut their logs.
 *
 * Each state that a tab reads has to be that of the room at its version, with the same versions of
 * the rows. A watch misses no commit without a `resync`. No page and no commit is sent of a version
 * in which the user was no member (USER3).
 */
import { coreOf, simulate } from '../../../platform/simulation/cluster.ts'
import type { Database, Op } from '../../../src/api/types.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { parseVersion } from '../../../src/engine/raft-group/versioned.ts'
import type { Device } from '../../../src/hosting/sync/client/guest-core.ts'
import { decodeHostMessage } from '../../../src/hosting/sync/protocol/answers.ts'
import { bodyBytesMax, decodeCommits } from '../../../src/hosting/sync/protocol/compact-commits.ts'
import { fromPayload } from '../../../src/hosting/sync/protocol/payload.ts'
import { Replica } from '../../../src/hosting/sync/replica/replica.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { strict } from '../../support/open-rules.ts'
import { sleepIn } from '../../support/virtual-time.ts'
import { GuestWorld } from '../guests/guest-world.ts'

const steps = 60
const keys = 12
/** A state then takes several pages. */
const ballastBytes = 70_000

type Rows = ReadonlyMap<string, string>

const rowText = (version: string, value: unknown): string =>
  `${version} ${value instanceof Uint8Array ? value.length : value}`
const textOf = (rows: Rows): string => JSON.stringify([...rows].sort())
const numberOf = (version: string): number => parseVersion(version) ?? 0

async function stateOf(db: Database): Promise<{ version: number; rows: Rows }> {
  const state = await db.snapshot({ consistency: 'local' })
  const entries = await state
    .scan()
    .toArray()
    .finally(() => state.close())
  const rows = new Map(entries.map(({ key, version, value }) => [`${key}`, rowText(version, value)]))
  return { version: numberOf(state.version), rows }
}

export async function runMembers(seed: number) {
  const random = seededRandom(`members ${seed}`)
  const cluster = simulate(`members ${seed}`)
  const peers = await cluster.peers(3, { checkpointBytes: 200_000 })
  const [steady, ...mortal] = peers as [(typeof peers)[0], ...typeof peers]
  const world = new GuestWorld(cluster, `${seed}`)
  const pause = (ms: number) => sleepIn(cluster, ms)
  const rules: Rules = {
    ...strict,
    version: 1,
    members: { write: 'allow' },
    async access(_, read) {
      const isMember = await read.get('invited')
      if (random.below(3) === 0) await pause(random.below(400))
      return isMember ? 'member' : false
    },
  }

  const states: { version: number; rows: Rows }[] = [{ version: 0, rows: new Map() }]
  const at = (version: number): Rows => states.findLast(state => state.version <= version)!.rows
  const violations: string[] = []
  void (async () => {
    for await (const { version, events, resync } of steady.db.watch({})) {
      if (resync) violations.push('the run has lost track of the room')
      const rows = new Map(states.at(-1)!.rows)
      for (const event of events) {
        if (event.type === 'put') rows.set(`${event.key}`, rowText(version, event.value))
        else rows.delete(`${event.key}`)
      }
      states.push({ version: numberOf(version), rows })
    }
  })().catch(() => {})

  const sent: number[] = []
  let pages = 0
  world.onBytes = (_, bytes) => {
    const message = decodeHostMessage(bytes)
    const answer = message?.type === 'answer' ? message.answer : undefined
    if (answer?.type !== 'compact') return
    if (answer.dataBytes > 0) {
      pages++
      sent.push(answer.version)
    } else {
      // The ballast compresses well, so no answer is an offer.
      const commits = decodeCommits(fromPayload(answer.bytes, bodyBytesMax)!, answer.version)!
      sent.push(...commits.map(({ version }) => version))
    }
  }

  const seen: { version: number; rows: Rows }[] = []
  /** Two commits that followed each other in a watch. */
  const watched: [number, number][] = []
  const phone = cluster.peer('phone', { cacheBytes: 1024 * 1024 })
  let hasReplica = false
  let life = { tabs: [] as Database[], isOver: false }
  async function boot(): Promise<void> {
    const own = { tabs: [] as Database[], isOver: false }
    life = own
    await phone.start()
    const local: Core = coreOf(phone)
    const device: Device = {
      hasReplica: async () => hasReplica,
      async noteReplica() {
        hasReplica = true
      },
      open: host => Replica.open(ofTab(local), host),
    }
    const tab = async (): Promise<void> => {
      const db = await world.member(device, local.clock, () => own.isOver).catch(() => undefined)
      if (db === undefined) return void local.clock.after(300, tab)
      own.tabs.push(db)
      let last: number | undefined
      for await (const { version, resync } of db.watch({})) {
        if (last !== undefined && !resync) watched.push([last, numberOf(version)])
        last = numberOf(version)
      }
    }
    for (let i = 0; i < 2; i++) tab().catch(error => own.isOver || violations.push(`a watch has failed: ${error}`))
  }
  const look = (): void => {
    for (const db of life.tabs)
      stateOf(db).then(
        state => seen.push(state),
        () => {},
      )
  }

  let count = 0
  const change = (): Op[] =>
    Array.from({ length: 1 + random.below(3) }, () => {
      const key = ['k', random.below(keys)]
      const kind = random.below(6)
      return kind === 0 ? { type: 'delete', key } : { type: 'put', key, value: kind < 4 ? ++count : ballast() }
    })
  const ballast = (): Uint8Array => new Uint8Array(ballastBytes + ++count)
  const ignore = (): void => {}

  await cluster.run(async () => {
    for (const peer of peers) await world.serve(peer, rules)
    await steady.db.batch(Array.from({ length: keys }, (_, i) => ({ type: 'put', key: ['k', i], value: ballast() })))
    await steady.db.put('invited', true)
    await boot()
    let isInvited = true
    for (let step = 0; step < steps; step++) {
      for (let i = random.below(4); i > 0; i--) steady.db.batch(change()).catch(ignore)
      const own = random.pick([undefined, ...life.tabs])
      const value = ++count
      own
        ?.put('own', value)
        .then(async ({ version }) => {
          const state = await stateOf(own)
          const isDue = own.cluster.status().health === 'ok' && at(Number.MAX_SAFE_INTEGER).has('invited')
          if (isDue && state.version < numberOf(version)) violations.push(`a tab does not see its write ${version}`)
        })
        .catch(ignore)
      const fault = random.below(20)
      if (fault < 2 || (!isInvited && fault < 10)) {
        isInvited = !isInvited
        ;(isInvited ? steady.db.put('invited', true) : steady.db.delete('invited')).catch(ignore)
      } else if (fault < 4) world.cut()
      else if (fault < 6) {
        life.isOver = true
        phone.crash()
        await boot()
      } else if (fault === 6) {
        const peer = random.pick(mortal)
        world.leave(peer)
        peer.crash()
        await peer.start()
        await peer.enter()
        await world.serve(peer, rules)
      }
      for (let i = 0; i < 3; i++) {
        await pause(random.below(random.below(4) === 0 ? 300 : 30))
        look()
      }
    }
    await pause(15_000)
    const { version } = await steady.db.put('invited', true)
    await pause(20_000)
    if (life.tabs.length < 2) violations.push('a tab has not opened')
    for (const db of life.tabs) {
      const state = await stateOf(db)
      seen.push(state)
      if (state.version < numberOf(version)) violations.push(`a copy stays at version ${state.version}`)
    }
  }, 600_000)

  for (const { version, rows } of seen)
    if (textOf(rows) !== textOf(at(version))) violations.push(`the copy at ${version} is ${textOf(rows)}`)
  for (const version of sent) if (!at(version).has('invited')) violations.push(`USER3: version ${version} was sent`)
  for (const [first, next] of watched)
    if (next <= first || states.some(({ version }) => first < version && version < next))
      violations.push(`a watch has gone from ${first} to ${next}`)
  violations.push(...world.reports.map(error => `reported: ${error}`))
  life.isOver = true
  for (const peer of [...peers, phone]) peer.crash()
  return { violations, seen: seen.length, watched: watched.length, pages }
}

/** The store stays open for the other tab. */
export const ofTab = (core: Core): Core =>
  new Proxy(core, {
    get(_, name: keyof Core) {
      const member = name === 'close' ? async () => {} : core[name]
      return typeof member === 'function' ? member.bind(core) : member
    },
  })
