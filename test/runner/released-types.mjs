/**
 * Unpacks each release's `types.br` into its folder, because compilers read only files. Git ignores
 * the result. The runner cannot load TypeScript, so this does not use `released/fixture.ts`.
 */
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { deserialize } from 'node:v8'
import { brotliDecompressSync } from 'node:zlib'

const released = join(import.meta.dirname, '../released')

export function unpackReleasedTypes() {
  for (const release of readdirSync(released)) {
    const packed = join(released, release, 'types.br')
    if (!existsSync(packed)) continue
    for (const [name, bytes] of Object.entries(deserialize(brotliDecompressSync(readFileSync(packed))))) {
      const path = join(released, release, name)
      // Another job may be reading it.
      if (!existsSync(path) || !readFileSync(path).equals(bytes)) writeFileSync(path, bytes)
    }
  }
}
