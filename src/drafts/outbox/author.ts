/**
 * The author of the draft of an app's mutator, as `StoredDraft.author` has it:
 *
 *   text handle | the declared fields (`collections/schema/declared-fields.ts`), to the end
 */
import { ByteReader, ByteWriter } from '../../base/byte-codec.ts'

export interface Author {
  /** Unique to each call of `openDatabase`. */
  readonly handle: string
  readonly fields: Uint8Array
}

export const encodeAuthor = ({ handle, fields }: Author): Uint8Array =>
  new ByteWriter().text(handle).raw(fields).finish()

export function decodeAuthor(bytes: Uint8Array): Author | undefined {
  const reader = new ByteReader(bytes)
  const author = { handle: reader.text(), fields: reader.rest() }
  return reader.done() ? author : undefined
}
