/**
 * Encrypts what a device gives to a witness.
 *
 * WIT5  The witness learns no key, value or secret. Each entry and chunk is authenticated with its
 *       cluster and its position.
 *
 *   access key, encryption key   HKDF-SHA256(room key, no salt, a label for each)
 *   encrypted                    24 random bytes | XChaCha20-Poly1305
 *   entry                        u8 kind | varint its leader's commit index | data (`appends.ts`)
 *
 * An entry is also bound to the term of its predecessor. No two leaders share a term
 * (`raft/random-terms.ts`), so the entries form a chain that the witness cannot splice.
 */
import { xchacha20poly1305 } from '@noble/ciphers/chacha.js'
import { ByteReader, ByteWriter } from '../../../base/byte-codec.ts'
import { concatBytes } from '../../../base/bytes.ts'
import { nonceBytes } from '../../../base/encryption.ts'
import { type ClusterId, type Index, index, type PeerId, type Term } from '../../../base/ids.ts'
import { randomBytes } from '../../../base/random.ts'
import { encodeText } from '../../../base/text.ts'
import type { Random } from '../../../platform.ts'
import { makeIdentity } from '../../mesh/identity.ts'
import { deriveFromRoom } from '../../mesh/meeting.ts'
import type { Identity } from '../../mesh/types.ts'
import { entryKinds } from '../../raft/message-codec.ts'
import type { Entry, LogPoint } from '../../raft/types.ts'
import type { Answer } from '../../witness/wire.ts'

/** `commit`: the commit index that its leader sent with it, at most the entry's own index. */
export type StoredEntry = Entry & { readonly commit: Index }

interface OfLog {
  readonly cluster: ClusterId
  readonly log: PeerId
}

const placeOf = ({ cluster, log }: OfLog, prev: LogPoint, term: Term): string =>
  `entry ${cluster} ${log} ${prev.index + 1} ${term} ${prev.term}`

export class WitnessKeys {
  readonly access: Identity
  private readonly key: Uint8Array
  private readonly random: Random

  /** @param secret A generated one: a witness could test guesses of a pass phrase. */
  constructor(room: string, secret: string, random: Random) {
    const derive = (use: string) => deriveFromRoom(room, secret, encodeText(`harmonydb witness ${use} key v1`), 32)
    this.access = makeIdentity(derive('access'))
    this.key = derive('encryption')
    this.random = random
  }

  /** @param place Associated data: the result can be decrypted only with the same text. */
  encrypt(content: Uint8Array, place: string): Uint8Array {
    const nonce = randomBytes(this.random, nonceBytes)
    return concatBytes(nonce, xchacha20poly1305(this.key, nonce, encodeText(place)).encrypt(content))
  }

  /** Undefined if the bytes are not authentic. */
  decrypt(bytes: Uint8Array, place: string): Uint8Array | undefined {
    try {
      return xchacha20poly1305(this.key, bytes.slice(0, nonceBytes), encodeText(place)).decrypt(bytes.slice(nonceBytes))
    } catch {
      return undefined
    }
  }

  encryptEntries(of: OfLog, prev: LogPoint, entries: readonly Entry[], commit: Index): readonly Entry[] {
    return entries.map((entry, at) => {
      const content = new ByteWriter().u8(entryKinds.indexOf(entry.kind)).varint(commit).raw(entry.data).finish()
      const data = this.encrypt(content, placeOf(of, entries[at - 1] ?? prev, entry.term))
      return { index: entry.index, term: entry.term, kind: 'command', data }
    })
  }

  /** Undefined unless all are authentic. */
  decryptEntries(of: OfLog, prev: LogPoint, stored: Answer<'pulled'>['entries']) {
    const entries: StoredEntry[] = []
    for (const { term, data } of stored) {
      const before = entries.at(-1) ?? prev
      const content = this.decrypt(data, placeOf(of, before, term))
      const reader = content && new ByteReader(content)
      const kind = reader && entryKinds[reader.u8()]
      if (reader === undefined || kind === undefined) return undefined
      const commit = index(Math.min(reader.varint(), before.index + 1))
      entries.push({ index: index(before.index + 1), term, kind, commit, data: reader.rest() })
    }
    return entries
  }
}
