/**
 * The breaks that the changelog declares. Each entry under "Before you upgrade" says what breaks,
 * and then what to do:
 *
 *   - The option `durability` is gone. **Upgrade:** delete it.
 *
 * The code before "**Upgrade:**" names what may differ from the last release: a type with that
 * name, and a sample that has that code. The step names nothing, because it cites what still works.
 */

const stepMark = '**Upgrade:**'

interface Entry {
  readonly line: number
  text: string
}

export interface Breaks {
  /** Whether an entry has this word in its code: an export, a member or a string of a union. */
  names(word: string): boolean
  /** Whether a sample has the code of an entry, outside its comments and not behind a dot. */
  areIn(sample: string): boolean
}

export function declaredBreaks(changelog: string): Breaks {
  const spans = openEntries(changelog)
    .filter(hasStep)
    .flatMap(({ text }) => [...text.split(stepMark)[0]!.matchAll(/`([^`]+)`/g)])
    .map(match => match[1]!.replace(/\s+/g, ' ').replace(/(?<=\w)\(\)$/, ''))
  const words = new Set(spans.flatMap(span => span.match(/[\w$-]+/g) ?? []))
  const patterns = spans.map(span => new RegExp(`(?<![\\w.-])${span.replace(/\W/g, '\\$&')}(?![\\w-])`))
  return {
    names: word => words.has(word),
    areIn(sample) {
      const code = sample.replace(/(^|\s)\/\/.*/g, '').replace(/\s+/g, ' ')
      return patterns.some(pattern => pattern.test(code))
    },
  }
}

export function entriesWithoutStep(changelog: string): { path: string; line: number; message: string }[] {
  const message = `this entry has no upgrade step; end it with "${stepMark}" and what a user must do`
  return openEntries(changelog)
    .filter(entry => !hasStep(entry))
    .map(({ line }) => ({ path: 'CHANGELOG.md', line, message }))
}

const hasStep = ({ text }: Entry): boolean => /\S/.test(text.split(stepMark)[1] ?? '')

/** Each item and each paragraph under that heading of the open section is an entry. */
function openEntries(changelog: string): Entry[] {
  const entries: Entry[] = []
  let [section, heading, previous] = ['', '', '']
  for (const [at, text] of changelog.split(/\r?\n/).entries()) {
    // On the branch of a patch, the section of the patched release is still open, too.
    if (/^## /.test(text) && section !== '') break
    if (/^## /.test(text)) section = text
    if (/^###? /.test(text)) heading = text
    const isProse = /^\s*[^#\s]/.test(text)
    if (isProse && /before you upgrade/i.test(heading) && section.includes('(unreleased)')) {
      const begins = /^([-*+]|\d+\.) /.test(text) || (previous === '' && /^\S/.test(text))
      if (begins || entries.length === 0) entries.push({ line: at + 1, text })
      else entries.at(-1)!.text += `\n${text}`
    }
    previous = isProse ? text : ''
  }
  return entries
}
