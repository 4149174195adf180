/** `db.presence` in the simulator. `presence.test.ts` is about the announcements of the mesh. */
import { pathToFileURL } from 'node:url'
import { afterAll, expect, test } from 'vitest'
import { simulate } from '../../../platform/simulation/cluster.ts'
import { bundle, expectToApply, type Mutation, removeBundles } from '../../support/mutated-bundle.ts'
import { isDeep, seedsOf } from '../../support/seeds.ts'
import { cases, statesAt, wavesAt } from './tab-presence-cases.ts'

for (const [title, run] of Object.entries(cases)) test(title, run)

test('all lists converge after crashes, freezes and cuts, and no message comes twice', async () => {
  for (const seed of seedsOf(2, 100)) {
    const cluster = simulate(`presence ${seed}`)
    const random = cluster.world.random('faults')
    const peers = await cluster.peers(4)
    const waves = peers.map(({ db }) => wavesAt(db))
    const isFrozen = (peer: { name: string }) =>
      cluster.world.processes.some(one => one.name === peer.name && one.frozen)
    const states = new Map<object, number>()
    for (let step = 1; step <= 40; step++) {
      const [peer, other] = [random.pick(peers), random.pick(peers)]
      const fault = random.below(12)
      if (fault === 0) peer.freeze()
      if (fault === 1 && peer !== other) cluster.cut(peer.name, other.name)
      if (fault === 2) cluster.changeAddress(peer.name)
      if (fault === 3) cluster.heal()
      if (fault === 4) {
        peer.crash()
        waves.push(wavesAt(await peer.open()))
        peer.enter().catch(() => {})
        states.delete(peer)
      } else if (fault > 4 && isFrozen(peer)) peer.thaw()
      else if (fault > 4) {
        const isLeaving = random.chance(0.2)
        peer.db.presence.set(isLeaving ? null : step)
        peer.db.presence.send('wave', step)
        if (isLeaving) states.delete(peer)
        else states.set(peer, step)
      }
      await cluster.advance(random.pick([5, 50, 500, 3_000]))
    }
    cluster.heal()
    for (const peer of peers) if (isFrozen(peer)) peer.thaw()
    // A join that has failed during a fault is not repeated by itself.
    await cluster.advance(60_000)
    for (const peer of peers) if (peer.db.cluster.status().room === undefined) await peer.join()
    await cluster.advance(10_000)
    for (const { db } of peers) expect(statesAt(db)).toEqual([...states.values()].sort())
    for (const heard of waves) expect(heard).toEqual([...new Set(heard)])
  }
})

const mutation = (file: string, from: string, to: string): Mutation => ({ file, edits: [[from, to]] })

/** By the beginning of the title of the case that has to fail. */
const mutations: readonly (readonly [string, Mutation])[] = [
  ['PRESENCE1 moves', mutation('src/engine/presence/limits.ts', 'sayEveryMs = 40', 'sayEveryMs = 1')],
  [
    'PRESENCE3',
    mutation(
      'src/engine/presence/hub.ts',
      'links !== undefined || neighbours.some(other => needsRelay(other, to))',
      'true',
    ),
  ],
  ['PRESENCE4', mutation('src/engine/presence/hub.ts', 'hops === 1 && needsRelay(to, from)', 'false')],
  [
    'PRESENCE4',
    mutation('src/engine/presence/roster.ts', 'messages.filter(message => this.isNew(message))', '[...messages]'),
  ],
  ['PRESENCE5', mutation('src/engine/presence/hub.ts', 'if (frame.isBroken) from.backlog.restart(this.ids())', '')],
  [
    'PRESENCE6 shared',
    mutation('src/engine/presence/hub.ts', '++session.quietTicks >= silentTicks', '++session.quietTicks < 0'),
  ],
  ['PRESENCE6 shared', mutation('src/engine/presence/roster.ts', 'nowMs + graceMs[why]', 'nowMs')],
  [
    'PRESENCE6 a peer',
    mutation('src/engine/presence/roster.ts', 'this.lose(id, why, nowMs)', "this.lose(id, 'lost', nowMs)"),
  ],
  ['PRESENCE6 a silent', mutation('src/engine/presence/limits.ts', 'silent: 400', 'silent: 0')],
  ['PRESENCE6 a silent', mutation('src/engine/cluster/network/links.ts', "cause === 'silent'", 'false')],
  ['PRESENCE8', mutation('src/kv/database/presence/tab.ts', 'this.isStateDue ||= this.serial > 0', '')],
  ['PRESENCE9 a removed', mutation('src/hosting/sync/server/presence-session.ts', 'isLost ? lost : left', 'lost')],
  [
    'PRESENCE9 a guest has',
    mutation('src/hosting/sync/server/session-requests.ts', 'floodBudget(presenceRequestsPerSecond)', 'floodBudget(0)'),
  ],
  [
    'PRESENCE9 a guest has',
    mutation('src/hosting/sync/protocol/presence-id.ts', 'string => hexEncode', 'string => key ?? hexEncode'),
  ],
  [
    'PRESENCE9 a guest takes',
    mutation('src/hosting/sync/rules/presence-rule.ts', "= this.access === 'member'", '= true'),
  ],
  [
    'PRESENCE11 nothing passes after',
    mutation('src/hosting/sync/server/presence-session.ts', ', this.guest.rights.reach(version)', ''),
  ],
  [
    'PRESENCE11 nothing passes a host',
    mutation('src/hosting/sync/server/read-barrier.ts', "'linearizable'", "'local'"),
  ],
  ['PRESENCE11 the last', mutation('src/hosting/sync/server/presence-session.ts', 'void last.then(run)', 'run()')],
  ['PRESENCE10', mutation('src/hosting/sync/rules/presence-rule.ts', ' || Object.keys(others).length > 0', '')],
]

afterAll(removeBundles)

test.each(mutations)('%s notices a mutation', async (beginning, one) => {
  expectToApply(one)
  if (!isDeep) return
  const script = await bundle('test/simulation/presence/tab-presence-cases.ts', one)
  const mutated: typeof cases = (await import(pathToFileURL(script).href)).cases
  const [, run] = Object.entries(mutated).find(([title]) => title.startsWith(beginning))!
  await expect(run()).rejects.toThrow('expected')
})
