/**
 * Finds the version of the newest commit, by taking a snapshot and releasing it. The read is
 * linearizable by default.
 */
import { parseVersion } from '../../engine/raft-group/versioned.ts'
import { readDefaults } from '../options/options.ts'
import type { CoreReadOptions, Data } from './ports.ts'

const newest: CoreReadOptions = { ...readDefaults, timeoutMs: 5000, isWhole: true }

export async function latestVersion(core: Pick<Data, 'snapshot' | 'release'>, read = newest): Promise<number> {
  const { name, version } = await core.snapshot({ ...read, isOfStore: true })
  core.release(name)
  return parseVersion(version) ?? 0
}
