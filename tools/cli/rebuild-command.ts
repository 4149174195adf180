/** `harmonydb rooms rebuild-register`: the one command that works on a stopped host's directory. */
import { resolve } from 'node:path'
import { rebuildRegistryIn } from '../../platform/node/hosting/rebuild.ts'
import { messageOf } from '../../src/base/errors.ts'
import { usage } from './exit-status.ts'
import { hostKeysIn } from './host-keys.ts'
import type { Output } from './output.ts'
import { readTextFile } from './text-input.ts'

export interface RebuildCommandOptions {
  readonly dir: string
  readonly hostKeyFile: string | undefined
  readonly names: string | undefined
  readonly json: boolean
}

export async function rebuild(options: RebuildCommandOptions, output: Output): Promise<void> {
  const rooms = await rebuildRegistryIn(resolve(options.dir), hostKeysIn(options.hostKeyFile), {
    names: options.names === undefined ? new Map() : namesIn(options.names),
    report: error => output.note(messageOf(error)),
  })
  for (const room of rooms) await output.line(options.json ? JSON.stringify(room) : `${room.id}\t${room.name}`)
  const unnamed = rooms.filter(room => room.isUnnamed).length
  const renewed = rooms.filter(room => room.hasNewSecret).length
  if (renewed > 0)
    output.note(`Rooms with a new secret: ${renewed}. Invite their users again, and check their limits and timers`)
  if (unnamed > 0)
    output.note(`Rooms without a name: ${unnamed}. Save these lines, put the names in, and repeat with --names FILE`)
}

function namesIn(file: string): Map<string, string> {
  const names = new Map<string, string>()
  for (const [at, line] of readTextFile(file).split('\n').entries()) {
    const [id, name, more] = line.trim().split(/\s+/)
    if (!id) continue
    if (name === undefined || more !== undefined || names.has(id))
      throw usage(`line ${at + 1} of ${file} must have the id of a further room, a space, and its name`)
    names.set(id, name)
  }
  return names
}
