/**
 * Collects the pages of the site: all that links lead to from the README. A linked source file or
 * folder becomes a page, too, so the site needs no address of the repository.
 */
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'
import { fileURLToPath } from 'node:url'

export const repository = fileURLToPath(new URL('..', import.meta.url))

/** Code comes first, because it can look like a link. A code span may wrap. */
const codeOrLink = /```[\s\S]*?```|`(?:[^`\n]|\n(?!\n))*`|\]\((?![a-z]+:)([^)\s#]+)(#[^)\s]*)?\)/g
const isImage = path => /\.(png|svg|jpg)$/.test(path)
const isFolder = path => statSync(join(repository, path)).isDirectory()
const read = path => readFileSync(join(repository, path), 'utf8')

/** The page of a file or folder, below the root of the site. */
export function pageOf(path) {
  if (isImage(path)) return path
  if (path.endsWith('.md')) return path.replace(/README\.md$/, 'index.md')
  return `source/${path.replace(/[^\w/-]/g, '_')}.md`
}

/** Replaces the file of each relative link in a Markdown text. */
export const mapLinks = (text, change) =>
  text.replace(codeOrLink, (whole, link, heading = '', at) =>
    link === undefined ? whole : `](${change(link, text.slice(text.lastIndexOf('[', at) + 1, at))}${heading})`,
  )

/**
 * @param imports From `writeApi`. In the manual for users, a link from a public name to its source
 *   leads to its page in the API reference.
 */
export function writePages(folder, imports) {
  const exported = imports.flatMap(entry => entry.children)
  const paths = new Set(['README.md'])
  for (const path of paths) {
    const file = join(folder, pageOf(path))
    mkdirSync(dirname(file), { recursive: true })
    const follow = (link, label) => {
      const target = targetOf(path, link)
      const mayBeApi = /^docs\/(reference|guides|tutorials)\//.test(path) && target.endsWith('.ts')
      const generated = mayBeApi ? exported.find(({ name }) => label === `\`${name}\``)?.link : undefined
      if (generated === undefined) paths.add(target)
      return `./${posix.relative(posix.dirname(path), generated ?? pageOf(target))}`
    }
    if (isImage(path)) cpSync(join(repository, path), file)
    else writeFileSync(file, path.endsWith('.md') ? mapLinks(read(path), follow) : sourcePage(path))
  }
}

function targetOf(page, link) {
  const path = posix.join(posix.dirname(page), link).replace(/\/$/, '')
  if (!existsSync(join(repository, path))) throw new Error(`${page}: the link ${link} leads nowhere`)
  return existsSync(join(repository, path, 'README.md')) ? posix.join(path, 'README.md') : path
}

function sourcePage(path) {
  const text = isFolder(path) ? readdirSync(join(repository, path)).join('\n') : read(path).trimEnd()
  const language = /\.(tsx?|mjs|json|ya?ml)$/.exec(path)?.[1] ?? 'text'
  return `---\nsearch: false\naside: false\n---\n\n# ${path}\n\n~~~~${language}\n${text}\n~~~~\n`
}
