/** Turns the flags of `harmonydb host` into the option `backup`. */
import { pathToFileURL } from 'node:url'
import type { BackupOptions } from '../../platform/node/hosting/entry.ts'
import { messageOf } from '../../src/base/errors.ts'
import { usage } from './exit-status.ts'

export interface BackupFlags {
  readonly backup: string | undefined
  readonly backupInterval: number | undefined
  readonly backupAddressing: BackupOptions['addressing']
  readonly backupCredentials: string | undefined
}

export async function backupOptionsOf(flags: BackupFlags): Promise<BackupOptions | undefined> {
  const { backup: url, backupInterval: intervalMs, backupAddressing: addressing, backupCredentials: file } = flags
  if (url === undefined) return undefined
  return { url, intervalMs, addressing, credentials: file === undefined ? undefined : await importCredentials(file) }
}

async function importCredentials(file: string): Promise<BackupOptions['credentials']> {
  const loaded = await import(pathToFileURL(file).href).catch(error => {
    throw usage(`${file} cannot be loaded: ${messageOf(error)}`)
  })
  if (typeof loaded.default === 'function') return loaded.default
  throw usage(`the default export of ${file} must be a function that returns the keys of the bucket`)
}
