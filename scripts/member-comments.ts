/**
 * Removes the comments of class members, which esbuild keeps unless it joins all lines. They take
 * 350 kB of the package, and the declarations have those that users need.
 */
import type { Options } from 'tsup'

export const withoutMemberComments: NonNullable<Options['plugins']>[number] = {
  name: 'member-comments',
  renderChunk: code => ({ code: code.replace(/^ +\/\*\*\s.*?\*\/\n/gms, '') }),
}
