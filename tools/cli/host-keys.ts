/** The keys of `harmonydb host`: making one, and reading them from a file or the environment. */
import { writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { nodeRandom } from '../../platform/node/host.ts'
import { systemFiles } from '../../platform/node/storage/files.ts'
import { isGeneratedSecret } from '../../src/base/secret.ts'
import { secretFrom } from '../../src/index.ts'
import { systemFailure, usage } from './exit-status.ts'
import type { Output } from './output.ts'
import { readTextFile } from './text-input.ts'

export async function makeHostKey(file: string | undefined, output: Output): Promise<void> {
  const key = secretFrom(nodeRandom)
  if (file === undefined) return output.line(key)
  try {
    writeFileSync(file, `${key}\n`, { flag: 'wx', mode: 0o600, flush: true })
    systemFiles.syncDirectory(dirname(file))
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code !== 'EEXIST') throw systemFailure(`${file} cannot be written`, cause)
    throw usage(`${file} exists, and rooms may need the key in it; for a further key, leave the file out`)
  }
  output.note(`${file} has a new key. Keep a copy elsewhere: rooms and their backups cannot be opened without it`)
}

/** The file wins over the environment. @throws CommandExit, HarmonyError VALIDATION */
export function hostKeysIn(file: string | undefined): string[] {
  const text = file === undefined ? (process.env.HARMONYDB_HOST_KEY ?? '') : readTextFile(file)
  const keys = text.split(/[\s,]+/).filter(key => key !== '')
  // The message must not show a key, which may have only a typo.
  if (!keys.every(isGeneratedSecret))
    throw usage(`${file ?? 'HARMONYDB_HOST_KEY'} has something else than keys from \`harmonydb host-key\``)
  if (keys.length > 0) return keys
  const missing = file === undefined ? 'host needs a key: --host-key-file or HARMONYDB_HOST_KEY' : `${file} is empty`
  throw usage(`${missing}. Make one with: harmonydb host-key host.key`)
}
