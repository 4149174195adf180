/**
 * Links that start over a pipe, as a Transport for the conformance suite. A pipe needs no
 * introductions: the pipes that arrive belong to the attempts that wait, in order.
 */
import { type Acceptance, Pipes } from '../../src/engine/mesh/paths/pipes.ts'
import { Trials } from '../../src/engine/mesh/trials.ts'
import type { Connection, ConnectionEvents, Platform, Rendezvous, Transport } from '../../src/platform.ts'
import { suitePeers } from './endpoint-suite.ts'

export interface PipedTransport extends Transport {
  /** The server has offered its pipes. */
  isReady(): boolean
}

/**
 * @param side Index in `suitePeers`.
 * @param moves The endpoints are trusted at once, so they move while a rule uses them.
 */
export function pipedTransport(
  side: 0 | 1,
  platform: Pick<Platform, 'clock' | 'random' | 'transport'>,
  rendezvous: Rendezvous,
  moves: boolean,
): PipedTransport {
  const [self, other] = [suitePeers[side], suitePeers[side === 0 ? 1 : 0]]
  const made: Connection[] = []
  const waiting: ((accept: Acceptance) => void)[] = []
  const pipes = new Pipes({ self, platform, open: to => session.relay?.open(to), onSilent() {}, onMoved() {} })
  const session = rendezvous.connect('suite', self, {
    onMessage() {},
    onState() {},
    onPipe: (from, pipe) => pipes.accept(from, { pipe, key: undefined }, accept => waiting.shift()?.(accept)),
  })
  const trusting = (events: ConnectionEvents): ConnectionEvents => ({
    ...events,
    onOpen(endpoint) {
      events.onOpen(endpoint)
      if (moves) endpoint.trust!()
    },
  })
  return {
    isReady: () => session.relay?.mediumTo(other) !== undefined,
    connect(remote, initiator, events) {
      let connection: Connection | undefined
      if (initiator) {
        const via = { pipe: session.relay!.open(remote)!, key: undefined }
        connection = pipes.dial(remote, via, undefined, new Trials(), trusting(events))
      } else {
        waiting.push(accept => {
          connection = accept(new Trials(), trusting(events))
        })
      }
      made.push({ introduce() {}, close: () => connection?.close() })
      return made.at(-1)!
    },
    adopt: (...given) => platform.transport.adopt(...given),
    assertAdoptable: connection => platform.transport.assertAdoptable(connection),
    close() {
      for (const connection of made) connection.close()
      pipes.close()
      session.close()
    },
  }
}

/** All rules but those about introductions and adoption. */
export const holdsForPipes = ({ id, title }: { id: string; title: string }): boolean =>
  id.startsWith('END') || /several links|closing the transport/.test(title)
