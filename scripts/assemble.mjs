/**
 * Assembles the WebAssembly of the page codec. `node scripts/assemble.mjs` writes the program next
 * to its source; a test compares the two. So builds need no tools.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { argv } from 'node:process'
import { fileURLToPath } from 'node:url'
import loadWabt from 'wabt'

const folder = new URL('../src/engine/storage/page-file/', import.meta.url)

/** The file that holds the program. */
export async function programFile() {
  const { parseWat } = await loadWabt()
  const source = parseWat('page-codec.wat', readFileSync(new URL('page-codec.wat', folder), 'utf8'))
  const program = Buffer.from(source.toBinary({}).buffer).toString('base64')
  const lines = [
    '/** `page-codec.wat` as WebAssembly, in base64. Written by `node scripts/assemble.mjs`. */',
    'export const program =',
    `  '${program}'`,
    '',
  ]
  return lines.join('\n')
}

if (argv[1] === fileURLToPath(import.meta.url))
  writeFileSync(new URL('page-codec-program.ts', folder), await programFile())
