/**
 * Lets a client check that its host still has the commits that the client has seen. Versions alone
 * cannot tell: a host that was reset to an older copy uses them again. So a history is divided into
 * *epochs*, runs of versions with an id of their own. Two histories that share an epoch are equal
 * until it ends in one of them.
 *
 * An *ancestry* lists some epochs of a history, the oldest first. A version and an ancestry that
 * covers it are a *position*. An ancestry is encoded as:
 *
 *   varint count | { 8 bytes id | varint first version | varint versions (0: it has not ended) }…
 */
import type { ByteReader, ByteWriter } from '../../../base/byte-codec.ts'
import { hexDecode, hexEncode } from '../../../base/hex.ts'

interface Span {
  /** The epoch's id: 16 hexadecimal digits. */
  readonly id: string
  readonly first: number
  /** Infinite while the epoch lasts. */
  readonly last: number
}

export type Ancestry = readonly Span[]

export interface Position {
  readonly version: number
  /** Undefined in a replica that release 0.3 has stored. */
  readonly ancestry: Ancestry | undefined
}

/**
 * Whether a history contains a position.
 *
 *   contained   it does
 *   assumed     it has this version, and one side knows no epochs
 *   forgotten   it no longer knows its epoch at this version
 *   forked      it does not. Both have the commits up to `shared`, and perhaps more.
 */
export type Verdict =
  { readonly type: 'contained' | 'assumed' | 'forgotten' } | { readonly type: 'forked'; readonly shared: number }

const idBytes = 8
const spansMax = 32
const recent = 8
const endless = Number.POSITIVE_INFINITY

type Epochs = readonly Pick<Span, 'id' | 'first'>[]

const spansOf = (epochs: Epochs): Ancestry =>
  epochs.map(({ id, first }, at) => ({ id, first, last: (epochs[at + 1]?.first ?? endless) - 1 }))

/** The recent epochs, earlier ones at distances that double, and the oldest. */
export const ancestryOf = (epochs: Epochs): Ancestry =>
  spansOf(epochs).filter((_, at) => {
    const age = epochs.length - at
    return at === 0 || age <= recent || (age & (age - 1)) === 0
  })

/** The epochs that `verdictOf` needs for a position with this ancestry. */
export const ancestryFor = (epochs: Epochs, other: Ancestry): Ancestry =>
  spansOf(epochs).filter(({ id }, at) => at === 0 || other.some(one => one.id === id))

/**
 * @param newest The end of the history. `forgotten` and `forked` are reliable only if its ancestry
 *   comes from `ancestryFor`.
 */
export function verdictOf({ version, ancestry: own = [] }: Position, newest: Position): Verdict {
  const { ancestry: other } = newest
  const upTo = (last: number, type: 'contained' | 'assumed' | 'forgotten'): Verdict => {
    const shared = Math.min(last, newest.version)
    return version <= shared ? { type } : { type: 'forked', shared }
  }
  if (own[0] === undefined || other === undefined) return upTo(endless, 'assumed')
  for (const { id, last } of [...own].reverse()) {
    const common = other.find(one => one.id === id)
    if (common !== undefined) return upTo(Math.min(last, common.last), 'contained')
  }
  const knownFrom = other[0]?.first ?? newest.version + 1
  return upTo(version < knownFrom ? endless : Math.min(own[0].first, knownFrom) - 1, 'forgotten')
}

export function writeAncestry(writer: ByteWriter, ancestry: Ancestry): ByteWriter {
  writer.varint(ancestry.length)
  for (const { id, first, last } of ancestry)
    writer
      .raw(hexDecode(id)!)
      .varint(first)
      .varint(last === endless ? 0 : last - first + 1)
  return writer
}

export function readAncestry(reader: ByteReader): Ancestry {
  const count = reader.varint()
  if (count > spansMax) reader.fail()
  return Array.from({ length: reader.failed ? 0 : count }, () => {
    const [id, first, versions] = [hexEncode(reader.raw(idBytes)), reader.varint(), reader.varint()]
    return { id, first, last: versions === 0 ? endless : first + versions - 1 }
  })
}
