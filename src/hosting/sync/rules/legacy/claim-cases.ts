/**
 * Finds whether the source text of a function has a case for an empty claim. No run tells `org`
 * from `org === null ? null : org`, nor from `org ?? null` behind a schema. Code that means the
 * empty value tests the claim, and also writes that value out.
 */
import { bare } from './operands.ts'

const textsAndComments = /(['"])(?:\\.|(?!\1)[^\\\n])*\1|`(?:\\.|[^\\`])*`|\/\*[\s\S]*?\*\/|\/\/.*/g
const tests =
  /(?<prefix>!|\bif\s*\()?(?:[\w$]+\??\.)*(?<name>[\w$]+)\s*(?<next>(?:\?\?|\|\||[!=]==?|\)[\s{]*return)\s*(?:null\b|'')|\?(?![.?])|&&|\))?/g
const literals = /(?:(?<other>[!=]=|\?\?|\|\||\breturn)|[{,]\s*(?<key>[\w$]+)\s*:)?\s*(?<value>\bnull\b|'')/g

/** Without comments and texts, except for empty texts, and with `.org` for `['org']`. */
const codeOf = (source: string): string =>
  source
    .replace(/(?<=[\w$)\]])\[(['"`])([^'"`\n]+)\1]/g, (_, __, key) => `.${bare(key)}`)
    .replace(textsAndComments, text => (/^['"`]{2}$/.test(text) ? "''" : ' '))

/**
 * `compared`: the test also tells the empty value from an absent claim.
 * @param empty `null` or `''`.
 * @param fields Those for which a lookup has that value.
 */
export function caseOf(
  source: string,
  claim: string,
  empty: unknown,
  fields: readonly (string | undefined)[],
): 'compared' | 'tested' | undefined {
  const [code, literal] = [codeOf(source), empty === null ? 'null' : "''"]
  const keys = ['eq', ...fields].map(bare)
  const isWritten = [...code.matchAll(literals)].some(
    ({ groups }) => groups!.value === literal && !groups!.other && keys.includes(bare(groups!.key ?? 'eq')),
  )
  // A pattern may rename the claim, as a minifier does.
  const renamed = [...code.matchAll(/([\w$]+)\s*:\s*([\w$]+)\s*[,}]/g)].filter(([, key]) => bare(key) === bare(claim))
  const names = [claim, ...renamed.map(([, , variable]) => variable)].map(bare)
  const found = [...code.matchAll(tests)].flatMap(({ groups }) => {
    const { prefix, name, next = '' } = groups!
    const isTest = prefix === '!' || (next === ')' ? prefix : ['?', '&&'].includes(next) || next.endsWith(literal))
    const isFallback = next.endsWith(literal) && !next.includes('=')
    return isTest && (isWritten || isFallback) && names.includes(bare(name)) ? [next] : []
  })
  return found.some(next => next.includes('=')) ? 'compared' : found.length > 0 ? 'tested' : undefined
}
