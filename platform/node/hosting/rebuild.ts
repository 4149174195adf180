/**
 * Rebuilds the registry in the directory of a host that does not run.
 *
 * It is safe to repeat, and keeps a damaged registry as `register.damaged`.
 */
import { isHarmonyError } from '../../../src/base/errors.ts'
import { HostKeys } from '../../../src/hosting/host/host-keys.ts'
import { type RebuildOptions, type RebuiltRoom, rebuildRegistry } from '../../../src/hosting/host/rebuild-registry.ts'
import { hostLimitsDefault } from '../../../src/hosting/host/room-options.ts'
import { invalid } from '../../../src/kv/options/options.ts'
import { KeepAlive } from '../keep-alive.ts'
import { platformIn } from './create-host.ts'

/** @param dir An absolute path. @throws As `rebuildRegistry`. */
export async function rebuildRegistryIn(
  dir: string,
  keys: readonly string[],
  options: Pick<RebuildOptions, 'names' | 'report'>,
): Promise<RebuiltRoom[]> {
  const platform = platformIn(dir, hostLimitsDefault.memoryBytes)
  if (!platform.disk.hasRooms()) throw invalid(`${dir} has no rooms; name the directory of the host`)
  const keepAlive = new KeepAlive()
  keepAlive.hold()
  try {
    return await rebuildRegistry({ ...options, platform, keys: new HostKeys(keys, platform.random) })
  } catch (error) {
    throw isHarmonyError(error, 'LOCKED') ? invalid(`a host runs in ${dir}; stop it first`) : error
  } finally {
    keepAlive.close()
  }
}
