/**
 * An application's own Signaling, which cannot be cloned: it stays on the page, and the worker
 * calls it over the port. Messages that cannot be delivered are lost, which a rendezvous allows.
 */
import type { Signaling } from '../../api/types.ts'
import { openBridge } from './bridge.ts'
import type { RpcPort } from './protocol.ts'

type Session = Awaited<ReturnType<Signaling['connect']>>

/** Sessions are numbered by the worker. */
interface PageCalls {
  connect(session: number, room: string, self: string): Promise<void>
  send(session: number, to: string, message: unknown): void
  close(session: number): void
}

interface WorkerCalls {
  heard(session: number, from: string, message: unknown): void
}

/** The application's code has failed, or its message cannot be cloned. The mesh sends again. */
const lost = (): void => {}

/**
 * The page's end. @param id Names this Signaling on the port.
 * @returns Ends it: a worker that has died closes no session.
 */
export function offerSignaling(port: RpcPort, id: number, own: Signaling): () => void {
  const sessions = new Map<number, Session>()
  let isOver = false
  const close = async (session: number): Promise<void> => {
    const opened = sessions.get(session)
    sessions.delete(session)
    opened?.close()
  }
  const worker = openBridge<PageCalls, WorkerCalls>(channelOn(port, id), {
    async connect(session, room, self) {
      const heard = (from: string, message: unknown): void =>
        void worker.remote.heard(session, from, message).catch(lost)
      sessions.set(session, await own.connect(room, self, heard))
      if (isOver) await close(session)
    },
    send: (session, to, message) => void sessions.get(session)?.send(to, message),
    close,
  })
  return () => {
    isOver = true
    worker.close()
    for (const session of sessions.keys()) close(session).catch(lost)
  }
}

/** The worker's end. */
export function signalingBehind(port: RpcPort, id: number): Signaling {
  const listeners = new Map<number, Parameters<Signaling['connect']>[2]>()
  let lastSession = 0
  const { remote: page } = openBridge<WorkerCalls, PageCalls>(channelOn(port, id), {
    heard: (session, from, message) => void listeners.get(session)?.(from, message),
  })
  return {
    async connect(room, self, listener) {
      const session = ++lastSession
      listeners.set(session, listener)
      await page.connect(session, room, self).catch(error => {
        listeners.delete(session)
        throw error
      })
      return {
        send: (to, message) => void page.send(session, to, message).catch(lost),
        close() {
          listeners.delete(session)
          page.close(session).catch(lost)
        },
      }
    },
  }
}

/**
 * Shares the port of the data calls, so that a last signal arrives before the answer to `close`.
 */
function channelOn(port: RpcPort, id: number): RpcPort {
  const listeners = new Set<Parameters<RpcPort['addEventListener']>[1]>()
  const onMessage = ({ data }: { readonly data?: unknown }): void => {
    const { signaling, message } = Object(data)
    if (signaling === id) for (const listener of listeners) listener({ data: message })
  }
  return {
    postMessage: message => port.postMessage({ signaling: id, message }, []),
    addEventListener: (_, listener) => void listeners.add(listener),
    removeEventListener: (_, listener) => void listeners.delete(listener),
    start: () => port.addEventListener('message', onMessage),
    close: () => port.removeEventListener('message', onMessage),
  }
}
