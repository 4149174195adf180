/** What the source text of `migrate` does with a field. No run shows a comparison with `===`. */
import type { Path } from '../format/values.ts'
import { wordsOf } from './without-base.ts'

/** A name is discarded if it occurs only in `delete`, or in a pattern whose variable is unused. */
export function mentionOf(source: string, path: Path): 'none' | 'discarded' | 'used' {
  const name = path.at(-1)
  const countOf = (word: unknown, text: string): number => wordsOf(text).filter(one => one === word).length
  if (countOf(name, source) === 0) return 'none'
  const discards = source.matchAll(/[{,]\s*([\w$]+)(?:\s*:\s*([\w$]+))?\s*(?=[,}])|delete [\w$.]+\.([\w$]+)/g)
  const unused = [...discards].filter(
    ({ 1: key, 2: variable = key, 3: deleted, index }) =>
      deleted === name ||
      (key === name && countOf(variable, source.slice(0, index) + unshadowed(source.slice(index), variable!)) === 1),
  )
  return unused.length === countOf(name, source) ? 'discarded' : 'used'
}

/** The text without the arrow functions that have this parameter. A minifier reuses names. */
function unshadowed(text: string, variable: string): string {
  const arrow = [...text.matchAll(/(?:\([^()=]*\)|[\w$]+)\s*=>/g)].find(([head]) => wordsOf(head).includes(variable))
  if (arrow === undefined) return text
  let end = arrow.index + arrow[0].length
  for (let depth = 0; end < text.length && (depth > 0 || !',;:)]}\n'.includes(text[end]!)); end++)
    depth += Number('([{'.includes(text[end]!)) - Number(')]}'.includes(text[end]!))
  return text.slice(0, arrow.index) + unshadowed(text.slice(end), variable)
}
