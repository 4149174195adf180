/** A rendezvous through whose pipes a test sees and controls all messages, as their server does. */
import type { EndpointEvents, Lane, Pipe, Rendezvous } from '../../../src/platform.ts'

export interface PipeMessage {
  readonly lane: Lane
  readonly bytes: Uint8Array
}

/** Calls `pass` for what is to arrive. @param flow Is the same for one direction of one pipe. */
export type Tap = (message: PipeMessage, pass: (message: PipeMessage) => void, flow: object) => void

export function tapped(rendezvous: Rendezvous, tap: Tap): Rendezvous {
  const wrap = (pipe: Pipe): Pipe => ({
    medium: pipe.medium,
    messageBytesMax: pipe.messageBytesMax,
    listen: (events: EndpointEvents) =>
      pipe.listen({
        ...events,
        onMessage: (lane, bytes) => tap({ lane, bytes }, one => events.onMessage(one.lane, one.bytes), events),
      }),
    send: (lane, bytes) => tap({ lane, bytes }, one => pipe.send(one.lane, one.bytes), pipe),
    bufferedBytes: lane => pipe.bufferedBytes(lane),
    close: reason => pipe.close(reason),
  })
  return {
    ...rendezvous,
    connect(room, self, events) {
      const session = rendezvous.connect(room, self, {
        ...events,
        onPipe: (from, pipe) => events.onPipe?.(from, wrap(pipe)),
      })
      const { relay } = session
      const open: NonNullable<typeof relay>['open'] = to => {
        const pipe = relay?.open(to)
        return pipe && wrap(pipe)
      }
      return { ...session, relay: relay && { mediumTo: to => relay.mediumTo(to), open } }
    },
  }
}
