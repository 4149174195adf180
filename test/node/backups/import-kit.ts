/** Imports a text into a collection, and returns what `harmonydb import` has stored and said. */
import { writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type Ended, linesOf, runHere } from '../cli-kit.ts'

const urlOf = (name: string) => JSON.stringify(pathToFileURL(createRequire(import.meta.url).resolve(name)).href)
const libraries = { z: '{ z }', z3: '{ z as z3 }', v: '* as v', ark: '{ type as ark }' }
const packages = { z: 'zod', z3: 'zod/v3', v: 'valibot', ark: 'arktype' }

/** @param schema The source of the schema of "items". It may use `z`, `z3`, `v` and `ark`. */
export function rulesIn(folder: string, schema: string): [string, string] {
  const used = (['z', 'z3', 'v', 'ark'] as const).filter(name => new RegExp(`\\b${name}[.(]`).test(schema))
  const imports = used.map(name => `import ${libraries[name]} from ${urlOf(packages[name])}\n`).join('')
  const file = join(folder, 'rules.mjs')
  writeFileSync(
    file,
    `${imports}export default { version: 1, strict: true, access: 'guest', collections: { items: { key: 'id', schema: ${schema} } } }`,
  )
  return ['--rules', file]
}

export type Command = (args: readonly string[]) => Promise<Ended>

export const itemsIn = (folder: string): string[] => ['--collection', 'items', '--dir', join(folder, 'db')]

/** The field `v` of each document. A date is its ISO text, without the time at midnight. */
export async function valuesIn(folder: string, command: Command = runHere): Promise<unknown[]> {
  const { out } = await command(['scan', '--json', ...itemsIn(folder)])
  const plain = (_: string, value: { $date?: string } | null) => value?.$date?.replace('T00:00:00.000Z', '') ?? value
  return linesOf(out).flatMap(line => (line === '' ? [] : [JSON.parse(line, plain).document.v]))
}

export async function importInto(folder: string, text: string, args: readonly string[], command: Command = runHere) {
  writeFileSync(join(folder, 'input'), text)
  const { status, err } = await command(['import', join(folder, 'input'), ...itemsIn(folder), ...args])
  return { status, err, values: await valuesIn(folder, command) }
}

/** A file with the columns `id` and `v`. */
export function csvOf(values: readonly unknown[], separator = ','): string {
  const cell = (v: unknown) => (typeof v === 'object' ? JSON.stringify(v) : `${v}`).replaceAll('"', '""')
  return [`id${separator}v`, ...values.map((v, id) => `${id}${separator}"${cell(v)}"`)].join('\n')
}

export const jsonOf = (values: readonly unknown[]): string =>
  values.map((v, id) => `${JSON.stringify({ id, v })}\n`).join('')
