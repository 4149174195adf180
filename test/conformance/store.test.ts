/** The suites over `harmonydb/local` in Node (LOCAL1, LOCAL5). */
import { join } from 'node:path'
import { afterAll } from 'vitest'
import { openDatabase } from '../../platform/node/local-entry.ts'
import { temporaryFolder } from '../node/cli-kit.ts'
import { appSuite, keySuites, type StoreSetup } from './store-suites.ts'

const folder = temporaryFolder()
afterAll(() => folder.remove())

const onDisk: StoreSetup['open'] = options =>
  openDatabase({ ...options, storage: { dir: join(folder.path, options.name) } })

const setups: Record<string, StoreSetup> = {
  'in memory': {
    open: options => openDatabase({ ...options, storage: 'memory' }),
    isEncrypted: false,
    isClient: false,
  },
  'on disk': { open: onDisk, isEncrypted: false, isClient: false },
  encrypted: { open: onDisk, isEncrypted: true, isClient: false },
}

for (const [name, setup] of Object.entries(setups)) {
  afterAll(keySuites(name, setup))
  appSuite(name, setup)
}
