/**
 * An application's own Signaling, which cannot be cloned: it stays on the page, and the worker
 * calls it over the port. Messages that cannot be delivered are lost, which a rendezvous allows.
 */
import type { Signaling } from '../api/types.ts'
import type { RpcPort } from './protocol.ts'

type Session = Awaited<ReturnType<Signaling['connect']>>

/** To the page. Sessions are numbered by the worker. */
interface ToPage {
  readonly signaling: number
  readonly session: number
  readonly connect?: readonly [room: string, self: string]
  readonly send?: readonly [to: string, message: unknown]
  readonly close?: true
}

/** To the worker. */
interface ToWorker {
  readonly heardIn: number
  readonly heard?: readonly [from: string, message: unknown]
  readonly opened?: true
  readonly failed?: string
}

function post(port: RpcPort, message: ToPage | ToWorker): void {
  try {
    port.postMessage(message, [])
  } catch {
    // It cannot be cloned, so it is lost.
  }
}

/**
 * The page's end. @param id Names this Signaling on the port.
 * @returns Ends it: a worker that has died closes no session.
 */
export function offerSignaling(port: RpcPort, id: number, own: Signaling): () => void {
  const sessions = new Map<number, Session>()
  let isOver = false
  const connect = async (session: number, [room, self]: readonly [string, string]): Promise<void> => {
    try {
      const heard = (from: string, message: unknown): void => post(port, { heardIn: session, heard: [from, message] })
      const opened = await own.connect(room, self, heard)
      if (isOver) return opened.close()
      sessions.set(session, opened)
      post(port, { heardIn: session, opened: true })
    } catch (error) {
      post(port, { heardIn: session, failed: error instanceof Error ? error.message : String(error) })
    }
  }
  const onMessage = ({ data }: { readonly data?: unknown }): void => {
    const { signaling, session, connect: asked, send, close } = Object(data) as ToPage
    if (signaling !== id) return
    if (asked !== undefined) return void connect(session, asked)
    try {
      if (send !== undefined) sessions.get(session)?.send(...send)
      if (close !== undefined) sessions.get(session)?.close()
    } catch {
      // The application's code has failed. The mesh sends what matters again.
    }
    if (close !== undefined) sessions.delete(session)
  }
  port.addEventListener('message', onMessage)
  return () => {
    for (const session of sessions.keys()) onMessage({ data: { signaling: id, session, close: true } satisfies ToPage })
    port.removeEventListener('message', onMessage)
    isOver = true
  }
}

let lastSession = 0

/** The worker's end. */
export function signalingBehind(port: RpcPort, signaling: number): Signaling {
  return {
    connect: (room, self, on) =>
      new Promise((resolve, reject) => {
        const session = ++lastSession
        const ask = (what: Partial<ToPage>): void => post(port, { signaling, session, ...what })
        const listener = ({ data }: { readonly data?: unknown }): void => {
          const { heardIn, heard, opened, failed } = Object(data) as ToWorker
          if (heardIn !== session) return
          if (heard !== undefined) on(...heard)
          if (opened !== undefined) resolve({ send: (to, message) => ask({ send: [to, message] }), close })
          if (failed === undefined) return
          port.removeEventListener('message', listener)
          reject(new Error(failed))
        }
        const close = (): void => {
          port.removeEventListener('message', listener)
          ask({ close: true })
        }
        port.addEventListener('message', listener)
        ask({ connect: [room, self] })
      }),
  }
}
