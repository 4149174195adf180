/**
 * The rules of links in a browser realm: a worker, for which the page creates the hosts and the
 * application's connections, or the page itself.
 */

import { announcedHere } from '../../../../platform/browser/tabs/presence.ts'
import { createTabTransport } from '../../../../platform/browser/tabs/transport.ts'
import { createRtcTransport } from '../../../../platform/browser/worker/rtc-transport.ts'
import type { HostPort } from '../../../../platform/network/rtc-host-wire.ts'
import type { Rendezvous, RendezvousSession, Transport } from '../../../../src/platform.ts'
import { type EndpointHarness, endpointRules, suitePeers } from '../../../conformance/endpoint-suite.ts'
import { pollUntil, type RuleOutcome, runRules } from '../../../conformance/rule.ts'
import { clock } from './driver.ts'

/** What the page provides for one rule. */
export interface Hosts {
  readonly ports: readonly [HostPort, HostPort]
  /** Two connected RTCPeerConnections, lent by the two hosts. */
  adoptable(): Promise<readonly [unknown, unknown]>
  dispose(): void
}

const timeoutMs = 6_000

/** Connects both peers to a room, so that each is found in this browser and linked as a tab. */
async function announcePeers(): Promise<() => void> {
  const silent: Rendezvous = {
    connect: (_room, _self, { onState }) => {
      queueMicrotask(() => onState('open', ''))
      return { send() {}, close() {} }
    },
  }
  const sessions: RendezvousSession[] = []
  for (const id of suitePeers) {
    await new Promise<void>(opened => {
      sessions.push(announcedHere(silent).connect('rules', id, { onMessage() {}, onState: () => opened() }))
    })
  }
  return () => {
    for (const session of sessions) session.close()
  }
}

async function harness(makeHosts: () => Promise<Hosts>, inBrowser: boolean): Promise<EndpointHarness> {
  const hosts = await makeHosts()
  const transportOf = (port: HostPort): Transport => {
    const rtc = createRtcTransport(port, { clock, timeoutMs })
    return inBrowser ? createTabTransport(rtc, { clock, timeoutMs }) : rtc
  }
  const forget = inBrowser ? await announcePeers() : () => {}
  return {
    transports: [transportOf(hosts.ports[0]), transportOf(hosts.ports[1])],
    adoptable: () => hosts.adoptable(),
    until: pollUntil,
    dispose: async () => {
      forget()
      hosts.dispose()
    },
  }
}

/** @param inBrowser Links the peers through the browser in place of WebRTC. */
export const runLinkRules = (makeHosts: () => Promise<Hosts>, inBrowser: boolean): Promise<RuleOutcome[]> =>
  runRules(endpointRules, () => harness(makeHosts, inBrowser))
