/** Hands the export of a witness to a command, piece by piece. A new backup ends the one before. */
import { HarmonyError } from '../../../src/index.ts'

/** An answer of the control channel is one value. */
const pieceBytes = 512 * 1024
/** An export retains a snapshot, so that of a killed command must end. */
const idleMs = 60_000

interface Reading {
  readonly id: string
  readonly reader: ReadableStreamDefaultReader<Uint8Array>
  readonly expiry: NodeJS.Timeout
  rest: Uint8Array | undefined
}

export class BackupReader {
  private reading: Reading | undefined

  begin(id: string, stream: ReadableStream<Uint8Array>): void {
    this.end()
    const expiry = setTimeout(() => this.end(), idleMs).unref()
    this.reading = { id, reader: stream.getReader(), expiry, rest: new Uint8Array() }
  }

  /** Undefined at the end. @throws ABORTED, and the errors of an export. */
  async next(id: string): Promise<Uint8Array | undefined> {
    const reading = this.readingOf(id)
    reading.expiry.refresh()
    while (reading.rest?.length === 0) reading.rest = (await reading.reader.read()).value
    // A cancelled stream looks like a complete one.
    const { rest } = this.readingOf(id)
    if (rest === undefined) this.end()
    reading.rest = rest?.subarray(pieceBytes)
    return rest?.slice(0, pieceBytes)
  }

  private readingOf(id: string): Reading {
    if (this.reading?.id === id) return this.reading
    throw new HarmonyError('ABORTED', 'this backup has stalled for a minute, or another one has begun; start it again')
  }

  private end(): void {
    clearTimeout(this.reading?.expiry)
    this.reading?.reader.cancel().catch(() => {})
    this.reading = undefined
  }
}
