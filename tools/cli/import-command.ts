/**
 * `harmonydb import FILE`: stores the records of a file in batches, in order.
 *
 * A record that cannot be imported is reported with its line number and skipped; the others go in,
 * and the exit status is 1. A file without any valid record gets one message that names the cause.
 * A fault of a header ends the import there. Of records with the same key the last one stays, with
 * a note. A batch is written once, however often it is retried: it carries an idempotency key.
 * Memory is two batches, and a hash of each key.
 *
 * With `--collection`, the records are documents (`documents/`), and every problem is shown. Of
 * rows with the same id the first one stays there, and the others are refused.
 */

import { randomUUID } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { stat } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { failureOf } from '../../src/base/errors.ts'
import {
  type Database,
  forgetKey,
  HarmonyError,
  isHarmonyError,
  type Key,
  type KeyPart,
  type KeySpace,
  keyToText,
  SeenKeys,
  valueToText,
} from '../../src/index.ts'
import { dataOf, withTarget } from './data-commands.ts'
import { CommandExit, describe, exitStatus, systemFailure, usage } from './exit-status.ts'
import type { Destination, HeaderFault, ImportOptions, Input } from './import-input.ts'
import { recordsOf } from './import-records.ts'
import type { Output } from './output.ts'
import { ProgressLine } from './progress.ts'

const batchBytesMax = 1024 * 1024
/** How long a batch is retried without a quorum. */
const patienceMs = 30_000
const retryPauseMs = 250
const problemsShownMax = 20
/** After this many problems and no valid record, the file has another form. */
const problemsHeldMax = 20

interface Put {
  readonly type: 'put'
  readonly key: Key
  readonly value: unknown
}

interface Batch {
  readonly into: KeySpace
  /** The space that its records name, as text. */
  readonly space: string | undefined
  readonly ops: Put[]
  /** The line number of each operation. */
  readonly lines: number[]
  bytes: number
}

export async function importFile(file: string, options: ImportOptions, output: Output): Promise<void> {
  const source = await openSource(file)
  const { collection, rules, keyFields, prefix } = options
  if (collection !== undefined && prefix.length > 0) throw usage('--prefix is for keys, not for documents')
  const mayCreate = collection === undefined || rules !== undefined || keyFields.length > 0
  await withTarget(options, mayCreate ? 'create' : 'existing', output, async (db, target) => {
    if (collection === undefined) return new Import(db, file, source, options, output).run()
    const { destinationIn } = await import('./documents/destination.ts')
    const destination = await destinationIn(target, { ...options, collection }, text => output.note(text))
    return new Import(db, file, source, options, output, destination).run()
  })
}

interface Source {
  stream(): AsyncIterable<Uint8Array>
  /** Undefined if the source can be read only once. */
  readonly bytes: number | undefined
}

/** Opens a file, or standard input for `-`. */
export async function openSource(file: string): Promise<Source> {
  if (file === '-') return { stream: () => process.stdin, bytes: undefined }
  try {
    const found = await stat(file)
    if (found.isDirectory()) throw usage(`${file} is a directory`)
    return {
      stream: () => createReadStream(file, { highWaterMark: 256 * 1024 }),
      bytes: found.isFile() ? found.size : undefined,
    }
  } catch (cause) {
    if (cause instanceof CommandExit) throw cause
    throw systemFailure(`${file} cannot be read`, cause)
  }
}

class Import {
  private readonly db: Database
  private readonly file: string
  private readonly source: Source
  private readonly options: ImportOptions
  private readonly output: Output
  private readonly destination: Destination | undefined
  private readonly importId = randomUUID()
  private readonly progress: ProgressLine
  private batches = 0
  private imported = 0
  private replaced = 0
  private problems = 0
  private readonly seen = new SeenKeys()
  /** Problems before the first valid record. */
  private held: string[] | undefined = []
  private batch: Batch

  constructor(
    db: Database,
    file: string,
    source: Source,
    options: ImportOptions,
    output: Output,
    destination?: Destination,
  ) {
    this.destination = destination
    this.db = db
    this.file = file
    this.source = source
    this.options = options
    this.output = output
    this.batch = this.emptyBatch(undefined)
    this.progress = new ProgressLine('imported', source.bytes, output)
  }

  async run(): Promise<void> {
    try {
      const note = (line: number, text: string): void => this.progress.note(`line ${line}: ${text}`)
      const { file, source, options, destination } = this
      const again = source.bytes === undefined ? undefined : source.stream
      const inputs = recordsOf(file, this.counted(), again, options, note, destination)
      for await (const input of destination ? readAhead(inputs, options.batch) : inputs)
        await ('fault' in input ? this.stopAt(input) : this.take(input))
      await this.flush()
    } catch (cause) {
      if (isHarmonyError(cause) || cause instanceof CommandExit) throw this.stopped(cause)
      throw this.stopped(systemFailure('reading the input failed', cause))
    }
    this.release(false)
    const { imported, replaced, problems } = this
    this.progress.end()
    if (imported > 0) this.destination?.end()
    const summary = { imported, replaced, skipped: problems, seconds: Number(this.progress.seconds.toFixed(3)) }
    if (this.options.json) await this.output.line(JSON.stringify(summary))
    else this.output.note(`imported ${imported} in ${summary.seconds} s (${this.progress.rate(imported)}/s)`)
    if (replaced > 0) this.output.note(`${replaced} of the records replaced an earlier one with the same key`)
    if (problems > 0)
      throw new CommandExit(
        exitStatus.failed,
        `${problems} ${problems === 1 ? 'record was' : 'records were'} not imported`,
      )
  }

  private emptyBatch(space: Key | undefined): Batch {
    const into = space === undefined ? dataOf(this.db, this.options) : this.db.space(space)
    return { into, space: spaceText(space), ops: [], lines: [], bytes: 0 }
  }

  private async *counted(): AsyncGenerator<Uint8Array> {
    for await (const chunk of this.source.stream()) {
      yield chunk
      this.progress.bytes += chunk.length
    }
  }

  private async take({ number, bytes, record: pending }: Input): Promise<void> {
    const record = await pending
    if (!record.ok) return this.problem(number, record.error.message)
    this.release(true)
    const { space, key, value } = record.value
    const id = this.destination && valueToText((key as readonly KeyPart[])[0])
    if (id !== undefined && !this.seen.add(new Uint8Array(), Buffer.from(id)))
      return this.problem(number, `an earlier row has the same id, ${id.slice(0, 200)}`)
    // A record that is too large gets a batch of its own, so that it cannot fail others.
    if (this.batch.bytes + bytes > batchBytesMax) await this.flush()
    if (this.batch.space !== spaceText(space)) {
      await this.flush()
      this.batch = this.emptyBatch(space)
    }
    this.batch.ops.push({ type: 'put', key, value })
    this.batch.lines.push(number)
    this.batch.bytes += bytes
    if (this.batch.ops.length >= this.options.batch) await this.flush()
  }

  private async stopAt({ number, fault }: HeaderFault): Promise<never> {
    await this.flush()
    this.release(false)
    throw new CommandExit(exitStatus.failed, `line ${number}: ${fault}`)
  }

  private async flush(): Promise<void> {
    const { batch } = this
    if (batch.ops.length === 0) return
    this.batch = { ...batch, ops: [], lines: [], bytes: 0 }
    await this.store(batch, 0, batch.ops.length)
    this.progress.tell(this.imported)
  }

  /** A part of the batch that is refused is halved, until the records at fault stand alone. */
  private async store(batch: Batch, from: number, to: number): Promise<void> {
    try {
      await this.write(batch.into, batch.ops.slice(from, to))
      for (let at = from; at < to; at++) this.count(batch, at)
    } catch (error) {
      if (!isHarmonyError(error) || !(this.destination ? ofOneDocument : ofOneRecord).includes(error.code)) throw error
      // The cause lacks the position in the batch, which means nothing to the user.
      const cause = isHarmonyError(error.cause) ? error.cause : error
      if (to - from === 1) return this.problem(batch.lines[from]!, describe(cause))
      const middle = (from + to) >> 1
      await this.store(batch, from, middle)
      await this.store(batch, middle, to)
    }
  }

  /** Counts a record that is stored. */
  private count({ space = '', ops, lines }: Batch, at: number): void {
    this.imported++
    if (this.destination !== undefined) return
    const key = keyToText(ops[at]!.key as readonly KeyPart[])
    if (this.seen.add(Buffer.from(space), Buffer.from(key)) || ++this.replaced > problemsShownMax) return
    this.progress.note(`line ${lines[at]}: replaces an earlier record with the same key, ${key.slice(0, 200)}`)
  }

  private async write(into: KeySpace, ops: readonly Put[]): Promise<void> {
    const idempotencyKey = `import-${this.importId}-${this.batches++}`
    const { timeoutMs } = this.options
    const untilMs = performance.now() + patienceMs
    let lastReason = ''
    for (;;) {
      try {
        const options = { idempotencyKey, timeoutMs }
        await (this.destination?.write(
          ops.map(({ value }) => value),
          options,
        ) ?? into.batch(ops, options))
        // The batch is stored in any case, and the next one reports an outage.
        return forgetKey(into, idempotencyKey, timeoutMs).catch(() => {})
      } catch (error) {
        if (failureOf(error) === 'final' || performance.now() > untilMs) throw error
        const why = describe(error)
        if (why !== lastReason) this.progress.note(`${why}; retrying`)
        lastReason = why
        await sleep(retryPauseMs)
      }
    }
  }

  private problem(line: number, message: string): void {
    this.problems++
    const text = `line ${line}: ${message}`
    if (this.destination !== undefined) return this.progress.note(text)
    if (this.held !== undefined) {
      this.held.push(text)
      if (this.held.length < problemsHeldMax) return
      const [first = ''] = this.held
      throw new CommandExit(exitStatus.failed, `none of the first ${problemsHeldMax} records can be imported; ${first}`)
    }
    if (this.problems <= problemsShownMax) this.progress.note(text)
    if (this.problems === problemsShownMax) this.progress.note('further errors are only counted')
  }

  /** Reports the held problems, each cause once if there is no valid record. */
  private release(hasValid: boolean): void {
    const causes = new Set<string>()
    for (const text of this.held ?? []) {
      const cause = text.slice(text.indexOf(':'))
      if (hasValid || !causes.has(cause)) this.progress.note(text)
      causes.add(cause)
    }
    this.held = undefined
  }

  /** Adds to the error how many records were imported before it. */
  private stopped(error: HarmonyError | CommandExit): Error {
    this.progress.end()
    const message = `${error.message}; ${this.imported} ${this.imported === 1 ? 'record was' : 'records were'} imported before that`
    if (error instanceof CommandExit) return new CommandExit(error.status, message)
    const { code, retryable, maybeCommitted } = error
    return new HarmonyError(code, message, { retryable, maybeCommitted, cause: error })
  }
}

/** Starts the checks of a batch together, so that they share their requests to a server. */
async function* readAhead(
  inputs: AsyncIterable<Input | HeaderFault>,
  count: number,
): AsyncGenerator<Input | HeaderFault> {
  const started: Input[] = []
  let bytes = 0
  for await (const input of inputs) {
    if ('fault' in input) return yield* [...started, input]
    // The first failure ends the import, which then awaits no other.
    if (input.record instanceof Promise) input.record.catch(() => {})
    bytes += input.bytes
    if (started.push(input) < count && bytes < batchBytesMax) continue
    yield* started.splice(0)
    bytes = 0
  }
  yield* started
}

const spaceText = (space: Key | undefined): string | undefined =>
  space === undefined ? undefined : keyToText(space as readonly KeyPart[])

/** The codes of errors that one line can cause. */
const ofOneRecord = ['INVALID_KEY', 'INVALID_VALUE', 'TOO_LARGE']
const ofOneDocument = [...ofOneRecord, 'VALIDATION', 'EXISTS', 'UNIQUE', 'ABSENT', 'REFERENCED', 'BOUND']
