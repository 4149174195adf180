/** Dates the changelog's section for a release. */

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
  const dated = releasedEntries(released, version)
  const blocks = [before, openHeading(next), laterEntries(body, dated), `## ${heading}`, dated, after]
  return `${blocks.filter(block => block !== '').join('\n\n')}\n`
}

/**
 * Adds the section of a patch that was made on another branch.
 * @param patched The release that the patch follows. Its section comes next.
 */
export function withPatchSection(
  present: string,
  released: string,
  { version, heading }: Omit<Dating, 'next'>,
  patched: string,
): string {
  const sections = present.split(/^(?=## )/m)
  const at = sections.findIndex(section => section.startsWith(`## ${patched} (`))
  if (at < 0) throw new Error(`CHANGELOG.md has no section for ${patched}, which ${version} follows`)
  return sections.toSpliced(at, 0, `## ${heading}\n\n${releasedEntries(released, version)}\n\n`).join('')
}

function releasedEntries(changelog: string, version: string): string {
  const { body } = openSection(changelog, version)
  if (body === '') throw new Error(`CHANGELOG.md has nothing under "${openHeading(version)}"; say what has changed`)
  return body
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
