/** The table of contents, from the headings and lists of the manual's index. */
import { readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { pageOf, repository } from './pages.mjs'

/** Groups as `{ text, items }`. An item is a group again, or `{ text, link, note }`. */
export function contents() {
  const groups = []
  let items = []
  const index = readFileSync(join(repository, 'docs/README.md'), 'utf8')
  for (const line of index.replace(/\n +/g, ' ').split('\n')) {
    const [, depth, heading] = /^(###?) (.*)/.exec(line) ?? []
    const [, text, link, note = ''] = /^(?:-|\d+\.) \[(.*?)\]\((.*?)\)(?:: (.*))?/.exec(line) ?? []
    if (link !== undefined) items.push({ text, link: `/${pageOf(posix.join('docs', link))}`, note })
    if (heading === undefined) continue
    items = []
    if (depth === '##') groups.push({ text: heading, items })
    else groups.at(-1).items.push({ text: heading, items })
  }
  return groups
}
