/**
 * Output of a command: results go to standard output, everything else to standard error. The
 * process exits only after the last byte is written.
 */
import { fstatSync, writeSync } from 'node:fs'
import { isFull, systemFailure } from './exit-status.ts'

export interface Output {
  /**
   * Writes one line of results. Resolves when the reader has taken it, so that a slow reader slows
   * the command down.
   */
  line(text: string): Promise<void>
  raw(bytes: Uint8Array | string): Promise<void>
  /** Progress and messages for people. */
  note(text: string): void
}

/** Thrown when the reader has closed the pipe (`| head`). The command then stops, with status 0. */
export class ReaderGone extends Error {
  override readonly name = 'ReaderGone'
}

/** For commands whose exit status is their result: they go on without a reader. */
export function evenUnread(output: Output): Output {
  const ignored = (error: unknown): void => {
    if (!(error instanceof ReaderGone)) throw error
  }
  return {
    line: text => output.line(text).catch(ignored),
    raw: bytes => output.raw(bytes).catch(ignored),
    note: output.note,
  }
}

export function processOutput(): Output {
  // The write callback reports the failure. Without a listener, the error event would end the
  // process.
  process.stdout.on('error', () => {})
  process.stderr.on('error', () => {})
  // After a plain stat of a pipe, Node's loader stops following symbolic links: the two share a
  // buffer. A stat with bigints has another one.
  const isFile = fstatSync(1, { bigint: true }).isFile()
  /** What follows the first failure says only that the stream was destroyed. */
  let failure: Error | undefined
  const raw = (content: Uint8Array | string): Promise<void> =>
    new Promise((resolve, reject) => {
      const settle = (error?: unknown): void => {
        if (error) failure ??= isFile || isFull(error) ? unwritten(error) : new ReaderGone()
        if (failure === undefined) resolve()
        else reject(failure)
      }
      if (!isFile) process.stdout.write(content, settle)
      else {
        try {
          writeWhole(typeof content === 'string' ? Buffer.from(content) : content)
          settle()
        } catch (error) {
          settle(error)
        }
      }
    })
  return {
    raw,
    line: text => raw(`${harmless(text)}\n`),
    note: text => void process.stderr.write(`${harmless(text)}\n`),
  }
}

/**
 * A terminal obeys control characters, also in values and messages of others. They are written as
 * in JSON, so that what reads JSON gets the same text.
 */
export const harmless = (text: string): string =>
  text.replace(/[^\P{Cc}\t\n]/gu, character => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`)

const unwritten = (cause: unknown): Error => systemFailure('standard output cannot be written', cause)

/** A disk that fills up takes a part of the bytes first, which Node's stream does not notice. */
function writeWhole(bytes: Uint8Array): void {
  for (let at = 0; at < bytes.length;) at += writeSync(1, bytes, at)
}
