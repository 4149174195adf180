/**
 * Reads text from files and pipes in the encodings that people have: UTF-8, and UTF-16 as Windows
 * writes it, with or without a byte-order mark. Other encodings cannot be told apart, so they are
 * refused as invalid UTF-8 unless the user names them.
 */
import { TextDecoder } from 'node:util'
import { usage } from './exit-status.ts'

/** The largest value in base64, plus its key. */
export const textBytesMax = 32 * 1024 * 1024
const headBytesMax = 1024 * 1024

/**
 * @param named The encoding, unless the first bytes show another.
 * @throws CommandExit if text in another encoding than UTF-8 is malformed.
 */
export async function* asUtf8(chunks: AsyncIterable<Uint8Array>, named?: string): AsyncGenerator<Uint8Array> {
  let head: Uint8Array | undefined = new Uint8Array()
  let convert: ReturnType<typeof converterFrom> | undefined
  for await (const given of chunks) {
    let chunk = given
    if (head !== undefined) {
      chunk = Buffer.concat([head, given])
      head = chunk.length < 2 ? chunk : undefined
      if (head !== undefined) continue
      const encoding =
        utf16Of(chunk) ?? (named === 'utf-8' || (chunk[0] === 0xef && chunk[1] === 0xbb) ? undefined : named)
      if (encoding !== undefined) convert = converterFrom(encoding)
    }
    yield convert?.(chunk) ?? chunk
  }
  if (head !== undefined && head.length > 0) yield head
  if (convert !== undefined) yield convert()
}

/** The result takes each chunk, and then nothing. */
function converterFrom(encoding: string): (chunk?: Uint8Array) => Uint8Array {
  // The strict decoder tells that the text is malformed, and the lenient one where.
  const [strict, lenient] = [new TextDecoder(encoding, { fatal: true }), new TextDecoder(encoding)]
  const lineEnds = (text: string): number => text.split('\n').length - 1
  let line = 1
  return chunk => {
    const options = { stream: chunk !== undefined }
    const text = lenient.decode(chunk, options)
    try {
      strict.decode(chunk, options)
    } catch {
      line += lineEnds(text.split('\ufffd', 1)[0]!)
      throw usage(`the input is not valid ${strict.encoding.replace(/^utf-16.*/, 'UTF-16')} in line ${line}`)
    }
    line += lineEnds(text)
    return Buffer.from(text)
  }
}

/** The first bytes of a stream, and the whole stream again. */
export async function withHead(chunks: AsyncGenerator<Uint8Array>, isEnough: (head: Buffer) => boolean) {
  let head = Buffer.alloc(0)
  while (head.length <= headBytesMax && !isEnough(head)) {
    const next = await chunks.next()
    if (next.done === true) break
    head = Buffer.concat([head, next.value])
  }
  async function* all(): AsyncGenerator<Uint8Array> {
    try {
      yield head
      yield* chunks
    } finally {
      await chunks.return(undefined)
    }
  }
  return { head, all: all() }
}

/** Without a mark, the zero byte beside the first character gives UTF-16 away. */
function utf16Of([first, second]: Uint8Array): 'utf-16le' | 'utf-16be' | undefined {
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return 'utf-16le'
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return 'utf-16be'
  return undefined
}

/**
 * All of a stream as text, without its last line end. It waits for a slow writer.
 * @throws CommandExit if the text is too long or malformed.
 */
export async function readText(chunks: AsyncIterable<Uint8Array>, name: string): Promise<string> {
  const parts: Uint8Array[] = []
  let bytes = 0
  for await (const chunk of asUtf8(chunks)) {
    bytes += chunk.length
    if (bytes > textBytesMax) throw usage(`${name} is longer than ${textBytesMax} bytes`)
    parts.push(chunk)
  }
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(Buffer.concat(parts)).replace(/\r?\n$/, '')
  } catch {
    throw usage(`${name} is not valid UTF-8`)
  }
}
