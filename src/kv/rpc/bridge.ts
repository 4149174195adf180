/**
 * Calls in both directions between a page and its own worker, by comlink. They control WebRTC,
 * signalling, and the worker's start and end. Calls for data use `protocol.ts`.
 */
import { type Endpoint, expose, wrap } from 'comlink'
import type { RpcPort } from './protocol.ts'

/** Calls run in their order. They reject if an argument cannot be cloned or transferred. */
export type Remote<T> = {
  readonly [Name in keyof T]: T[Name] extends (...args: infer Args) => unknown
    ? (...args: Args) => Promise<void>
    : never
}

export interface Bridge<Theirs> {
  readonly remote: Remote<Theirs>
  /** Stops listening, and closes the port. Earlier calls still arrive, but never settle. */
  close(): void
}

type Listener = Parameters<RpcPort['addEventListener']>[1]

/** Offers `own` to the other end of the port. */
export function openBridge<Own, Theirs>(port: RpcPort, own: Own): Bridge<Theirs> {
  const listeners: Listener[] = []
  const ofProxy: Listener[] = []
  // comlink retains the endpoint of a proxy. It gets its own, so that `own` can be collected.
  const remote = wrap(endpointOf(port, ofProxy)) as unknown as Remote<Theirs>
  expose(own, endpointOf(port, listeners))
  port.start?.()
  return {
    remote,
    close() {
      for (const listener of [...listeners.splice(0), ...ofProxy.splice(0)])
        port.removeEventListener('message', listener)
      port.close?.()
    },
  }
}

/**
 * Given a MessagePort itself, comlink closes it when the proxy of either end is garbage collected.
 * That would also end the calls in the other direction.
 */
function endpointOf(port: RpcPort, listeners: Listener[]): Endpoint {
  const endpoint: RpcPort = {
    postMessage(message, transfer = []) {
      if (listeners.length > 0) port.postMessage(message, transfer)
    },
    addEventListener(type, listener) {
      listeners.push(listener)
      port.addEventListener(type, listener)
    },
    removeEventListener: (type, listener) => port.removeEventListener(type, listener),
  }
  return endpoint as unknown as Endpoint
}
