/**
 * The connection between a command and a running `serve`, as a port for `src/rpc`. Path `/control`,
 * header `authorization: Bearer <token>`. Each binary WebSocket frame is one message, serialized by
 * `node:v8`. Both ends belong to one user, so the arguments of calls are trusted as in a worker.
 */
import { deserialize, serialize } from 'node:v8'
import type { WebSocket } from 'ws'
import { HarmonyError, isRpcMessage, type RpcPort } from '../../../src/index.ts'

/** More than the largest batch and the largest page (a value of 16 MiB after 1 MiB of others). */
export const frameBytesMax = 24 * 1024 * 1024

/** Closes the connection after a frame that is no message. Earlier builds use the same code. */
export const unknownFrameCode = 4400

type Listener = Parameters<RpcPort['addEventListener']>[1]

/** @param onUnknownFrame Has to end the connection. Later frames are dropped. */
export function portOf(socket: WebSocket, onUnknownFrame: () => void): RpcPort {
  const listeners = new Map<string, Set<Listener>>()
  const emit = (type: string, data?: unknown): void => {
    for (const listener of [...(listeners.get(type) ?? [])]) listener({ data })
  }
  socket.on('message', (frame, isBinary) => {
    if (socket.readyState !== socket.OPEN) return
    const message = isBinary && Buffer.isBuffer(frame) ? decodeFrame(frame) : undefined
    if (message === undefined) onUnknownFrame()
    else emit('message', message)
  })
  socket.on('close', () => emit('close'))
  return {
    postMessage: message => socket.send(encodeFrame(message)),
    addEventListener: (type, listener) => void listeners.set(type, (listeners.get(type) ?? new Set()).add(listener)),
    removeEventListener: (type, listener) => void listeners.get(type)?.delete(listener),
    close: () => socket.terminate(),
  }
}

/** @throws HarmonyError TOO_LARGE */
export function encodeFrame(message: unknown): Uint8Array {
  const frame = serialize(message)
  if (frame.length <= frameBytesMax) return frame
  throw new HarmonyError(
    'TOO_LARGE',
    'a call through a running peer, or its answer, is larger than 24 MiB; use fewer keys',
  )
}

/** Undefined if the frame is no message of this build. Never throws. */
export function decodeFrame(frame: Uint8Array): object | undefined {
  try {
    const message: unknown = deserialize(frame)
    return isRpcMessage(message) ? message : undefined
  } catch {
    return undefined
  }
}
