/**
 * `harmonydb init`: makes a directory the first member of a new room, directly or through the
 * server that runs on it (`serve-init.ts`). It is a command and no flag of `serve`, because a flag
 * would stay in the unit file, and create the room again on a new disk.
 */
import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { askControl } from '../../platform/node/control/operations.ts'
import { nodeRandom } from '../../platform/node/host.ts'
import { systemFiles } from '../../platform/node/storage/files.ts'
import { coreJoin, HarmonyError, isHarmonyError, secretFrom } from '../../src/index.ts'
import { systemFailure, usage } from './exit-status.ts'
import { secretOf } from './option-values.ts'
import type { Output } from './output.ts'
import type { InitRequest } from './serve-init.ts'
import { dirOf, isOfHost, openTarget, type StoreLocation } from './target.ts'

export interface InitOptions extends StoreLocation {
  readonly room: string
  readonly secretFile?: string | undefined
}

/** @throws CommandExit, HarmonyError EXISTS, ROOM_CONFLICT, VALIDATION, LOCKED… */
export async function init({ room, secretFile, ...location }: InitOptions, output: Output): Promise<void> {
  if (isOfHost(dirOf(location)))
    throw usage(`${dirOf(location)} is the directory of a host; create its rooms with \`harmonydb rooms create\``)
  const known = secretFile !== undefined && existsSync(secretFile) ? secretOf({ secretFile }) : undefined
  const missing = known === undefined ? secretFile : undefined
  const secret = known ?? secretFrom(nodeRandom)
  coreJoin({ room, secret }) // refuses what `serve` would refuse
  const { db, dir, opened, control } = await openTarget(location, 'create', output.note)
  try {
    const request: InitRequest = { room, secret: known, missing }
    if (opened !== undefined) await withSecret(missing, secret, () => opened.createRoom(room))
    else if ((await askControl(control!, 'init', [request], undefined)) === undefined)
      throw new HarmonyError('CLOSED', `the server on ${dir} has just stopped; run this command again`)
  } catch (error) {
    if (!isHarmonyError(error, 'EXISTS')) throw error
    throw new HarmonyError('EXISTS', `${dir}: ${error.message}. A room needs init only once, and on one directory`)
  } finally {
    await db.close()
  }
  if (missing !== undefined) output.note(`wrote a new secret to ${missing}`)
  output.note(`created the room ${room}, with ${dir} as its first member`)
}

/** The secret is stored first, so that the same command can complete its work after a crash. */
async function withSecret(file: string | undefined, secret: string, create: () => Promise<void>): Promise<void> {
  if (file === undefined) return create()
  try {
    writeFileSync(file, `${secret}\n`, { mode: 0o600, flag: 'wx', flush: true })
    systemFiles.syncDirectory(dirname(file))
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).syscall !== 'open') rmSync(file, { force: true })
    throw systemFailure(`${file} cannot be written`, cause)
  }
  try {
    await create()
  } catch (error) {
    // It would pass for the secret of a room that exists.
    rmSync(file, { force: true })
    throw error
  }
}
