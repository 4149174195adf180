import { readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { slug } from 'github-slugger'
import { defineConfig } from 'vitepress'
import { pageOf, repository } from '../pages.mjs'

/** From the headings and lists of the manual's index, so that the two cannot differ. */
function sidebar() {
  const groups = []
  let items = []
  for (const line of readFileSync(join(repository, 'docs/README.md'), 'utf8').split('\n')) {
    const [, depth, heading] = /^(###?) (.*)/.exec(line) ?? []
    const [, text, link] = /^(?:-|\d+\.) \[(.*?)\]\((.*?)\)/.exec(line) ?? []
    if (link !== undefined) items.push({ text, link: `/${pageOf(posix.join('docs', link))}` })
    if (heading === undefined) continue
    items = []
    if (depth === '##') groups.push({ text: heading, items, collapsed: groups.length > 1 })
    else groups.at(-1).items.push({ text: heading, items })
  }
  return groups
}

/** Users search the manual. The pages for contributors would crowd it out. */
function searchedText(source, page, markdown) {
  const isSearched = !/^(docs\/internals|src|test|source)\//.test(page.relativePath)
  return isSearched ? markdown.render(source, page) : ''
}

export default defineConfig({
  title: 'HarmonyDB',
  description: 'An embedded, replicated database for browsers and Node',
  srcDir: '.pages',
  outDir: 'dist',
  ignoreDeadLinks: 'localhostLinks',
  // The pages are GitHub's Markdown: its anchors, and no Vue in the text.
  markdown: {
    anchor: { slugify: slug },
    attrs: { disable: true },
    languageAlias: { mjs: 'js' },
    config(markdown) {
      markdown.renderer.rules.code_inline = (tokens, at) =>
        `<code v-pre>${markdown.utils.escapeHtml(tokens[at].content)}</code>`
    },
  },
  // On a phone a table scrolls sideways, and its cells would have one word a line.
  head: [['style', {}, '@media (max-width: 640px) { .vp-doc td + td { min-width: 12em } }']],
  vite: { build: { chunkSizeWarningLimit: 1024 } },
  themeConfig: {
    nav: [
      { text: 'Manual', link: '/docs/' },
      { text: 'Examples', link: '/examples/' },
      { text: 'Changelog', link: '/CHANGELOG' },
    ],
    sidebar: sidebar(),
    outline: [2, 3],
    search: { provider: 'local', options: { detailedView: true, _render: searchedText } },
  },
})
