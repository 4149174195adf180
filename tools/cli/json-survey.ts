/**
 * Reads the records of JSON for a collection, and surveys their times. The survey runs only when a
 * record asks for it, so that others are stored as they arrive, however long the pipe stays open.
 */
import { invalidValue } from '../../src/index.ts'
import type { Result } from '../../src/platform.ts'
import { TimeCensus } from './csv/time-census.ts'
import { type Line, linesOf } from './lines.ts'
import { Spool } from './spool.ts'

const spoolChunkLength = 256 * 1024

/** Decodes the text of one record. It may be called for a line more than once. */
export type Decode = (text: string, line: number) => Result<unknown>

export interface JsonRecord {
  readonly line: Line
  readonly value: Result<unknown>
}

export interface JsonSurvey {
  readonly records: AsyncIterable<JsonRecord>
  /** The times of all records, also of those that `records` has yet to give. */
  times(): Promise<TimeCensus>
}

function recordOf(line: Line, decode: Decode): JsonRecord {
  return { line, value: 'text' in line ? decode(line.text, line.number) : invalidValue(line.problem) }
}

async function* recordsOf(lines: AsyncIterable<Line>, decode: Decode, census?: TimeCensus): AsyncGenerator<JsonRecord> {
  for await (const line of lines) {
    const record = recordOf(line, decode)
    if (record.value.ok) census?.add(record.value.value)
    yield record
  }
}

/** @param again Gives the same lines once more. */
export function surveyOfFile(lines: AsyncIterable<Line>, again: () => AsyncIterable<Line>, decode: Decode): JsonSurvey {
  let surveyed: Promise<TimeCensus> | undefined
  async function survey(): Promise<TimeCensus> {
    const census = new TimeCensus()
    for await (const _ of recordsOf(again(), decode, census));
    return census
  }
  return { records: recordsOf(lines, decode), times: () => (surveyed ??= survey()) }
}

/** A pipe is counted as it passes. The survey takes its rest, and keeps that for `records`. */
export function surveyOfPipe(lines: AsyncIterable<Line>, decode: Decode): JsonSurvey {
  const census = new TimeCensus()
  const counted = recordsOf(lines, decode, census)
  const spool = new Spool()
  let surveyed: Promise<TimeCensus> | undefined
  async function* records(): AsyncGenerator<JsonRecord> {
    try {
      while (surveyed === undefined) {
        const next = await counted.next()
        if (next.done) return
        yield next.value
      }
      await surveyed
      for await (const kept of linesOf(spool.read(), Number.POSITIVE_INFINITY))
        yield recordOf('text' in kept ? JSON.parse(kept.text) : kept, decode)
    } finally {
      await Promise.allSettled([counted.return(undefined), surveyed])
      await spool.close()
    }
  }
  return { records: records(), times: () => (surveyed ??= spool.fill(chunksOf(counted)).then(() => census)) }
}

async function* chunksOf(records: AsyncIterable<JsonRecord>): AsyncGenerator<Uint8Array> {
  let text = ''
  for await (const { line } of records) {
    text += `${JSON.stringify(line)}\n`
    if (text.length < spoolChunkLength) continue
    yield Buffer.from(text)
    text = ''
  }
  yield Buffer.from(text)
}
