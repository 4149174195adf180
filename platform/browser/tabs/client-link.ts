/**
 * The link between a client tab and the realm of its holder's peer: a BroadcastChannel of their
 * own, which carries the messages of `src/kv/rpc`.
 *
 *   client   holds its lock, opens the channel, and posts the notice `knock`
 *   holder   checks the proof, opens the channel, serves it, and posts the notice `answer`
 *
 * Each end holds a Web Lock, which the other end requests. The browser grants it when that end has
 * released it or has died, and the link ends then.
 *
 * SHARE5  A tab without the holder's `encryptionKey` gets a refusal and nothing else. The proof and
 *       the channel's name are derived from the key, separately. A browser lists no channels, so a
 *       script that repeats a proof that it has heard can neither listen nor call.
 */

import type { EncryptionKey } from '../../../src/api/types.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { hexEncode } from '../../../src/base/hex.ts'
import type { RpcPort } from '../../../src/kv/rpc/protocol.ts'
import { deletedError, prefixOf } from './names.ts'
import { type Notice, openNotices, type Refusal } from './notices.ts'
import { holdLock, randomName } from './presence.ts'

/** What both ends know of the database. */
export interface Shared {
  readonly name: string
  readonly key: EncryptionKey | undefined
  /**
   * Names the database from its creation to its deletion. A tab learns it from its first holder.
   */
  readonly generation: string | undefined
}

export interface Served extends Shared {
  /** Only local tabs may link to it (LOCAL4). */
  readonly isStore: boolean
}

/** The lock which says that a holder serves clients. */
const servingLock = (name: string, holder: string): string => `${prefixOf(name)}serving/${holder}`
const clientLock = (name: string, client: string): string => `${prefixOf(name)}client/${client}`

/**
 * The holder's end: admits tabs, until the returned function is called.
 * @param serve Called with the port of each admitted tab.
 */
export function admitTabs(shared: Served, serve: (port: RpcPort) => void): () => void {
  const holder = randomName()
  const lock = holdLock(servingLock(shared.name, holder))
  /** A knock that is repeated must not have each call executed twice. */
  const admitted = new Set<string>()
  const stopped = new AbortController()
  const type = shared.isStore ? 'servingLocal' : 'serving'
  const announce = (): void => void lock.held.then(() => notices.post({ type, holder }))
  const notices = openNotices(shared.name, notice => {
    if (notice.type === 'seeking') announce()
    if (notice.type === 'knock' && notice.holder === holder) void admit(notice)
  })

  async function admit(knock: Notice & { readonly type: 'knock' }): Promise<void> {
    const { client } = knock
    const { proof, channel } = await secretsOf(shared.key, holder, client)
    if (stopped.signal.aborted || admitted.has(client)) return
    const refusal = refusalOf(knock, proof, shared.generation)
    if (refusal === undefined) {
      admitted.add(client)
      const port = openPort(channel, clientLock(shared.name, client), navigator.locks, stopped.signal)
      port.addEventListener('close', () => admitted.delete(client))
      serve(port)
    }
    notices.post({ type: 'answer', client, refusal })
  }

  announce()
  return () => {
    stopped.abort()
    notices.close()
    lock.release()
  }
}

function refusalOf(knock: Notice & { type: 'knock' }, proof: string | undefined, generation: string | undefined) {
  if (knock.generation !== undefined && knock.generation !== generation) return 'deleted'
  if (knock.proof === proof) return undefined
  if (proof === undefined) return 'notEncrypted'
  return knock.proof === undefined ? 'needsKey' : 'otherKey'
}

/**
 * The client's end. The link lasts until the signal fires.
 * @returns Undefined if the holder has ended first.
 * @throws HarmonyError The errors of opening the store with this key; CLOSED if it was deleted.
 */
export async function linkToHolder(
  { name, key, generation }: Shared,
  holder: string,
  locks: LockManager,
  signal: AbortSignal,
): Promise<RpcPort | undefined> {
  const client = randomName()
  const lock = holdLock(clientLock(name, client), 'exclusive', locks)
  signal.addEventListener('abort', lock.release)
  const [{ proof, channel }] = await Promise.all([secretsOf(key, holder, client), lock.held])
  if (signal.aborted) return undefined
  const port = openPort(channel, servingLock(name, holder), locks, signal)
  return new Promise((resolve, reject) => {
    const notices = openNotices(name, notice => {
      if (notice.type !== 'answer' || notice.client !== client) return
      notices.close()
      if (notice.refusal === undefined) resolve(port)
      else reject(errorOf(notice.refusal, name))
    })
    port.addEventListener('close', () => {
      notices.close()
      resolve(undefined)
    })
    notices.post({ type: 'knock', holder, client, proof, generation })
  })
}

/** The codes are those of opening the store itself. */
function errorOf(refusal: Refusal, name: string): HarmonyError {
  switch (refusal) {
    case 'needsKey':
      return new HarmonyError('UNAUTHORIZED', 'this database is encrypted: open it with its encryptionKey')
    case 'otherKey':
      return new HarmonyError(
        'UNAUTHORIZED',
        'this database is encrypted with another key: open it with the encryptionKey that it was created with',
      )
    case 'notEncrypted':
      return new HarmonyError(
        'VALIDATION',
        'this database was created without encryption: open it without encryptionKey',
      )
    case 'deleted':
      return deletedError(name)
  }
}

async function secretsOf(key: EncryptionKey | undefined, holder: string, client: string) {
  if (key === undefined) return { proof: undefined, channel: client }
  const info = new TextEncoder().encode(`harmonydb tabs 1 ${holder} ${client}`)
  const how = { name: 'HKDF', hash: 'SHA-256', salt: new Uint8Array(0), info }
  const bits = await crypto.subtle.deriveBits(how, key as CryptoKey, 512).catch((cause: Error) => {
    throw new HarmonyError('VALIDATION', `encryptionKey cannot be used: ${cause.message}`, { cause })
  })
  return { proof: hexEncode(new Uint8Array(bits, 0, 32)), channel: hexEncode(new Uint8Array(bits, 32)) }
}

/** The port reports `close` when the other end's lock is free, or the signal fires. */
function openPort(name: string, otherLock: string, locks: LockManager, signal: AbortSignal): RpcPort {
  const channel = new BroadcastChannel(`harmonydb:client:${name}`)
  const closed = new AbortController()
  const close = (): void => {
    if (closed.signal.aborted) return
    closed.abort()
    channel.close()
    ends.dispatchEvent(new Event('close'))
  }
  // A closed channel dispatches no events, not even those of a script.
  const ends = new EventTarget()
  const targetOf = (type: string): EventTarget => (type === 'close' ? ends : channel)
  signal.addEventListener('abort', close, { signal: closed.signal })
  locks.request(otherLock, { mode: 'shared', signal: closed.signal }, close).catch(close)
  return {
    postMessage: message => void (closed.signal.aborted || channel.postMessage(message)),
    addEventListener: (type, listener) => targetOf(type).addEventListener(type, listener as EventListener),
    removeEventListener: (type, listener) => targetOf(type).removeEventListener(type, listener as EventListener),
    close,
  }
}
