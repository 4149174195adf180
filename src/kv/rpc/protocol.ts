/**
 * The messages between a core (a running peer) and one of its clients: a page, another tab or a
 * command. They all travel over one port. See docs/internals/platforms.md#rpc.
 *
 * - Calls are batched: one message has many of them, or of their answers. Each answer is wrapped in
 *   an `Envelope`, because structured clone loses the class and fields of errors.
 * - State is pushed in plain messages on the same port. At most one push is unacknowledged, and
 *   later changes are merged into the next one. So a busy page finds one message, not thousands.
 * - Entries (`kv/ports/entries.ts`) and writes (`pack.ts`) are packed: one transferred buffer
 *   instead of hundreds of small cloned ones.
 */

import type { DatabaseEvent } from '../../api/types.ts'
import { type ErrorRecord, errorFromRecord, errorToRecord, isHarmonyError } from '../../base/errors.ts'
import type { Binding } from '../ports/holding.ts'
import { type MethodName, methods } from '../ports/methods.ts'
import type { CoreJoin, Epochs, StatusSnapshot } from '../ports/ports.ts'

/**
 * Both ends must come from one build. If a bundler or a cache has mixed two, opening fails instead
 * of a later call.
 */
export const protocolVersion = 16

/** The part of MessagePort, Worker and a worker's global scope that is used. */
export interface RpcPort {
  postMessage(message: unknown, transfer: Transferable[]): void
  addEventListener(type: string, listener: (event: { readonly data?: unknown }) => void): void
  removeEventListener(type: string, listener: (event: { readonly data?: unknown }) => void): void
  start?(): void
  close?(): void
}

/** Ports and buffers. DOM and Node.js have types for them that this layer cannot use. */
export type Transferable = object

export type Envelope<T> =
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly error: ErrorRecord }
  /** A bug on the other side: any error that is not a HarmonyError. */
  | { readonly ok: false; readonly fault: string }

export async function enveloped<T>(run: () => T | Promise<T>): Promise<Envelope<T>> {
  try {
    return { ok: true, value: await run() }
  } catch (error) {
    return failure(error)
  }
}

export function failure(error: unknown): Envelope<never> {
  if (isHarmonyError(error)) return { ok: false, error: errorToRecord(error) }
  const [text, stack] = [String(error), error instanceof Error ? (error.stack ?? '') : '']
  // Only V8 begins a stack with the error's name and message.
  return { ok: false, fault: stack.startsWith(text) ? stack : `${text}\n${stack}`.trimEnd() }
}

/** @throws The error of the other side. */
export function opened<T>(envelope: Envelope<T>): T {
  if (envelope.ok) return envelope.value
  if ('error' in envelope) throw errorFromRecord(envelope.error)
  throw new Error(`the database's worker failed: ${envelope.fault}`)
}

/** The id is 0 if no answer is expected. Without the name of a space, space 0 is meant. */
export type Call = readonly [id: number, space: Uint8Array | undefined, method: MethodName, args: readonly unknown[]]
export type Answer = readonly [id: number, answer: Envelope<unknown>]

/** An event whose HarmonyError is replaced by a record that can be cloned. */
export type PushedEvent =
  Exclude<DatabaseEvent, { type: 'error' }> | { readonly type: 'error'; readonly record: ErrorRecord }

/**
 * The room of a database that tabs share. The tab that runs the peer tells it to the others, so
 * that they can rejoin it when they take over (`shared-room.ts`).
 */
export type KnownRoom = JoinedRoom | BoundRoom

export interface JoinedRoom {
  readonly join: CoreJoin
  /** How often the database had left a room before this join. */
  readonly leaves: number
}

/** No join has succeeded. */
export interface BoundRoom {
  readonly binding: Binding
  /** How often the database has left a room. A later leave ends the binding. */
  readonly since: number
}

export interface Push {
  readonly harmonydb: 'push'
  readonly mirror: StatusSnapshot
  readonly events: readonly PushedEvent[]
  readonly room: KnownRoom | undefined
  /** Only if they have changed, because there may be a thousand. */
  readonly epochs?: Epochs | undefined
}

/**
 * The worker's first message, sent before opening, which may take time. It proves to the page that
 * the worker runs.
 */
export const opening = { harmonydb: 'opening' } as const

export const acknowledgement = { harmonydb: 'acknowledged' } as const

/** Any running service answers `ping` with `pong`. */
export const ping = { harmonydb: 'ping' } as const
export const pong = { harmonydb: 'pong' } as const

/** The service's last message to a client that it ends. Not every port reports its own end. */
export const ended = { harmonydb: 'ended' } as const

export const kindOf = (data: unknown): unknown => (data as { readonly harmonydb?: unknown } | undefined)?.harmonydb

export const isPush = (data: unknown): data is Push => kindOf(data) === 'push'

export interface OpenedPeer {
  readonly mirror: StatusSnapshot
  readonly about: unknown
  readonly room: KnownRoom | undefined
  readonly epochs: Epochs
  /** The `buildLevel` of the service. Undefined from 0.11. */
  readonly level?: number
}

/**
 * The page's first message, and its answer. Their form never changes, so that two releases
 * recognise each other.
 */
export const openingCall = (id: number, request: unknown, room?: KnownRoom): object => ({
  id,
  type: 'APPLY',
  path: ['open'],
  argumentList: [protocolVersion, request].map(value => ({ type: 'RAW', value })),
  room,
})

export interface OpeningCall {
  readonly id: unknown
  readonly argumentList: readonly [{ readonly value: unknown }, { readonly value: unknown }]
  /** What a shared tab has learned from the last holder. */
  readonly room?: KnownRoom | undefined
}

export const isOpeningCall = (data: unknown): data is OpeningCall =>
  (data as { readonly type?: unknown } | undefined)?.type === 'APPLY'

export const openingAnswer = ({ id }: Pick<OpeningCall, 'id'>, value: Envelope<OpenedPeer>): object => ({
  id,
  type: 'RAW',
  value,
})

/** The calls in a message of the page. */
export const callsIn = (data: unknown): readonly Call[] | undefined =>
  (data as { readonly calls?: readonly Call[] } | undefined)?.calls

interface Answering {
  readonly answers?: readonly Answer[]
  /** Of `openingAnswer`. */
  readonly type?: string
  readonly id: number
  readonly value: Envelope<unknown>
}

/** The answers in a message of the worker. */
export function answersIn(data: unknown): readonly Answer[] | undefined {
  const { answers, type, id, value } = Object(data) as Answering
  return type === 'RAW' ? [[id, value]] : answers
}

type Fields = Readonly<Record<string, unknown>>

/**
 * Checks a message from another process, which may run another build: whether both ends can handle
 * it. The arguments of calls are left to the core.
 */
export function isRpcMessage(message: unknown): message is object {
  if (!isObject(message)) return false
  const { harmonydb, type, calls, answers, argumentList, value, mirror, events } = message
  if (calls !== undefined) return isListOf(calls, isCall)
  if (type === 'APPLY') return isListOf(argumentList, isObject) && argumentList.length === 2
  if (type === 'RAW') return isObject(value)
  if (answers !== undefined) return isListOf(answers, answer => Array.isArray(answer) && isObject(answer[1]))
  if (harmonydb === 'push') return isObject(mirror) && isListOf(events, isObject)
  return [opening, acknowledgement, ping, pong, ended].some(one => one.harmonydb === harmonydb)
}

function isCall(call: unknown): boolean {
  if (!Array.isArray(call)) return false
  const [id, space, method, args] = call as unknown[]
  const isMethod = typeof method === 'string' && Object.hasOwn(methods, method)
  return (
    typeof id === 'number' && (space === undefined || space instanceof Uint8Array) && isMethod && Array.isArray(args)
  )
}

const isObject = (value: unknown): value is Fields => typeof value === 'object' && value !== null

/** Unlike `every`, it also looks at holes. */
const isListOf = (value: unknown, is: (item: unknown) => boolean): value is readonly unknown[] =>
  Array.isArray(value) && value.findIndex(item => !is(item)) < 0
