/**
 * Bundles code for `new Worker` or `import`, optionally with a mutation: a fault that a test must
 * detect.
 */
import { readFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { build, type Plugin } from 'esbuild'
import { expect } from 'vitest'

export interface Mutation {
  /** The path from the root, with slashes. */
  readonly file: string
  /** Each `from` must occur exactly once in the file. */
  readonly edits: readonly (readonly [from: string, to: string])[]
}

const root = join(import.meta.dirname, '../..')
const scripts: string[] = []
export const removeBundles = (): Promise<unknown> => Promise.all(scripts.map(script => rm(script, { force: true })))

/** Fails if the code has changed so that the mutation no longer fits. */
export function expectToApply({ file, edits }: Mutation): void {
  const text = readFileSync(join(root, file), 'utf8')
  for (const [from] of edits) expect(text.split(from), from).toHaveLength(2)
}

/** An esbuild plugin that applies the mutation. */
export const mutating = (mutation: Mutation): Plugin => ({
  name: 'mutate',
  setup({ onLoad }) {
    expectToApply(mutation)
    onLoad({ filter: new RegExp(`${mutation.file.replaceAll('/', '[\\\\/]')}$`) }, ({ path }) => {
      let contents = readFileSync(path, 'utf8')
      for (const [from, to] of mutation.edits) contents = contents.replace(from, to)
      return { contents, loader: 'ts' }
    })
  },
})

/**
 * @param entry The path from the root.
 * @param mutations Of different files.
 */
export async function bundle(entry: string, ...mutations: readonly Mutation[]): Promise<string> {
  const script = join(root, `node_modules/.cache/mutated-${process.pid}-${scripts.length}.mjs`)
  scripts.push(script)
  await build({
    absWorkingDir: root,
    entryPoints: [entry],
    bundle: true,
    platform: 'node',
    format: 'esm',
    packages: 'external',
    plugins: mutations.map(mutating),
    outfile: script,
  })
  return script
}
