/**
 * Finds the running host for a command. A command never opens a hosted room itself: that takes
 * the key, the rules, and in a cell the other hosts.
 */
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { hostFile, readAddressFile } from '../../platform/node/control/address-file.ts'
import type { ControlAddress } from '../../platform/node/control/client.ts'
import type { Operations } from '../../platform/node/hosting/control.ts'
import { isHarmonyError } from '../../src/index.ts'
import { CommandExit, exitStatus, usage } from './exit-status.ts'

export const hostDirDefault = './rooms'

export interface HostLocation {
  readonly dir: string
  /** Undefined: no limit. */
  readonly timeoutMs?: number | undefined
}

/** A host opens its local list first of all. */
export const hasHost = (dir: string): boolean => existsSync(join(dir, 'local', 'harmonydb'))

/**
 * @param reach Resolves with undefined if no host answers at the address.
 * @throws CommandExit, HarmonyError
 */
export async function reachHost<T>(
  given: string,
  reach: (address: ControlAddress) => Promise<T | undefined>,
): Promise<T> {
  const dir = resolve(given)
  const address = await readAddressFile(dir, hostFile)
  const reached = address && (await reach(address).catch(asNotFound))
  if (reached !== undefined) return reached
  if (address === undefined && existsSync(join(dir, hostFile)))
    throw new CommandExit(
      exitStatus.refused,
      `${join(dir, hostFile)} cannot be read; run this command as the host's user`,
    )
  if (!hasHost(dir))
    throw usage(`no host in ${dir}, or this user cannot read it; name the directory of a running host with --dir`)
  const remedy =
    'start it with `harmonydb host` or `createHost`, and run this command on its machine or in its container'
  throw new CommandExit(exitStatus.unavailable, `no host is running in ${dir}; ${remedy}`)
}

function asNotFound(error: unknown): never {
  throw isHarmonyError(error, 'ABSENT') ? new CommandExit(exitStatus.notFound, error.message) : error
}

/** @throws CommandExit, HarmonyError */
export async function askHost<Name extends keyof Operations>(
  { dir, timeoutMs }: HostLocation,
  name: Name,
  ...args: Parameters<Operations[Name]>
): Promise<Awaited<ReturnType<Operations[Name]>>> {
  const { askControl } = await import('../../platform/node/control/operations.ts')
  const { value } = await reachHost(dir, address => askControl(address, name, args, timeoutMs))
  return value as Awaited<ReturnType<Operations[Name]>>
}
