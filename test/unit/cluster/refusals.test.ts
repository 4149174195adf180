/** What a user is told who cannot write. */
import { describe, expect, test } from 'vitest'
import type { PeerId } from '../../../src/base/ids.ts'
import type { Links } from '../../../src/engine/cluster/network/links.ts'
import { Troubles } from '../../../src/engine/cluster/network/troubles.ts'
import { noQuorumError } from '../../../src/engine/cluster/refusals.ts'

const voters = ['a', 'b', 'c', 'd', 'e'] as PeerId[]

test.each([
  [1, '1 of 5 voters cannot be reached (e). Try again when this peer has reached a leader'],
  [3, '3 of 5 voters cannot be reached (c, d, e). Writes need a majority of the voters online'],
])('the refusal without a quorum says what is missing: %i of 5 voters', (missing, message) => {
  const adverts = new Map(voters.slice(1, voters.length - missing).map(id => [id, {}]))
  const links = { open: true, adverts, about: () => undefined } as unknown as Links
  const configuration = { voters, outgoing: [], learners: [], learnersNext: [] }
  const error = noQuorumError({ id: voters[0]!, links, configuration, maybeCommitted: false })
  expect(error.message).toContain(message)
})

describe('a learner without its server', () => {
  const [self, server] = voters as [PeerId, PeerId]
  const told = (troubles: Troubles, link: 'silent' | 'none'): string => {
    const adverts = new Map(link === 'none' ? [] : [[server, {}]])
    const qualityOf = () => ({ isOverdue: true })
    const links = { open: true, adverts, troubles, qualityOf, about: () => ({ server: true }) } as unknown as Links
    const configuration = { voters: [server], outgoing: [], learners: [self], learnersNext: [] }
    return noQuorumError({ id: self, links, configuration, maybeCommitted: false }).message
  }

  test.each(['silent', 'none'] as const)('blames neither an election nor a stopped server: link %s', link => {
    const troubles = new Troubles()
    troubles.onUnlinked(server, 'silent')
    expect(told(troubles, link)).toContain('the server does not answer')
    expect(told(troubles, link)).not.toMatch(/elected|Start the server/)
  })

  test('asks to start a server that has said goodbye, until it was back', () => {
    const troubles = new Troubles()
    troubles.onUnlinked(server, 'left')
    expect(told(troubles, 'none')).toContain('Start the server again')
    troubles.onLinked(server)
    expect(told(troubles, 'none')).not.toContain('Start the server again')
  })

  test('says that the device is offline, whatever other tabs report, until the server is reached', () => {
    const troubles = new Troubles()
    troubles.onRendezvous('down', 'no network', { url: 'wss://a.test/signal', isDeviceOffline: true })
    troubles.onRendezvous('open', 'tabs of this browser')
    expect(told(troubles, 'none')).toMatch(/^this device is offline: .* once the network is back/)
    troubles.onRendezvous('open', 'connected', { url: 'wss://a.test/signal' })
    expect(told(troubles, 'none')).not.toContain('offline')
  })
})
