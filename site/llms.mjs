/**
 * The site for language models: each page as Markdown beside its HTML, `llms.txt` with links to
 * them, and `llms-full.txt` with the text of the manual and the API reference.
 */
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { contents } from './contents.mjs'
import { mapLinks, repository } from './pages.mjs'

const pagesIn = ({ items }) => items.flatMap(item => (item.items === undefined ? item : pagesIn(item)))

/** @param imports From `writeApi`. */
export function writeLlmsFiles({ pages, dist, imports, base = '/' }) {
  cpSync(pages, dist, { recursive: true, filter: path => !path.endsWith('.json') })
  const { description } = JSON.parse(readFileSync(join(repository, 'package.json'), 'utf8'))
  const head = `# HarmonyDB\n\n> ${description}`
  const sections = [
    { text: 'Overview', items: [{ text: 'README', link: '/index.md', note: 'what it is, and how to install it' }] },
    ...contents(),
    {
      text: 'API',
      items: [{ text: 'API reference', link: '/api/index.md', note: 'each call, with a link to its page' }],
    },
  ]
  const withAddresses = (text, page) => mapLinks(text, link => posix.join(base, posix.dirname(page), link))
  const write = (name, parts) => writeFileSync(join(dist, name), `${[head, ...parts].join('\n\n')}\n`)

  const lineOf = ({ text, link, note }) =>
    `- [${text}](${posix.join(base, link)})${note && `: ${note.replace(/\[(.*?)\]\(.*?\)/g, '$1')}`}`
  write(
    'llms.txt',
    sections.map(section => `## ${section.text}\n\n${pagesIn(section).map(lineOf).join('\n')}`),
  )

  const all = [...sections.flatMap(pagesIn), ...imports.flatMap(entry => entry.children)]
  const textOf = link =>
    `---\n\nSource: ${posix.join(base, link)}\n\n${withAddresses(readFileSync(join(pages, link), 'utf8').trim(), link)}`
  write('llms-full.txt', [...new Set(all.map(page => page.link))].map(textOf))
}
