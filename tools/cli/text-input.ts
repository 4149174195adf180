/**
 * Decodes all text that commands read from files and pipes. The encoding is the one that a
 * byte-order mark names, else that of `--encoding`, else UTF-8. Nothing is guessed, and no byte is
 * replaced: text that is not valid in that encoding ends the command.
 */
import { TextDecoder } from 'node:util'
import { readNamedFile, usage } from './exit-status.ts'

/** The largest value in base64, plus its key. */
export const textBytesMax = 32 * 1024 * 1024
const headBytesMax = 1024 * 1024
const newline = 0x0a

export interface TextSource {
  /** The path of the file, or `-` for standard input. */
  readonly file: string
  /** Of a text without a byte-order mark. Default: UTF-8. */
  readonly encoding?: string | undefined
  /** What to do about a text in another encoding. */
  readonly advice?: string
}

const nameOf = (file: string): string => (file === '-' ? 'standard input' : file)

const marks = { 'utf-8': [0xef, 0xbb, 0xbf], 'utf-16le': [0xff, 0xfe], 'utf-16be': [0xfe, 0xff] }

/** The encoding that the byte-order mark names, if the text has one. */
const markedIn = (head: Uint8Array): string | undefined =>
  Object.entries(marks).find(([, mark]) => mark.every((byte, at) => head[at] === byte))?.[0]

/**
 * The result takes each chunk of the text, and drops its byte-order mark. It throws CommandExit.
 */
function decoderFor({ file, advice = 'save it as UTF-8' }: TextSource, encoding = 'utf-8') {
  const decoder = new TextDecoder(encoding, { fatal: true })
  let line = 1
  const name = decoder.encoding.startsWith('utf') ? decoder.encoding.toUpperCase() : decoder.encoding
  function decode(bytes?: Uint8Array, lineEnd = '\n'): string {
    let text: string
    try {
      text = decoder.decode(bytes, { stream: bytes !== undefined })
    } catch {
      throw usage(`${nameOf(file)} is not valid ${name} in line ${line}; ${advice}`)
    }
    if (text.includes('\0'))
      throw usage(
        `${nameOf(file)}, read as ${name}, has a NUL character in line ${line}. Remove that, or if the text is UTF-16 without a mark, ${advice}`,
      )
    if (text.includes(lineEnd)) line++
    return text
  }
  const afterNewline = decoder.encoding === 'utf-16le' ? 2 : 1
  return (chunk: Uint8Array, isLast: boolean): string => {
    let text = ''
    // The CSV of an older Excel for Mac has no line feeds.
    const lineEnd = chunk.includes(newline) ? '\n' : '\r'
    // Line by line, because the decoder does not tell where it has failed.
    for (let from = 0, to = 0; from < chunk.length; from = to) {
      const at = chunk.indexOf(lineEnd.charCodeAt(0), from)
      to = at < 0 ? chunk.length : at + afterNewline
      text += decode(chunk.subarray(from, to), lineEnd)
    }
    return isLast ? text + decode() : text
  }
}

/**
 * The text of a stream as valid UTF-8 without a byte-order mark, for parsers that work on bytes.
 * @throws CommandExit
 */
export async function* asUtf8(chunks: AsyncIterable<Uint8Array>, source: TextSource): AsyncGenerator<Uint8Array> {
  const given = (async function* () {
    yield* chunks
  })()
  // A script's first line may be shorter than a mark, and its writer may wait for the answer.
  const { head, all } = await withHead(given, head => head.length >= 3 || head.includes(newline))
  const decode = decoderFor(source, markedIn(head) ?? source.encoding)
  for await (const chunk of all) yield Buffer.from(decode(chunk, false))
  yield Buffer.from(decode(new Uint8Array(), true))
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

/**
 * All of standard input as text, without its last line end. It waits for a slow writer.
 * @throws CommandExit if the text is too long or malformed.
 */
export async function readStandardInput(): Promise<string> {
  const parts: Uint8Array[] = []
  let bytes = 0
  for await (const chunk of asUtf8(process.stdin, { file: '-' })) {
    bytes += chunk.length
    if (bytes > textBytesMax) throw usage(`standard input is longer than ${textBytesMax} bytes`)
    parts.push(chunk)
  }
  return Buffer.concat(parts)
    .toString()
    .replace(/\r?\n$/, '')
}

/** @throws CommandExit, HarmonyError */
export function readTextFile(file: string): string {
  const bytes = readNamedFile(file)
  return decoderFor({ file }, markedIn(bytes))(bytes, true)
}

/** The code of a module. Node reads it as UTF-8, whatever its mark says. @throws CommandExit */
export const decodeModule = (file: string, bytes: Uint8Array): string => decoderFor({ file })(bytes, true)

/**
 * The first line of a file, where every character counts. So a byte-order mark, or an invisible
 * character at the end, is refused: a room may have it in its secret, and a peer that dropped it
 * would be locked out.
 * @param consequence What else a user must do who changes the file.
 * @throws CommandExit, HarmonyError
 */
export function readSecretFile(file: string, consequence = ''): string {
  const bytes = readNamedFile(file)
  const advice = `save it as UTF-8 without a mark${consequence}`
  const marked = markedIn(bytes)?.toUpperCase()
  if (marked !== undefined)
    throw usage(`${file} begins with the byte-order mark of ${marked}, which would be a part of the secret; ${advice}`)
  const head = bytes.subarray(0, bytes.indexOf(newline) + 1 || undefined)
  const line = firstLineOf(file, decoderFor({ file, advice })(head, true))
  // `echo secret > file` writes such a space in cmd.exe.
  const [last] = /[\s\p{Cc}\p{Cf}]$/u.exec(line) ?? []
  if (last === undefined) return line
  const code = last.codePointAt(0)!.toString(16).toUpperCase().padStart(4, '0')
  const what = last === ' ' ? 'a space' : `white space or an invisible character (U+${code})`
  throw usage(`the first line of ${file} ends in ${what}, which would be a part of the secret; remove it${consequence}`)
}

/** @throws CommandExit if that line is empty. */
export function firstLineOf(file: string, text: string): string {
  const [line = ''] = text.split(/\r?\n/, 1)
  if (line === '') throw usage(`${file} is empty`)
  return line
}
