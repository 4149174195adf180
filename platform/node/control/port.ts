/**
 * The connection between a command and a running `serve`, as a port for `src/kv/rpc`. Path
 * `/control`, headers `authorization: Bearer <token>` and `levelHeader`. Both ends belong to one
 * user, so the arguments of calls are trusted as in a worker. Each binary WebSocket frame is one
 * message:
 *
 *   bytes the message as a value | varint count, that many: bytes
 *
 * Its byte strings follow the value, because together they may be larger than one. In their places
 * it has their numbers, each a varint in bytes. `node:v8` is of no use here: the two ends may run
 * in Node, Bun or Deno, whose formats differ.
 */
import type { IncomingMessage } from 'node:http'
import type { WebSocket } from 'ws'
import { ByteReader, ByteWriter } from '../../../src/base/byte-codec.ts'
import { errorCodes, messageOf } from '../../../src/base/errors.ts'
import { oldestLevel, outdatedText } from '../../../src/base/levels.ts'
import {
  decodeValue,
  encodeValue,
  HarmonyError,
  isHarmonyError,
  isRpcMessage,
  type RpcPort,
} from '../../../src/index.ts'

/** More than the largest batch and the largest page (a value of 16 MiB after 1 MiB of others). */
export const frameBytesMax = 24 * 1024 * 1024

/** Closes the connection after a frame that is no message. */
export const unknownFrameCode = 4400

/** The level of the sender's build (LEVEL9), in each request and in the answer to an upgrade. */
export const levelHeader = 'harmonydb-level'

/** Undefined if this build works beside the sender's. */
export function levelRefusalOf({ headers }: IncomingMessage, sender: 'command' | 'peer'): HarmonyError | undefined {
  if (Number(headers[levelHeader] ?? 0) >= oldestLevel) return undefined
  const message =
    sender === 'command'
      ? `${outdatedText('this command')}: use the command of the running peer's version`
      : `${outdatedText('the running peer')}: update it, and restart it`
  return new HarmonyError('VERSION_MISMATCH', message)
}

/** The status of an answer whose body is from `encodeRefusal`. */
export const refusedStatus = 409

/** What is no HarmonyError comes from the app's code, such as `setUp`. */
export function encodeRefusal(error: unknown): string {
  const { code, message, maybeCommitted } = isHarmonyError(error)
    ? error
    : new HarmonyError('REFUSED', messageOf(error))
  return JSON.stringify({ code, message, maybeCommitted })
}

/** Undefined if the text is no refusal. Never throws. */
export function decodeRefusal(text: string): HarmonyError | undefined {
  try {
    const { code, message, maybeCommitted } = JSON.parse(text) as Record<string, unknown>
    const known = errorCodes.find(one => one === code)
    if (known === undefined || typeof message !== 'string') return undefined
    return new HarmonyError(known, message, { maybeCommitted: maybeCommitted === true })
  } catch {
    return undefined
  }
}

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
  const strings: Uint8Array[] = []
  const value = withStrings(message, bytes => new ByteWriter(8).varint(strings.push(bytes) - 1).finish())
  const writer = new ByteWriter().bytes(encodeValue(value, 'a message')).varint(strings.length)
  for (const bytes of strings) writer.bytes(bytes)
  const frame = writer.finish()
  if (frame.length <= frameBytesMax) return frame
  throw new HarmonyError(
    'TOO_LARGE',
    'a call through a running peer, or its answer, is larger than 24 MiB; use fewer keys',
  )
}

/** Undefined if the frame is no message of this build. Never throws. */
export function decodeFrame(frame: Uint8Array): object | undefined {
  // Not a Buffer, whose `slice` makes no copy.
  const reader = new ByteReader(new Uint8Array(frame.buffer, frame.byteOffset, frame.length))
  const decoded = decodeValue(reader.bytes())
  const strings: Uint8Array[] = []
  // Copies, because the receiver may keep one for long, or take over its buffer.
  for (let left = reader.count(1); left > 0 && !reader.failed; left--) strings.push(reader.bytes().slice())
  if (!decoded.ok || !reader.done()) return undefined
  const message = withStrings(decoded.value, number => strings[new ByteReader(number).varint()])
  return isRpcMessage(message) ? message : undefined
}

/** A copy of arrays and plain objects, in which each byte string is replaced. */
function withStrings(item: unknown, replace: (bytes: Uint8Array) => unknown): unknown {
  if (item instanceof Uint8Array) return replace(item)
  if (Array.isArray(item)) return item.map(one => withStrings(one, replace))
  if (Object.prototype.toString.call(item) !== '[object Object]') return item
  return Object.fromEntries(Object.entries(item as object).map(([name, one]) => [name, withStrings(one, replace)]))
}
