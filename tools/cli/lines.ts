/**
 * Splits a stream of bytes into lines, holding one line in memory. A line over the limit is
 * reported and skipped.
 */

export type Line =
  { readonly number: number; readonly text: string } | { readonly number: number; readonly problem: string }

const newline = 0x0a
const carriageReturn = 0x0d

/**
 * The lines of a stream from `asUtf8`, numbered from 1, without `\n` or `\r\n`. The last line needs
 * no line end.
 */
export async function* linesOf(chunks: AsyncIterable<Uint8Array>, lineBytesMax: number): AsyncGenerator<Line> {
  let parts: Uint8Array[] = []
  let bytes = 0
  let number = 1
  const finish = (): Line => {
    const line = bytes > lineBytesMax ? tooLong(number, lineBytesMax) : joinLine(number, parts)
    parts = []
    bytes = 0
    number++
    return line
  }
  for await (const chunk of chunks) {
    let from = 0
    for (let at = chunk.indexOf(newline); at >= 0; at = chunk.indexOf(newline, from)) {
      bytes += at - from
      if (bytes <= lineBytesMax) parts.push(chunk.subarray(from, at))
      yield finish()
      from = at + 1
    }
    bytes += chunk.length - from
    if (bytes <= lineBytesMax) parts.push(chunk.subarray(from))
    else parts = []
  }
  if (bytes > 0) yield finish()
}

export function joinLine(number: number, parts: readonly Uint8Array[]): Line {
  const whole = Buffer.concat(parts)
  const text = whole.toString('utf8', 0, whole.at(-1) === carriageReturn ? whole.length - 1 : whole.length)
  // Files that were joined by `cat` have a byte-order mark each.
  return { number, text: text.replace(/^\ufeff/, '') }
}

export const tooLong = (number: number, lineBytesMax: number): Line => ({
  number,
  problem: `longer than ${lineBytesMax} bytes`,
})
