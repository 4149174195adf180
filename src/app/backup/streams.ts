/**
 * Reads the stream that the app passes to an import, be it a web stream or a file in Node: chunk by
 * chunk, unpacked if it is gzip, and in pieces of any length.
 */

import { concatBytes } from '../../base/bytes.ts'
import { HarmonyError, isHarmonyError, messageOf } from '../../base/errors.ts'
import { streamOf } from '../../kv/database/backup/stream-of.ts'
import { type TakenStream, takeStream } from '../../kv/database/backup/taken-stream.ts'
import { invalid, shown } from '../../kv/options/options.ts'

interface ByteStream extends ReadableStream<Uint8Array> {
  pipeThrough(through: object): ByteStream
}

const host = globalThis as unknown as { readonly DecompressionStream: new (format: 'gzip') => object }

/** @throws ABORTED if the stream fails; QUOTA if there is no room for a copy of it. */
export async function* chunksOf(stream: TakenStream): AsyncGenerator<Uint8Array, undefined, undefined> {
  for (;;) {
    const { done, value } = await stream.read().catch((cause: unknown) => {
      // A stream that fills a temporary copy passes on the failure of the app's stream, or runs out
      // of space.
      if (isHarmonyError(cause, 'ABORTED') || isHarmonyError(cause, 'QUOTA')) throw cause
      throw new HarmonyError('ABORTED', `the stream failed: ${messageOf(cause)}`, { cause })
    })
    if (done || value === undefined) return undefined
    if (!(value instanceof Uint8Array)) throw invalid(`the stream must consist of Uint8Arrays, not ${shown(value)}`)
    yield value
  }
}

/** @throws CORRUPT if the chunks are no gzip file, or only a part of one. */
export async function* gunzipped(chunks: AsyncGenerator<Uint8Array>): AsyncGenerator<Uint8Array, undefined, undefined> {
  let failed: unknown
  const next = () =>
    chunks.next().catch(error => {
      failed = error
      throw error
    })
  const packed = streamOf(Promise.resolve({ next, end() {} })) as ByteStream
  try {
    yield* chunksOf(takeStream(packed.pipeThrough(new host.DecompressionStream('gzip'))))
  } catch (error) {
    if (failed !== undefined) throw failed
    throw new HarmonyError('CORRUPT', 'the file is damaged: gzip cannot unpack it', { cause: error })
  }
  return undefined
}

/** Takes pieces of any length from chunks of any length, and holds one piece in memory. */
export class Input {
  /** Bytes taken. */
  taken = 0
  private readonly chunks: AsyncGenerator<Uint8Array>
  private readonly parts: Uint8Array[] = []
  private available = 0

  constructor(chunks: AsyncGenerator<Uint8Array>) {
    this.chunks = chunks
  }

  /** Returns the next bytes, at most `length`, without taking them. There are fewer at the end. */
  async peek(length: number): Promise<Uint8Array> {
    while (this.available < length) {
      const next = await this.chunks.next()
      if (next.done === true) break
      if (next.value.length === 0) continue
      this.parts.push(next.value)
      this.available += next.value.length
    }
    const [first = new Uint8Array()] = this.parts
    if (first.length >= length || this.parts.length < 2) return first.subarray(0, length)
    const whole = concatBytes(...this.parts)
    this.parts.splice(0, this.parts.length, whole)
    return whole.subarray(0, length)
  }

  /** Returns fewer bytes at the end. */
  async take(length: number): Promise<Uint8Array> {
    const bytes = await this.peek(length)
    this.taken += bytes.length
    this.available -= bytes.length
    const rest = this.parts[0]?.subarray(bytes.length)
    if (rest !== undefined && rest.length > 0) this.parts[0] = rest
    else this.parts.shift()
    return bytes
  }

  /** Everything that is left, chunk by chunk. */
  async *rest(): AsyncGenerator<Uint8Array, undefined, undefined> {
    yield* this.parts.splice(0)
    this.available = 0
    yield* this.chunks
    return undefined
  }
}
