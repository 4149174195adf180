/**
 * `db.presence`: which tabs are online, each with a small state, and short messages between them.
 * Nothing of it is stored. This file validates each call at once. The part that talks to the peer
 * (`tab.ts`) is loaded with the first call, so a page without presence loads and sends nothing.
 */

import type { Live } from '../../../api/live-types.ts'
import type { Presence, PresenceEntry } from '../../../api/presence-types.ts'
import { bindContext } from '../../../base/async-context.ts'
import { Budget } from '../../../base/budget.ts'
import { equalBytes } from '../../../base/bytes.ts'
import { HarmonyError } from '../../../base/errors.ts'
import { hexEncode } from '../../../base/hex.ts'
import { encodeText } from '../../../base/text.ts'
import {
  messagesBurst,
  messagesPerSecond,
  nameLengthMax,
  presenceBytesMax,
  requestBytes,
} from '../../../engine/presence/limits.ts'
import type { Random } from '../../../platform.ts'
import { hasBlob } from '../../encoding/blobs.ts'
import { encodeValue } from '../../encoding/value-encode.ts'
import { invalid, shown } from '../../options/options.ts'
import type { Backend } from '../../ports/ports.ts'
import { Handle } from '../handle.ts'
import { partOf } from '../layers/load-part.ts'
import { LiveFunctions } from '../live/live-functions.ts'
import { LiveResult, tellListeners } from '../live/live-result.ts'
import type { MessageListener, PresenceTab, TabOwner } from './tab.ts'

export const loadPresence = partOf(() => import('./tab.ts'), 'PresenceTab')

let unnamed = 0

export class PresenceFacade extends Handle implements Presence {
  private readonly own: TabOwner
  private readonly ended: () => HarmonyError | undefined
  private readonly budget: Budget
  private loading: Promise<void> | undefined
  private tab: PresenceTab | undefined

  /** @param ended Why the database takes no calls any more. */
  constructor(core: Backend, random: Random | undefined, ended: () => HarmonyError | undefined) {
    super()
    this.ended = ended
    this.budget = new Budget(messagesBurst, messagesPerSecond, core.clock.now())
    this.own = {
      core,
      id: core.asGuest?.().id ?? newId(core, random),
      result: new LiveResult(
        'presence',
        { functions: new LiveFunctions(() => undefined) },
        { use: () => this.start(), untilCurrent: () => undefined },
      ),
      listeners: new Set(),
      state: new Uint8Array(0),
      unsent: [],
    }
  }

  get id(): string {
    return this.own.id
  }

  set(state: unknown): void {
    this.assertUsable()
    const bytes = encoded(state ?? undefined, 'state')
    if (equalBytes(bytes, this.own.state)) return
    this.assertFits('', bytes)
    this.own.state = bytes
    this.start()
    this.tab?.onState()
  }

  live<S>(): Live<readonly PresenceEntry<S>[]> {
    return this.own.result as Live<readonly PresenceEntry<S>[]>
  }

  send(name: string, given?: unknown): void {
    this.assertUsable()
    const { core, unsent } = this.own
    const message = { name: checkedName(name), data: encoded(given, 'data'), atMs: core.clock.now() }
    this.assertFits(name, message.data)
    if (this.tab?.refusal !== undefined) throw this.tab.refusal
    if (!this.budget.take(message.atMs)) {
      const limit = `a tab sends ${messagesPerSecond} messages a second, ${messagesBurst} in a burst`
      throw new HarmonyError('TIMEOUT', `too much at once: ${limit}; for what changes often, use presence.set`)
    }
    if (unsent.push(message) > messagesBurst) unsent.shift()
    this.start()
    this.tab?.onMessage()
  }

  on<D, S>(name: string, listener: (data: D, from: PresenceEntry<S | undefined>) => void): () => void {
    this.assertUsable()
    if (typeof listener !== 'function') throw invalid(`presence.on takes a function, not ${shown(listener)}`)
    const one = { name: checkedName(name), listener: bindContext(listener) } as MessageListener
    this.own.listeners.add(one)
    this.start()
    return () => void this.own.listeners.delete(one)
  }

  /** Call it before the core closes. Undefined: there is nothing to wait for. */
  close(): Promise<void> | undefined {
    if (this.tab === undefined) return this.loading?.then(() => this.tab?.close())
    this.tab.close()
    return undefined
  }

  /** Fails the live list of tabs with this error. */
  deny(error: unknown): void {
    const { result, core } = this.own
    if (result.fail(error)) tellListeners([result], core.clock)
  }

  private assertUsable(): void {
    const error = this.ended() ?? this.own.core.asGuest?.().refusal
    if (error !== undefined) throw error
  }

  private assertFits(name: string, value: Uint8Array): void {
    const bytesMax = this.own.core.asGuest?.().messageBytes
    if (bytesMax === undefined) return
    const bytes = requestBytes + encodeText(name).length + value.length
    if (bytes <= bytesMax) return
    const message = `a request of a guest has at most ${bytesMax} bytes (limit messageBytes), not ${bytes}; send less`
    throw new HarmonyError('TOO_LARGE', message)
  }

  private start(): void {
    if (this.loading !== undefined) return
    const ended = this.ended()
    if (ended !== undefined) return void this.own.result.fail(ended)
    this.loading = loadPresence().then(
      ({ PresenceTab }) => {
        this.tab = new PresenceTab(this.own)
      },
      error => {
        this.deny(error)
        // The next call tries again.
        this.loading = undefined
      },
    )
  }
}

function newId(core: Backend, random: Random | undefined): string {
  const bytes = new Uint8Array(16)
  random?.fill(bytes)
  if (random !== undefined) return hexEncode(bytes)
  // Tools have no source of randomness. The id of their peer is random.
  const time = Math.floor(core.clock.wall()) * 1000 + (unnamed++ % 1000)
  return core.statusSnapshot().cluster.self.slice(0, 16) + time.toString(16).padStart(16, '0')
}

function checkedName(name: string): string {
  if (typeof name === 'string' && name.length > 0 && name.length <= nameLengthMax && !/\p{Cs}/u.test(name)) return name
  throw invalid(`the name of a message must be a text of 1 to ${nameLengthMax} characters, not ${shown(name)}`)
}

function encoded(value: unknown, name: string): Uint8Array {
  const bytes = value === undefined ? new Uint8Array(0) : encodeValue(value, name)
  // The encoder refuses only the Blobs that it has not read before.
  if (hasBlob(bytes))
    throw new HarmonyError('INVALID_VALUE', `the ${name} of presence cannot have a Blob; store it under a key`)
  if (bytes.length <= presenceBytesMax) return bytes
  const message = `the ${name} of presence takes at most ${presenceBytesMax} bytes, not ${bytes.length}; store large values under a key`
  throw new HarmonyError('TOO_LARGE', message)
}
