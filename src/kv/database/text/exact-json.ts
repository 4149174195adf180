/**
 * JSON without silent rounding. `JSON.parse` turns 64-bit integers into the nearest double, so that
 * two ids may become one. Here an integer beyond 2^53 becomes `{"$bigint":"…"}`, which the tagged
 * form reads as a bigint, and a number too large for a double is an error.
 */
import type { Result } from '../../../platform.ts'
import { invalidValue } from './invalid.ts'

const mayBeInexact = /\d{16}|\de\+?\d{3}/i
const numberForm = /-?\d+(\.\d+)?(e[+-]?\d+)?/iy
const quote = 0x22
const backslash = 0x5c

export function parseJson(text: string): Result<unknown> {
  try {
    const value: unknown = JSON.parse(text)
    if (!mayBeInexact.test(text)) return { ok: true, value }
  } catch (error) {
    return invalidValue(error instanceof Error ? error.message : 'invalid JSON')
  }
  const exact = withExactNumbers(text)
  return exact.ok ? { ok: true, value: JSON.parse(exact.value) } : exact
}

/** @param text Valid JSON. */
function withExactNumbers(text: string): Result<string> {
  let out = ''
  let copied = 0
  for (let at = 0; at < text.length;) {
    const code = text.charCodeAt(at)
    if (code === quote) {
      at = stringEnd(text, at)
      continue
    }
    numberForm.lastIndex = at
    const [number, fraction, exponent] = isNumberStart(code) ? (numberForm.exec(text) ?? []) : []
    if (number === undefined) {
      at++
      continue
    }
    const value = Number(number)
    if (fraction === undefined && exponent === undefined) {
      if (!Number.isSafeInteger(value)) {
        out += `${text.slice(copied, at)}{"$bigint":"${number}"}`
        copied = at + number.length
      }
    } else if (!Number.isFinite(value)) return invalidValue(`${number.slice(0, 40)} is too large for a number`)
    at += number.length
  }
  return { ok: true, value: out + text.slice(copied) }
}

const isNumberStart = (code: number): boolean => code === 0x2d || (code >= 0x30 && code <= 0x39)

/** The index after the string that begins at `start`. */
function stringEnd(text: string, start: number): number {
  for (let at = start + 1; ; at++) {
    const code = text.charCodeAt(at)
    if (code === quote) return at + 1
    if (code === backslash) at++
  }
}

/** Whether `JSON.parse` would round a number in this text, or make it infinite. */
export function hasInexactNumber(text: string): boolean {
  if (!mayBeInexact.test(text)) return false
  try {
    JSON.parse(text)
  } catch {
    return false
  }
  const exact = withExactNumbers(text)
  return !exact.ok || exact.value !== text
}
