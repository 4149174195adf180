/**
 * The *author* of a draft is the open database (the *handle*) that has made it. Another tab may
 * have older code, so it lets the author run the draft first (D31). This is the format of
 * `StoredDraft.author`. For the draft of an app's mutator:
 *
 *   text handle | the declared fields (`collections/schema/declared-fields.ts`), to the end
 *
 * For a built-in draft, which has its version and its names in its argument:
 *
 *   127 | text handle
 */
import { assert } from '../../../base/assert.ts'
import { ByteReader, ByteWriter } from '../../../base/byte-codec.ts'

export interface Author {
  /** Unique to each call of `openDatabase`. */
  readonly handle: string
  /** Undefined for a built-in draft. */
  readonly fields: Uint8Array | undefined
}

const ofBuiltIn = 127

export function encodeAuthor({ handle, fields }: Author): Uint8Array {
  assert(handle.length + 1 < ofBuiltIn, 'a handle is shorter than the mark of a built-in draft claims')
  const writer = new ByteWriter()
  return (fields === undefined ? writer.u8(ofBuiltIn).text(handle) : writer.text(handle).raw(fields)).finish()
}

export function decodeAuthor(bytes: Uint8Array): Author | undefined {
  const isBuiltIn = bytes[0] === ofBuiltIn
  const reader = new ByteReader(bytes, isBuiltIn ? 1 : 0)
  const author = { handle: reader.text(), fields: isBuiltIn ? undefined : reader.rest() }
  return reader.done() ? author : undefined
}
