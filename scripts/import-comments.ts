/**
 * Tells the bundlers of users to leave the import of an address alone, in
 * `src/kv/database/layers/load-part.ts`. esbuild removes the comments that say so with the white
 * space.
 */
import type { Options } from 'tsup'

export const importComments: NonNullable<Options['plugins']>[number] = {
  name: 'import-comments',
  renderChunk: code => ({ code: code.replace(/\bimport\((?=`\$\{)/g, '$&/*webpackIgnore:true*//*@vite-ignore*/') }),
}
