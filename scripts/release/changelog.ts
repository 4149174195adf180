/** Dates the open section of the changelog, and opens the next one. */

export interface Dating {
  readonly version: string
  /** Of the dated section. */
  readonly heading: string
  readonly next: string
}

const openHeading = (version: string): string => `## ${version} (unreleased)`

/**
 * @param released The changelog of the released commit. The dated section gets its entries, and
 *   later ones go to the next section.
 */
export function datedChangelog(present: string, released: string, { version, heading, next }: Dating): string {
  const { before, body, after } = openSection(present, version)
  const dated = openSection(released, version).body
  if (dated === '') throw new Error(`CHANGELOG.md has nothing under "${openHeading(version)}"; say what has changed`)
  const blocks = [before, openHeading(next), laterEntries(body, dated), `## ${heading}`, dated, after]
  return `${blocks.filter(block => block !== '').join('\n\n')}\n`
}

function openSection(changelog: string, version: string): Record<'before' | 'body' | 'after', string> {
  const [before = '', first = '', ...older] = changelog.split(/^(?=## )/m)
  const heading = openHeading(version)
  if (!first.startsWith(heading))
    throw new Error(`the first section of CHANGELOG.md must be "${heading}", not "${first.split('\n')[0]}"`)
  return { before: before.trim(), body: first.slice(heading.length).trim(), after: older.join('').trim() }
}

/** Headings, paragraphs and list items, each with the line breaks after it. */
const blocksOf = (text: string): string[] => text.split(/^(?=- |### )|(?<=\n\n)(?=\S)/m)

const isHeading = (block: string): boolean => block.startsWith('### ')

/** An entry that was only wrapped again is the same entry. */
const wordsOf = (block: string): string => block.trim().replace(/\s+/g, ' ')

function laterEntries(body: string, dated: string): string {
  const known = new Set(blocksOf(dated).map(wordsOf))
  return body
    .split(/^(?=### )/m)
    .map(group => blocksOf(group).filter(block => isHeading(block) || !known.has(wordsOf(block))))
    .filter(blocks => !blocks.every(isHeading))
    .map(blocks => blocks.join('').trim())
    .join('\n\n')
}
