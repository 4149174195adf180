/** Runs the code that the guides print against the sources, so that tests need no copy of it. */
import { readFileSync } from 'node:fs'
import ts from 'typescript'
import * as zod from 'zod'
import * as harmonydb from '../../../platform/node/entry.ts'
import { examplesIn, root } from '../../manual/markdown.ts'

/** The text of the first sample after `heading` that contains `part`. */
export function sampleOf(page: string, heading: string, part = ''): string {
  const markdown = readFileSync(`${root}${page}`, 'utf8')
  const at = markdown.indexOf(`# ${heading}\n`)
  const sample = at < 0 ? undefined : examplesIn(page, markdown.slice(at)).find(({ text }) => text.includes(part))
  if (sample === undefined) throw new Error(`${page} has no such sample under "${heading}"`)
  return sample.text
}

/** @param modules What the sample imports, besides HarmonyDB and zod. */
export function exportsOf<T>(text: string, modules: Readonly<Record<string, unknown>> = {}): T {
  const compilerOptions = { target: ts.ScriptTarget.ES2022, module: ts.ModuleKind.CommonJS }
  const { outputText } = ts.transpileModule(text, { compilerOptions })
  const known: Record<string, unknown> = { harmonydb, zod, ...modules }
  const exported = {}
  new Function('require', 'exports', outputText)((name: string) => known[name], exported)
  return exported as T
}
