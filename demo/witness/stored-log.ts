/**
 * Reads a room's log from its witness, and does not decrypt it. Apps have no use for these bytes,
 * so there is no public call for them, and this file speaks the protocol itself.
 */
import { browserClock as clock, browserRandom as random } from '../../platform/browser/worker/host.ts'
import { createWebSocketRendezvous } from '../../platform/browser/worker/signaling/web-socket.ts'
import { hexEncode } from '../../src/base/hex.ts'
import { index, peerId } from '../../src/base/ids.ts'
import { randomBytes } from '../../src/base/random.ts'
import { WitnessConnection } from '../../src/engine/cluster/witness/connection.ts'
import { WitnessKeys } from '../../src/engine/cluster/witness/keys.ts'
import type { LogPoint } from '../../src/engine/raft/types.ts'
import type { Answer } from '../../src/engine/witness/wire.ts'
import { decodeLink } from '../../src/kv/encoding/link.ts'

interface StoredEntry extends LogPoint {
  readonly data: Uint8Array
}

export type StoredLog =
  | { readonly type: 'none' | 'down' | 'empty' }
  | { readonly type: 'stored'; readonly bytes: number; readonly newest: readonly StoredEntry[] }

const entriesMax = 5
/** The witness does not announce new entries. */
const pullEveryMs = 500

/** Runs as long as the page. @throws HarmonyError VALIDATION */
export function watchStoredLog(link: string, show: (log: StoredLog) => void): void {
  const { room, secret, signaling } = decodeLink(link)
  const keys = new WitnessKeys(room, secret, random)
  const self = peerId(hexEncode(randomBytes(random, 16)))
  let newest: readonly StoredEntry[] = []
  const connection: WitnessConnection = new WitnessConnection({
    clock,
    self,
    keys: () => keys,
    isCut: () => false,
    isLeading: () => false,
    voter: () => undefined,
    isNeeded: () => true,
    isReturning: () => false,
    onRemoved() {},
    onSealed: () => show({ type: 'down' }),
    onChange() {
      const { type } = connection.state
      if (type === 'none' || type === 'down') show({ type })
    },
    onAnswer(_, answer) {
      const { report } = connection
      if (report === undefined) return
      const { log } = report.state
      if (log === undefined) return show({ type: 'empty' })
      if (answer.type !== 'pulled') return
      newest = withPulled(newest, answer).filter(entry => entry.index > log.base.index)
      show({ type: 'stored', bytes: log.snapshotBytes + log.entryBytes, newest })
    },
  })
  // Its signalling room is its own, so that no till takes it for a peer.
  connection
    .beside(createWebSocketRendezvous({ url: signaling[0] ?? '', clock, random }))
    .connect(self, self, { onMessage() {}, onState() {} })
  setInterval(() => {
    const base = connection.report?.state.log?.base
    if (base !== undefined && !document.hidden)
      connection.send({ type: 'pull', serial: 0, commit: base, after: newest.at(-1) ?? base, wantsEntries: true })
  }, pullEveryMs)
}

function withPulled(known: readonly StoredEntry[], { prev, entries }: Answer<'pulled'>): readonly StoredEntry[] {
  if (prev === undefined) return []
  const added = entries.map((entry, at) => ({ ...entry, index: index(prev.index + 1 + at) }))
  return [...known.filter(entry => entry.index <= prev.index), ...added].slice(-entriesMax)
}
