/** The version that a linearizable read has to reach. */
import { parseVersion } from '../shard/versioned.ts'
import { readDefaults } from './options.ts'
import type { Data } from './ports.ts'

export async function latestVersion(core: Pick<Data, 'snapshot' | 'release'>): Promise<number> {
  const { name, version } = await core.snapshot({ ...readDefaults, timeoutMs: 5000, isWhole: true })
  core.release(name)
  return parseVersion(version) ?? 0
}
