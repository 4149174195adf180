/**
 * The examples of the documentation, as its tests take them: every fenced block in README.md and
 * docs/. The words after the language say how a block runs:
 *
 *   ts           in Node, in a directory of its own
 *   ts page      the same, and all such blocks of a page are one program
 *   tsx page     React components that build on that program; they run with it in a browser
 *   ts tab       on a page in a browser
 *   ts tabs      on two pages of one browser at once
 *   ts browsers  in several browsers, of which the later ones open the address that the first shows
 *   ts guest     in Node, as a guest of the host that the page's first `sh serves` block starts
 *   ts file      a file in the directory of the page's `sh serves`; its first line has the name
 *   sh           in a directory of its own, with `npx harmonydb`
 *   sh serves    the same; the last command runs until it is stopped
 *   sh beside    in the directory of the page's first `sh serves` block, while that runs
 *   tsx          React components that stand alone; they run in a browser
 *   js recipe    a file of the app under its heading; also `jsx`, `ts`, `tsx`, `svelte`, `html`
 *   sh recipe    installs, builds and serves that app
 *   ts tutorial  a file of the reader's project; also `tsx`, `js`, `jsonc` and `html`
 *   sh tutorial  commands in that project, which the tests in test/apps follow step by step;
 *                the tests `guide-servers` and `cloudflare-guide` follow those of their guides
 *
 * A third word, as in `ts page search`, names a program, so that a page can have several.
 *
 * A comment behind a `console.log(…)` is what it prints.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import ts from 'typescript'

export const root = fileURLToPath(new URL('../..', import.meta.url))

export interface Example {
  /** `docs/keys/watch.md:7`: the line of its fence. */
  readonly place: string
  /** `ts`, `ts tabs`, `sh serves`… */
  readonly kind: string
  readonly text: string
  /** The third word of a `page` block. */
  readonly name?: string | undefined
}

const kinds = new Set([
  ...['ts', 'ts tab', 'ts tabs', 'ts browsers', 'ts guest', 'ts file', 'tsx'],
  ...['sh', 'sh serves', 'sh beside'],
  ...['ts page', 'tsx page'],
  ...['js recipe', 'jsx recipe', 'ts recipe', 'tsx recipe', 'svelte recipe', 'html recipe', 'sh recipe'],
  ...['ts tutorial', 'tsx tutorial', 'js tutorial', 'jsonc tutorial', 'html tutorial', 'sh tutorial'],
])
/** Blocks that show text, and are not run. */
const texts = new Set(['', 'http', 'text', 'json', 'nginx', 'yaml'])

/** @throws Where a block names no way to run it: it would be left out silently. */
export function examplesIn(page: string, markdown: string): Example[] {
  const found: Example[] = []
  let block: { readonly place: string; readonly kind: string; readonly lines: string[] } | undefined
  for (const [at, line] of markdown.split('\n').entries()) {
    const fence = /^\s*```(.*)$/.exec(line)
    if (fence === null) block?.lines.push(line)
    else if (block === undefined) block = { place: `${page}:${at + 1}`, kind: fence[1] ?? '', lines: [] }
    else {
      const { place, lines } = block
      const [, kind = block.kind, name] = /^(tsx? page) ([\w-]+)$/.exec(block.kind) ?? []
      const text = lines.join('\n')
      if (kinds.has(kind)) found.push({ place, kind, text, name })
      else if (!texts.has(kind)) throw new Error(`${place}: no test knows how to run "${kind}"`)
      block = undefined
    }
  }
  if (block !== undefined) throw new Error(`${block.place}: this block has no end`)
  return withPagesJoined(found)
}

function withPagesJoined(blocks: readonly Example[]): Example[] {
  const joined = (kind: string, parts: readonly Example[]): Example[] =>
    parts.some(part => part.kind === kind)
      ? [{ place: parts[0]!.place, kind, text: parts.map(({ text }) => text).join('\n\n'), name: parts[0]!.name }]
      : []
  const all = blocks.filter(({ kind }) => kind === 'ts page' || kind === 'tsx page')
  const programs = [...new Set(all.map(({ name }) => name))].flatMap(name => {
    const parts = all.filter(block => block.name === name)
    const inNode = parts.filter(({ kind }) => kind === 'ts page')
    return [...joined('ts page', inNode), ...joined('tsx page', parts)]
  })
  return [...blocks.filter(block => !all.includes(block)), ...programs]
}

/** The texts of README.md and of every page in docs/, by their paths. */
export type Manual = Readonly<Record<string, string>>

export function readManual(checkout = root): Manual {
  const pages = readdirSync(join(checkout, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter(name => name.endsWith('.md'))
    .map(name => `docs/${name.replaceAll('\\', '/')}`)
  return Object.fromEntries(
    ['README.md', ...pages.sort()].map(page => [page, readFileSync(join(checkout, page), 'utf8')]),
  )
}

export const examplesOf = (manual: Manual, ...wanted: readonly string[]): Example[] =>
  Object.entries(manual)
    .flatMap(([page, text]) => examplesIn(page, text))
    .filter(({ kind }) => wanted.includes(kind))

export const readExamples = (...wanted: readonly string[]): Example[] => examplesOf(readManual(), ...wanted)

/** The path that the comment in the first line of a file names. */
export const pathOf = ({ text }: Example): string => /^(?:\/\/|<!--) (\S+)/.exec(text)![1]!

export const asJavaScript = (text: string): string =>
  ts
    .transpileModule(text, {
      compilerOptions: { target: ts.ScriptTarget.ES2022, module: ts.ModuleKind.ESNext },
    })
    .outputText.replace(/^"use strict";\n/, '')

/** What its comments say that it prints, in order. */
export const promised = (text: string): string[] =>
  [...text.matchAll(/console\.log\(.*\) \/\/ (.+)$/gm)].map(match => match[1] ?? '')

/** The lines promised that were not printed, in their order, among others. */
export function missing(lines: readonly string[], printed: readonly string[]): string[] {
  let at = 0
  return lines.filter(line => {
    const found = printed.indexOf(line, at)
    if (found >= 0) at = found + 1
    return found < 0
  })
}
