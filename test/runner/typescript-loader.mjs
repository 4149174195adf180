/**
 * Lets Node load TypeScript, for the sources under test (`vitest.config.ts`). In the modules that
 * Vitest loads itself, each use of an import is a call of a getter: simulations take a fifth more
 * time in them.
 *
 * What esbuild makes of a file is kept for the next processes, because most parts of `npm test`
 * start two: it is half of the time that they need to load the sources.
 */
import { createHash } from 'node:crypto'
import { mkdir, readFile, rename, writeFile } from 'node:fs/promises'
import { register } from 'node:module'
import { join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { isMainThread } from 'node:worker_threads'

if (isMainThread) {
  register(import.meta.url)
  process.setSourceMapsEnabled(true)
}

const root = join(import.meta.dirname, '../..')
const kept = join(root, 'node_modules/.cache/harmonydb-test-sources')

/** Node calls this in a thread of its own. */
export async function load(url, context, next) {
  if (!/\.ts(?:\?|$)/.test(url)) return next(url, context)
  const path = fileURLToPath(url)
  const text = await readFile(path)
  const place = join(kept, relative(root, path).replace(/\W/g, '-'))
  // At the end, because the source map counts lines.
  const mark = `\n// ${createHash('sha256').update(path).update(text).digest('hex')}`
  let source = await readFile(place, 'utf8').catch(() => '')
  if (!source.endsWith(mark)) {
    source = (await transformed(path, text)) + mark
    await mkdir(kept, { recursive: true })
    // Other processes may write and read the same file.
    const whole = `${place}.${process.pid}`
    await writeFile(whole, source)
    await rename(whole, place)
  }
  return { format: 'module', source, shortCircuit: true }
}

async function transformed(sourcefile, text) {
  const { transform } = await import('esbuild')
  const { code } = await transform(text, { loader: 'ts', target: 'node20', sourcefile, sourcemap: 'inline' })
  return code
}
