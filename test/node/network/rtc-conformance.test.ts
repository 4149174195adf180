/** The rules TRANS1 to TRANS4 and END1 to END4 for links between Node processes. */
import { nodeRandom } from '../../../platform/node/host.ts'
import { createNodeTransport } from '../../../platform/node/rtc/transport.ts'
import { createNodeRendezvous } from '../../../platform/node/signaling/client.ts'
import { startSignalingServer } from '../../../platform/node/signaling/server.ts'
import type { Transport } from '../../../src/platform.ts'
import { type EndpointHarness, endpointRules } from '../../conformance/endpoint-suite.ts'
import { describeRules } from '../../conformance/in-vitest.ts'
import { holdsForPipes, pipedTransport } from '../../conformance/piped-endpoints.ts'
import { pollUntil } from '../../conformance/rule.ts'
import { until } from '../../support/waiting.ts'
import { application, clock } from '../network-kit.ts'

async function nodeLinks(): Promise<EndpointHarness> {
  // The suite's 3 s are too short for a link on a busy machine.
  const make = () => createNodeTransport({ clock, timeoutMs: 6_000 })
  const transports = [make(), make()] as const
  const made: { close(): void }[] = []
  return {
    transports,
    async adoptable() {
      const [a, b, open] = application()
      made.push(a, b)
      await until(open, "the application's own channel")
      return [a, b]
    },
    until: pollUntil,
    async dispose() {
      for (const thing of [...transports, ...made]) thing.close()
    },
  }
}

/** Opens each endpoint once it has moved to TCP. */
function onTcp(transport: Transport): Transport {
  return {
    ...transport,
    connect: (remote, initiator, events) =>
      transport.connect(remote, initiator, {
        ...events,
        onOpen(endpoint) {
          endpoint.trust!()
          until(() => endpoint.medium === 'tcp', 'the link has moved to TCP').then(
            () => events.onOpen(endpoint),
            error => events.onFailed(String(error)),
          )
        },
      }),
  }
}

async function tcpLinks(): Promise<EndpointHarness> {
  const { transports, until: poll, dispose } = await nodeLinks()
  return { transports: [onTcp(transports[0]), onTcp(transports[1])], until: poll, dispose }
}

const rulesOfLinks = endpointRules.filter(({ id }) => id.startsWith('END'))

describeRules('links between Node processes', endpointRules, nodeLinks)
describeRules('the same after the move to TCP', rulesOfLinks, tcpLinks)

async function pipedLinks(moves: boolean): Promise<EndpointHarness> {
  const direct = await nodeLinks()
  const server = await startSignalingServer({ port: 0 })
  const make = (side: 0 | 1) => {
    const platform = { clock, random: nodeRandom, transport: direct.transports[side] }
    return pipedTransport(side, platform, createNodeRendezvous({ url: server.url, ...platform }), moves)
  }
  const transports = [make(0), make(1)] as const
  await until(() => transports.every(one => one.isReady()), 'the server offers pipes')
  return {
    transports,
    until: pollUntil,
    async dispose() {
      for (const transport of transports) transport.close()
      await Promise.all([direct.dispose(), server.close()])
    },
  }
}

describeRules('links through a signalling server', endpointRules.filter(holdsForPipes), () => pipedLinks(false))
describeRules('the same while they move to WebRTC and TCP', endpointRules.filter(holdsForPipes), () => pipedLinks(true))
