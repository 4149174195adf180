/**
 * Ctrl-Z, with which `copy` of Windows ends a file. Anywhere else it shows that more was appended,
 * and the record that has it is refused.
 */

export const endMark = '\u001a'
export const strayEndMark = 'there is a Ctrl-Z character (U+001A) before the end of the file; remove it'

const markByte = endMark.charCodeAt(0)
const isText = (byte: number): boolean => byte !== markByte && byte !== 0x0a && byte !== 0x0d

/** Drops Ctrl-Z if only line ends follow it. No other byte waits for the next chunk. */
export async function* withoutEndMark(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const held: Uint8Array[] = []
  for await (const chunk of chunks) {
    const textEnd = chunk.findLastIndex(isText) + 1
    if (textEnd > 0) yield* held.splice(0)
    const at = held.length > 0 ? 0 : chunk.indexOf(markByte, textEnd)
    if (at >= 0) held.push(chunk.subarray(at))
    yield at < 0 ? chunk : chunk.subarray(0, at)
  }
}
