/**
 * Finds where the source text of a function tests an empty claim. No run tells `org` from
 * `org === null ? null : org`, nor from `org ?? null` behind a schema.
 */
import { bare } from './operands.ts'

export interface Case {
  /** The claim, as `bare` gives it. */
  readonly name: string
  /** The test also tells the empty value from an absent claim. */
  readonly isComparison: boolean
}

const comments = /\/\*[\s\S]*?\*\/|(?<!:)\/\/.*/g
/** `{ org } = parse(who.claims)` and `claims: { org }`, but not the result of a lookup. */
const bindings =
  /([\w$]+|\{[^=;]*\})\s*=(?![=>]|[^;\n]*collections)[^;\n]*(?:claims|\bwho\b(?!\.id))|claims\s*:\s*([\w$]+|\{[^}]*)/gi
/** A name with its owners, such as `who.claims.org`, and what stands before and after it. */
const tests =
  /(?<before>!|\bif\s*\(|[.'"/])?(?<path>[\w$]+(?:\??\.[\w$]+)*)['"\]\s]*(?=(?<sign>\?\?|\|\||[!=]==?)\s*(?<value>null\b|''|"")|(?<after>\?(?![.?])|&&|\))|)/g

const wordsOf = (text = ''): string[] => text.match(/[\w$]+/g) ?? []

/** @param empty `null` or `''`. */
export function casesIn(source: string, empty: unknown): Case[] {
  const code = source.replace(comments, '')
  const holders = new Set([
    'claims',
    ...[...code.matchAll(bindings)].flatMap(([, own, inner]) => wordsOf(own ?? inner)),
  ])
  return [...code.matchAll(tests)].flatMap(({ groups }) => {
    const { before = '', path, sign, value, after } = groups!
    const words = wordsOf(path)
    const isCondition = before === '!' || (after === ')' ? before.startsWith('if') : after !== undefined)
    const isTested = value === undefined ? isCondition : (value === 'null') === (empty === null)
    // The owner in `parse(claims).org` and in `claims['org']` is not part of the path.
    const isClaim = /[.'"/]/.test(before) || words.some(word => holders.has(word))
    return isTested && isClaim ? [{ name: bare(words.at(-1)), isComparison: sign?.includes('=') === true }] : []
  })
}
