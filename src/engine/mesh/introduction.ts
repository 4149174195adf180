/**
 * Signals: the messages between peers without a link, through a rendezvous or a common neighbour.
 * They announce a peer or carry the transport's introductions. They are unauthenticated: every
 * client of the rendezvous can send one in any peer's name. So a signal can only cause a bounded
 * number of connection attempts.
 *
 *   { t: 'here', v: 1, i, re, un, nc, pp }
 *                                        the sender is in the room; `re`: this is an answer;
 *                                        `un`: it has lost its link to the receiver;
 *                                        `nc`: it is a newcomer, and not a member yet;
 *                                        `pp`: it takes pipes at this rendezvous
 *   { t: 'bye', v: 1, i }                the sender leaves
 *   { t: 'intro', v: 1, i, f, s, n, p }  introduction `n` (0, 1…) of session `s`, with payload `p`
 *
 *   i   16 random hex digits of the sender's running mesh: they change when a tab reloads
 *   f   the receiver's `i` as the sender knows it, or ''; a signal for a former one is dropped
 *   s   1, 2…, assigned by the initiator (the lower id); signals of older sessions are dropped
 *
 * Answers are not answered. Decoding never throws, and drops unknown signals. Rendezvous and frames
 * limit the size.
 */
import { decodeText, encodeText } from '../../base/text.ts'
import type { Introduction } from '../../platform.ts'
import { introductionBytesMax } from './frame.ts'

const version = 1
/** Enough for one description and dozens of candidates. */
export const introductionsPerSessionMax = 256

export type Signal = SignalHere | { readonly type: 'bye'; readonly instance: string } | SignalIntroduction

export interface SignalHere {
  readonly type: 'here'
  readonly instance: string
  readonly reply: boolean
  readonly unlinked?: true
  readonly newcomer?: true
  readonly pipes?: true
}

export interface SignalIntroduction {
  readonly type: 'intro'
  readonly instance: string
  readonly instanceFor: string | undefined
  readonly session: number
  readonly number: number
  readonly payload: Introduction
}

export function encodeSignal(signal: Signal): unknown {
  const { type: t, instance: i } = signal
  switch (signal.type) {
    case 'here':
      return {
        t,
        v: version,
        i,
        re: signal.reply,
        ...(signal.unlinked && { un: true }),
        ...(signal.newcomer && { nc: true }),
        ...(signal.pipes && { pp: true }),
      }
    case 'bye':
      return { t, v: version, i }
    case 'intro':
      return { t, v: version, i, f: signal.instanceFor ?? '', s: signal.session, n: signal.number, p: signal.payload }
  }
}

/**
 * Undefined for anything else, including signals of later versions. An application's signalling may
 * pass objects whose getters throw.
 */
export function decodeSignal(message: unknown): Signal | undefined {
  try {
    return decode(message)
  } catch {
    return undefined
  }
}

function decode(message: unknown): Signal | undefined {
  if (!isRecord(message)) return undefined
  const { t, v, i, re, un, nc, pp, f, s, n, p } = message
  if (v !== version || !isInstance(i)) return undefined
  if (t === 'here') {
    if (typeof re !== 'boolean') return undefined
    const here = { type: 'here', instance: i, reply: re } as const
    return {
      ...here,
      ...(un === true && { unlinked: true }),
      ...(nc === true && { newcomer: true }),
      ...(pp === true && { pipes: true }),
    }
  }
  if (t === 'bye') return { type: 'bye', instance: i }
  if (t !== 'intro' || !isRecord(p) || !(f === '' || isInstance(f))) return undefined
  if (!isCount(s, 0xffff_ffff) || s === 0 || !isCount(n, introductionsPerSessionMax - 1)) return undefined
  return { type: 'intro', instance: i, instanceFor: f === '' ? undefined : f, session: s, number: n, payload: p }
}

/** The form in which a neighbour relays a signal; undefined if it is too long. */
export function signalToBytes(signal: Signal): Uint8Array | undefined {
  try {
    const bytes = encodeText(JSON.stringify(encodeSignal(signal)))
    return bytes.length <= introductionBytesMax ? bytes : undefined
  } catch {
    return undefined
  }
}

export function signalFromBytes(bytes: Uint8Array): Signal | undefined {
  const text = decodeText(bytes)
  if (text === undefined) return undefined
  try {
    return decodeSignal(JSON.parse(text))
  } catch {
    return undefined
  }
}

const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

const isInstance = (value: unknown): value is string => typeof value === 'string' && /^[0-9a-f]{16}$/.test(value)

const isCount = (value: unknown, max: number): value is number =>
  typeof value === 'number' && Number.isInteger(value) && value >= 0 && value <= max
