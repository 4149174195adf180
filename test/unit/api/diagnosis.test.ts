/** What a diagnosis concludes from the attempts to reach other peers. */

import { expect, test } from 'vitest'
import { simulate } from '../../../platform/simulation/cluster.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { peerId } from '../../../src/base/ids.ts'
import type { CandidateKind, LinkInfo, Trial } from '../../../src/engine/mesh/types.ts'
import { checkCandidates } from '../../../src/kv/peer/diagnosis/candidates.ts'
import { checkPeers, type PeersSeen } from '../../../src/kv/peer/diagnosis/peers.ts'
import type { Transport } from '../../../src/platform.ts'
import { loneTransport } from '../../support/lone-core.ts'

const id = peerId('b'.repeat(32))
const failed = (ownCandidates: CandidateKind[], otherCandidates: CandidateKind[]): Trial => ({
  attempts: 1,
  state: 'failed',
  failure: 'timed out',
  ownCandidates,
  otherCandidates,
})
const relayed: LinkInfo = { id, state: 'linked', kind: 'tab', medium: 'relay', rttMs: 50, bufferedBytes: 0 }
const faultsOf = (seen: Partial<PeersSeen>): string[] =>
  checkPeers({ reach: [], links: [], refusals: new Map(), isWorking: false, ...seen })
    .filter(({ result }) => result !== 'ok')
    .map(({ result, step, message, advice }) => `${result} ${step}: ${message}. ${advice}`)

test.each([
  [failed(['host', 'srflx'], ['host', 'srflx']), [/^warning udp: .*TURN/]],
  [
    failed(['host'], ['host', 'srflx']),
    [/^warning udp/, /^warning candidates: this peer offered no address from STUN/],
  ],
  [failed(['host'], []), [/^warning candidates: the other peer offered no address/]],
])('a link that stays on the relay is a warning that names the cause: %#', (direct, expected) => {
  const faults = faultsOf({ reach: [{ id, isLinked: true, pipe: undefined, direct }], links: [relayed] })
  expect(faults).toEqual(expected.map(pattern => expect.stringMatching(pattern)))
})

test('a peer without a link fails with the reason of each way', () => {
  const pipe = { ...failed([], []), failure: 'limit pipesPerConnectionMax' }
  expect(faultsOf({ reach: [{ id, isLinked: false, pipe, direct: failed(['srflx'], ['relay']) }] })).toEqual([
    expect.stringMatching(/^failed link: .*pipesPerConnectionMax/),
    expect.stringMatching(/^failed udp: .*timed out/),
  ])
})

test.each([
  ['UNAUTHORIZED', 'secret'],
  ['VERSION_MISMATCH', 'version'],
] as const)('%s fails the step %s, unless the room works without that peer', (code, step) => {
  const refusals = new Map([[id, new HarmonyError(code, 'refused')]])
  expect(faultsOf({ refusals })).toEqual([expect.stringMatching(`^failed ${step}: refused`)])
  expect(faultsOf({ refusals, isWorking: true })).toEqual([expect.stringMatching(`^warning ${step}: refused`)])
})

test('an empty room is a failure only for a peer that needs others', () => {
  expect(faultsOf({})).toEqual([expect.stringMatching(/^failed members: no other peer/)])
  expect(faultsOf({ isWorking: true })).toEqual([expect.stringMatching(/^warning members: no other peer/)])
})

test.each([
  ['stun', 'all', '192.168.1.2 9 typ host', ['warning udp', 'ok candidates']],
  ['stun', 'all', '203.0.113.2 9 typ host', ['ok candidates']],
  ['turn', 'all', '192.168.1.2 9 typ host', ['warning candidates']],
  ['turn', 'relay', '192.168.1.2 9 typ host', ['failed candidates']],
  ['turn', 'relay', '203.0.113.2 9 typ relay', ['ok candidates']],
] as const)(
  'with %s and the policy %s, the only candidate %s gives %j',
  async (scheme, iceTransportPolicy, address, expected) => {
    const cluster = simulate('candidates')
    const { platform } = cluster.world.process('peer')
    const connect: Transport['connect'] = (_peer, _isCaller, events) => {
      platform.clock.soon(() => events.onIntroduction({ candidate: `candidate:1 1 udp 1 ${address}` }))
      return { introduce() {}, close() {} }
    }
    const rtc = { iceServers: [{ urls: `${scheme}:ice.example` }], iceTransportPolicy }
    const checks = await cluster.run(checkCandidates({ ...platform, transport: { ...loneTransport, connect } }, rtc))
    expect(checks.map(({ result, step }) => `${result} ${step}`)).toEqual(expected)
  },
)
