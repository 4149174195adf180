/** The text and the samples of docs/rooms/witness.md, for the tests that follow it. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { examplesIn, root } from '../../manual/markdown.ts'

const page = 'docs/rooms/witness.md'

export function sectionOf(heading: string): string {
  const section = readFileSync(`${root}${page}`, 'utf8')
    .split(/^##+ /m)
    .find(text => text.startsWith(`${heading}\n`))
  assert(section, `${page} has no section "${heading}"`)
  return section
}

export const blocksOf = (heading: string): string[] => examplesIn(page, sectionOf(heading)).map(({ text }) => text)
