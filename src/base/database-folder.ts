/** The name of a database's folder, in Node and in the origin private file system. */
import { sha256 } from '@noble/hashes/sha2.js'
import { isPlainName } from './database-name.ts'
import { hexEncode } from './hex.ts'
import { encodeText } from './text.ts'

/**
 * A plain name is its own folder. Any other gets a digest, because file systems limit lengths, and
 * some ignore case. The result is longer than every plain name, so the two kinds never collide.
 */
export const folderOf = (name: string): string =>
  isPlainName(name) ? name : `${name.slice(0, 24).replace(/\W/g, '_')}-${hexEncode(sha256(encodeText(name)))}`
