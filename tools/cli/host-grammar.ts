/** The options of `host`, `host-key` and `rooms`. The commands themselves are loaded on demand. */
import { type Command, InvalidArgumentError } from 'commander'
import { listening, metricsOptionsOf, trustProxy, withMetrics } from './daemon-grammar.ts'
import { usage } from './exit-status.ts'
import { examplesOf } from './help.ts'
import { hostDirDefault } from './host-target.ts'
import { addLimits, amount } from './limit-flags.ts'
import { claims, duration, positive } from './option-values.ts'
import type { Output } from './output.ts'

/** A host closes all rooms that are awake. The files in `deploy/` wait for a minute. */
const endMsMax = 50_000

const hostDir = ['--dir <directory>', 'directory of the host', hostDirDefault] as const

const hostLimits = {
  roomsMax: 'rooms that exist (default: 100000)',
  awakeMax: 'rooms that are open at a time (default: 1000)',
  memoryBytes: 'size of the caches of all rooms (default: an eighth of the memory)',
  creationsPerUser: 'existing rooms that one user has created (default: 100)',
} as const

const roomLimits = {
  bytes: 'size of the keys and values in a room',
  links: 'connections to a room',
  writesPerSecond: 'commits a second in a room',
  timers: 'jobs and actions that wait in a room',
} as const

export function addHost(program: Command, output: Output, untilStopped: (endMsMax?: number) => Promise<string>): void {
  const command = program
    .command('host')
    .description('keep many rooms on one port until it is stopped: each is created on demand, and closed while idle')
    .option(...hostDir)
    .requiredOption('--rules <file>', 'the rules of all rooms: a JavaScript or TypeScript module')
    .option(
      '--host-key-file <file>',
      'a file from `harmonydb host-key`, or use HARMONYDB_HOST_KEY. Separate several keys by line breaks or commas: the first encrypts, and all decrypt',
    )
  listening(command, 'PORT')
    .option('--path <path>', 'answer below this path, such as /db', mountPath, '/')
    .option('--web <folder>', 'serve the files of this folder as web pages')
    .option(...trustProxy)
    .option('--cell <urls>', 'the addresses of all three hosts of a cell, with commas between', list)
    .option('--backup <url>', 'save all rooms to s3://bucket/prefix, with the keys in AWS_*, or to a folder')
    .option('--backup-interval <duration>', 'the time between two uploads of a room (default: 1s)', duration)
    .option('--backup-addressing <style>', 'path, or virtual to put the bucket into the host name')
    .option('--backup-credentials <file>', 'a JavaScript module whose default export is a function that returns keys')
    .option('--restore', 'if the cell is empty, fill it from --backup', false)
    .option('--at <time>', 'with --restore: as it was at this time, such as 2026-11-23T14:00:00Z')
    .option('--partial', 'with --restore: a room whose backup has a gap returns as it was before the gap', false)
    .option('--pause-timers', 'with --restore: no restored room runs jobs or actions, as for a drill', false)
  withMetrics(command).option('--json', 'print events as JSON lines', false)
  command.optionsGroup('Limits (a number, a size such as 50MB or 1GiB, or none):')
  const limitsIn = addLimits(command, hostLimits, '', amount)
  const roomLimitsIn = addLimits(command, roomLimits, 'room-', amount)
  command
    .option('--sleep-after <duration>', 'how long an unused room stays awake (default: 30s)', duration)
    .action(async ({ restore, at, partial, pauseTimers, ...given }) => {
      if (restore && given.backup === undefined) throw usage('--restore needs --backup')
      if (
        given.backup === undefined &&
        (given.backupInterval ?? given.backupAddressing ?? given.backupCredentials) !== undefined
      )
        throw usage('--backup-interval, --backup-addressing and --backup-credentials need --backup')
      if (!restore && (at !== undefined || partial)) throw usage('--at and --partial need --restore')
      if (!restore && pauseTimers) throw usage('--pause-timers needs --restore')
      if (pauseTimers) output.note('Restored rooms run no timers until `harmonydb timers resume --room NAME`.')
      const { host } = await import('./host-command.ts')
      const options = {
        ...given,
        restore: restore ? { at, partial, timersPaused: pauseTimers } : undefined,
        metrics: metricsOptionsOf(given),
        limits: limitsIn(given),
        roomLimits: roomLimitsIn(given),
      }
      await host(options, output, untilStopped(endMsMax))
    })

  program
    .command('host-key')
    .description('make a new key for `host`. Without it, neither the rooms nor their backups can be opened')
    .argument('[file]', 'a new file that only its owner can read; default: standard output')
    .action(async (file: string | undefined) => (await import('./host-keys.ts')).makeHostKey(file, output))
}

export function addRooms(program: Command, output: Output): void {
  const rooms = program
    .command('rooms')
    .description('list, create, change, delete and restore the rooms of a running host')
  const loaded = () => import('./rooms-command.ts')
  const add = (name: string, description: string): Command =>
    rooms
      .command(name)
      .description(description)
      .option(...hostDir)
      .option('--json', 'print JSON, one object a line', false)
      .addHelpText('after', examplesOf(`rooms ${name.split(' ', 1)[0]}`))
  const timed = (command: Command): Command =>
    command.option('--timeout-ms <number>', 'how long to wait for the host', positive, 30_000)
  const label = ['--label <name=value>', 'a label for your own use; may be repeated', labels] as const

  timed(
    add('list', 'print the rooms in the order of their names: name, state, creation, labels, size on disk; wakes none'),
  )
    .option('--prefix <text>', 'only names that begin with this')
    .option('--limit <number>', 'maximum number of rooms', positive)
    .action(async options => (await loaded()).listRooms(options, output))

  timed(add('get <room>', 'print the state, limits and labels of a room; does not wake it')).action(
    async (room: string, options) => (await loaded()).getRoom(room, options, output),
  )

  const create = timed(add('create <room>', 'create a room, and run `setUp` of the rules in it'))
    .option('--user <id>', 'the user that `setUp` gets, such as login:ada (default: member)')
    .option('--claims <json>', 'the claims of that user', claims)
    .option(...label)
  const ownLimitsIn = addLimits(create.optionsGroup(limitsHeading()), roomLimits, '', amount)
  create.action(async (room: string, options) => {
    if (options.claims !== undefined && options.user === undefined) throw usage('--claims needs --user')
    const who = options.user === undefined ? undefined : { id: options.user, claims: options.claims }
    await (await loaded()).createRoom(
      room,
      { limits: ownLimitsIn(options), labels: options.label, who },
      options,
      output,
    )
  })

  const update = timed(add('update <room>', 'change limits or labels of a room, also while it is in use'))
    .option(...label)
    .option('--remove-label <name>', 'may be repeated', (name: string, before: object = {}) => ({
      ...before,
      [name]: null,
    }))
  const changedIn = addLimits(
    update.optionsGroup(limitsHeading(", or default for the host's")),
    roomLimits,
    '',
    text => (text === 'default' ? text : amount(text)),
  )
  update.action(async (room: string, options) => {
    const changed = Object.entries(changedIn(options)).map(([name, value]) => [
      name,
      value === 'default' ? null : value,
    ])
    const changes = { limits: Object.fromEntries(changed), labels: { ...options.removeLabel, ...options.label } }
    if (changed.length + Object.keys(changes.labels).length === 0) throw usage('name a limit or a label to change')
    await (await loaded()).updateRoom(room, changes, options, output)
  })

  timed(add('delete <room>', 'end the connections of a room, and delete all its data on all hosts')).action(
    async (room: string, options) => (await loaded()).deleteRoom(room, options, output),
  )

  add('rebuild-register', 'on a stopped host: register the rooms on its disk again, after the register was lost')
    .option('--host-key-file <file>', 'as for `host`, or use HARMONYDB_HOST_KEY')
    .option('--names <file>', 'lines with an id and a name, for rooms whose names are lost')
    .action(async options => (await import('./rebuild-command.ts')).rebuild(options, output))

  add(
    'verify-backup [rooms...]',
    'rehearse a restore, and compare it with the running rooms; only reads the bucket',
  ).action(async (names: string[], options) => (await loaded()).verifyBackup(names, options, output))

  add('restore <room>', 'make a new room from the backup of a room, with its timers paused; needs `host --backup`')
    .option('--at <time>', 'as it was at this time, such as 2026-11-23T14:00:00Z (default: the latest)')
    .option('--as <name>', "the name of the new room (default: the room's own)")
    .option('--replace', 'if a room has that name, delete it once the new one is complete', false)
    .action(async (room: string, options) => (await loaded()).restoreRoom(room, options, output))

  add('take-over-backup', 'let a fenced host save again: its rooms become the latest moment of the backup').action(
    async options => (await loaded()).takeOverBackup(options, output),
  )
}

const limitsHeading = (more = ''): string => `Limits (a number, a size such as 50MB or 1GiB, none${more}):`

function labels(text: string, before: Readonly<Record<string, string>> = {}): Readonly<Record<string, string>> {
  const [, name, value = ''] = /^([^=]+)=(.*)$/s.exec(text) ?? []
  if (name === undefined) throw new InvalidArgumentError('must be a name and a value, such as plan=free.')
  return { ...before, [name]: value }
}

const list = (text: string): string[] => text.split(',').map(one => one.trim())

function mountPath(text: string): string {
  if (/^(\/[\w~-][\w.~-]*)*\/?$/.test(text)) return text
  throw new InvalidArgumentError('must be a path that begins with a slash, such as /db.')
}
