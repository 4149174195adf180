/** The options for a witness in `signal` and `serve`, and the grammar of `harmonydb witness`. */
import { resolve } from 'node:path'
import type { Command } from 'commander'
import type { WitnessOptions } from '../../platform/node/witness/options.ts'
import { usage } from './exit-status.ts'
import { examplesOf } from './help.ts'
import { addLimits, amount, limitFlagOf } from './limit-flags.ts'
import { positive } from './option-values.ts'
import type { Output } from './output.ts'

const meanings: Record<keyof NonNullable<WitnessOptions['limits']>, string> = {
  roomBytesMax: 'stored bytes of one room (default: 256MiB)',
  totalBytesMax: 'stored bytes of all rooms (default: 16GiB)',
  newRoomsPerHourMax: 'new rooms an hour from one address (default: 100)',
  expireAfterDays: 'delete a room that no device has used for this many days (default: none)',
}

export const witnessFlagOf = (limit: string): string => limitFlagOf('witness-', limit)

/** @returns Picks the options of the witness from all options. */
export function withWitness(
  command: Command,
): (given: Readonly<Record<string, unknown>>) => WitnessOptions | undefined {
  command
    .optionsGroup('Witness (a limit is a number, a size such as 50MB or 1GiB, or none):')
    .option('--witness-dir <directory>', 'store the encrypted logs of rooms here, so that any one device can commit')
  const limitsIn = addLimits(command, meanings, 'witness-', amount)
  return given => {
    const { witnessDir: dir, relay } = given
    const limits = limitsIn(given)
    if (typeof dir !== 'string') {
      const [limit] = Object.keys(limits)
      if (limit !== undefined) throw usage(`${witnessFlagOf(limit)} needs --witness-dir`)
      return undefined
    }
    if (dir === '') throw usage('--witness-dir is empty; name a directory')
    if (relay === false) throw usage('a witness always relays: --witness-dir and --no-relay cannot be combined')
    return { dir: resolve(dir), limits }
  }
}

export function addWitness(program: Command, output: Output): void {
  const witness = program.command('witness').description('list, delete, back up and restore the rooms of a witness')
  const loaded = () => import('./witness-command.ts')
  const add = (name: string, description: string): Command =>
    witness
      .command(name)
      .description(description)
      .option('--dir <directory>', 'the --witness-dir of the server', './witness')
      .option('--timeout-ms <number>', 'how long to wait for a running server', positive, 30_000)
      .option('--json', 'print JSON, one object a line', false)
      .addHelpText('after', examplesOf(`witness ${name}`))
  add('list', 'print the rooms: name, state, bytes, last use, connections').action(async options =>
    (await loaded()).listWitnessRooms(options, output),
  )
  add('delete', 'erase the log of a room; its devices keep their data, and cannot commit')
    .argument('<name>', 'as `witness list` prints it')
    .action(async (name: string, options) => (await loaded()).deleteWitnessRoom(name, options, output))
  add('backup', 'write all rooms to a file, also while the server runs')
    .argument('<file>', '- for standard output')
    .action(async (file: string, options) => (await loaded()).backUpWitness(file, options, output))
  add('restore', 'fill an empty directory from a backup')
    .argument('<file>', '- for standard input')
    .action(async (file: string, options) => (await loaded()).restoreWitness(file, options, output))
}
