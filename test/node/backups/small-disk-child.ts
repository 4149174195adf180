/**
 * Imports a file on larger and larger file systems, until it fits, and prints what each attempt has
 * left. It runs in a mount namespace of its own, so its mounts end with it.
 */
import { execFileSync } from 'node:child_process'
import { statSync } from 'node:fs'
import { openDatabase } from '../../../platform/node/entry.ts'
import { backupOf, contents, fill, outcomeOf, type Shape } from '../../support/tagged-rows.ts'

export interface Sweep {
  readonly dir: string
  readonly file: Shape
  /** Undefined: the database is empty, and the import has no `replace`. */
  readonly old: Shape | undefined
  readonly mebibytes: readonly number[]
}

export interface Attempt {
  readonly outcome: 'old' | 'new'
  readonly contents: Record<string, number>
  readonly pageBytes: number
  readonly pauses: number
}

const { dir, file, old, mebibytes } = JSON.parse(process.argv[2]!) as Sweep
const backup = await backupOf(await openDatabase({ name: 'source', storage: 'memory' }), file)

async function attempt(): Promise<Attempt> {
  let pauses = 0
  const open = () =>
    openDatabase({
      name: 'shop',
      storage: { dir: `${dir}/shop` },
      onEvent: ({ type }) => type === 'paused' && pauses++,
    })
  await using db = await open()
  if (old !== undefined) await fill(db, 'old', old)
  const outcome = await outcomeOf(db.import(backup.stream(), { replace: old !== undefined }))
  const pageBytes = statSync(`${dir}/shop/pages.pages`).size
  await db.put('note', new Uint8Array(100_000))
  await db.close()
  await using again = await open()
  await again.delete('note')
  return { outcome, contents: await contents(again), pageBytes, pauses }
}

for (const size of mebibytes) {
  execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${size}m`, 'tmpfs', dir])
  const found = await attempt()
  execFileSync('umount', [dir])
  console.log(JSON.stringify(found))
  if (found.outcome === 'new') break
}
