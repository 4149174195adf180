/**
 * Takes hold of the stream that the app passes to an import. That must happen in the call itself,
 * before anything is awaited. Until its first read, a Node stream hands its chunks to other
 * listeners alone, and its error, such as a missing file, ends the process.
 */
import { HarmonyError } from '../../../base/errors.ts'
import { invalid, shown } from '../../options/options.ts'

/** A web stream's reader, or its like for an async iterable. */
interface Reader {
  read(): Promise<{ readonly done?: boolean; readonly value?: unknown }>
  cancel(): Promise<unknown>
}

export interface TakenStream extends Pick<Reader, 'read'> {
  /** Closes the stream. It may be called at any time, and again. */
  cancel(): void
}

/** A blob, or anything else with its `stream` method. Each call starts at the beginning. */
export interface Rereadable {
  readonly size?: unknown
  stream(): unknown
}

export type ImportFile = TakenStream | Rereadable

/** @throws As `takeStream`. */
export const takeFile = (given: unknown): ImportFile =>
  typeof (given as Partial<Rereadable> | undefined)?.stream === 'function'
    ? { size: (given as Rereadable).size, stream: () => (given as Rereadable).stream() }
    : takeStream(given)

/** @throws VALIDATION if it is no stream, or one that is being read already. */
export function takeStream(stream: unknown): TakenStream {
  const reader = readerOf(stream)
  const first = [reader.read()]
  first[0]!.catch(() => {})
  return { read: () => first.pop() ?? reader.read(), cancel: () => void reader.cancel().catch(() => {}) }
}

function readerOf(stream: unknown): Reader {
  const given = Object(stream) as Partial<{ getReader(): Reader; destroy(): void } & AsyncIterable<unknown>>
  try {
    if (typeof given.getReader === 'function') return given.getReader()
  } catch (cause) {
    throw new HarmonyError('VALIDATION', 'the stream is being read already; pass a new one', { cause })
  }
  const chunks = given[Symbol.asyncIterator]?.()
  // The iterator of a Node stream returns only after its pending read, which may never end. But
  // to destroy a server's request would close the socket on which the app reports the error.
  const cancel = async () => Promise.all([chunks!.return?.(), 'socket' in given || given.destroy?.()])
  if (chunks !== undefined) return { read: async () => chunks.next(), cancel }
  const advice = typeof stream === 'string' ? `; for a file in Node: createReadStream(${shown(stream)})` : ''
  throw invalid(`import takes a stream or a Blob, not ${shown(stream)}${advice}`)
}
