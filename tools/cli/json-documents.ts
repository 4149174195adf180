/**
 * Splits a file of JSON into its records, holding one of them in memory. Files come as JSON lines,
 * as an array, indented, or separated by commas.
 *
 * In JSON lines an invalid line is reported and the next one is read. The other forms have no such
 * landmark, so there a record ends where its brackets do.
 */
import { joinLine, type Line, linesOf, tooLong } from './lines.ts'

const newline = 0x0a
const comma = 0x2c
const quote = 0x22
const backslash = 0x5c
const arrayStart = 0x5b
const arrayEnd = 0x5d
const objectStart = 0x7b
const objectEnd = 0x7d
/** White space, and the bytes of a byte-order mark. */
const blanks: ReadonlySet<number> = new Set([0x20, 0x09, newline, 0x0d, 0xef, 0xbb, 0xbf])

/** The texts of the records, each with the number of its first line. */
export async function* documentsOf(chunks: AsyncIterable<Uint8Array>, bytesMax: number): AsyncGenerator<Line> {
  const source = chunks[Symbol.asyncIterator]()
  try {
    let head: Uint8Array = new Uint8Array()
    let isLines: boolean | undefined
    while (isLines === undefined) {
      const next = await source.next()
      if (next.done === true) {
        isLines = areLines(head, true) ?? true
        break
      }
      head = head.length === 0 ? next.value : Buffer.concat([head, next.value])
      isLines = head.length > bytesMax ? true : areLines(head, false)
    }
    const all = (async function* () {
      yield head
      for (let next = await source.next(); next.done !== true; next = await source.next()) yield next.value
    })()
    yield* isLines === false ? valuesOf(all, bytesMax) : linesOf(all, bytesMax)
  } finally {
    await source.return?.()
  }
}

/** Decides by the first record; undefined if more of the file is needed. */
function areLines(head: Uint8Array, isWhole: boolean): boolean | undefined {
  const start = head.findIndex(byte => !blanks.has(byte))
  if (start < 0) return undefined
  if (head[start] !== objectStart) return head[start] !== arrayStart
  const lineEnd = head.indexOf(newline, start)
  if (lineEnd < 0 && !isWhole) return undefined
  const end = lineEnd < 0 ? head.length : lineEnd
  const scanner = new Scanner()
  let complete = -1
  for (let at = start; at < end && complete < 0; at++) if (scanner.take(head[at] as number)) complete = at
  if (complete >= 0) return head.subarray(complete + 1, end).every(byte => blanks.has(byte) || byte === comma)
  // The first line is either the beginning of an indented record, or a damaged line before others.
  const next = head.subarray(end).find(byte => !blanks.has(byte))
  if (next === undefined) return undefined
  const last = head.subarray(start, end).findLast(byte => !blanks.has(byte))
  return next === objectStart && last !== arrayStart && last !== comma && last !== 0x3a
}

/** Follows the brackets and strings of one value. */
class Scanner {
  depth = 0
  private inString = false
  private escaped = false

  /** Returns true if this byte completes an object, an array or a string. */
  take(byte: number): boolean {
    if (this.inString) {
      if (this.escaped) this.escaped = false
      else if (byte === backslash) this.escaped = true
      else if (byte === quote) {
        this.inString = false
        return this.depth === 0
      }
      return false
    }
    if (byte === quote) this.inString = true
    else if (byte === objectStart || byte === arrayStart) this.depth++
    else if (byte === objectEnd || byte === arrayEnd) return --this.depth <= 0
    return false
  }

  /** Whether a number or word at the top level ends before this byte. */
  endsBefore(byte: number): boolean {
    if (this.depth !== 0 || this.inString) return false
    return blanks.has(byte) || byte === comma || byte === arrayEnd || byte === arrayStart || byte === objectStart
  }
}

/** The elements of a top-level array, or the values that follow each other without one. */
async function* valuesOf(chunks: AsyncIterable<Uint8Array>, bytesMax: number): AsyncGenerator<Line> {
  let scanner: Scanner | undefined
  let parts: Uint8Array[] = []
  let bytes = 0
  let line = 1
  let firstLine = 1
  let arrayLine: number | undefined
  const keep = (part: Uint8Array): void => {
    bytes += part.length
    if (bytes <= bytesMax) parts.push(part)
    else parts = []
  }
  const finish = (): Line => {
    const text = bytes > bytesMax ? tooLong(firstLine, bytesMax) : joinLine(firstLine, parts)
    scanner = undefined
    parts = []
    bytes = 0
    return text
  }
  for await (const chunk of chunks) {
    let from = 0
    for (let at = 0; at < chunk.length; at++) {
      const byte = chunk[at] as number
      if (byte === newline) line++
      if (scanner?.endsBefore(byte)) {
        keep(chunk.subarray(from, at))
        yield finish()
      }
      if (scanner === undefined) {
        if (blanks.has(byte) || byte === comma) continue
        if (byte === arrayEnd && arrayLine !== undefined) {
          arrayLine = undefined
          continue
        }
        if (byte === arrayStart && arrayLine === undefined) {
          arrayLine = line
          continue
        }
        scanner = new Scanner()
        firstLine = line
        from = at
      }
      if (!scanner.take(byte)) continue
      keep(chunk.subarray(from, at + 1))
      yield finish()
    }
    if (scanner !== undefined) keep(chunk.subarray(from))
  }
  if (scanner !== undefined) {
    if (scanner.depth === 0) yield finish()
    else yield { number: firstLine, problem: 'the record that begins here has no end; the file may be truncated' }
  } else if (arrayLine !== undefined) {
    yield { number: arrayLine, problem: 'the array that begins here has no end; the file may be truncated' }
  }
}
