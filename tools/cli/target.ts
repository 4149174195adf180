/**
 * Finds the database for a command: the running `serve` that holds the directory, or else the
 * directory itself, opened in this process. With `--room` it is a room of a running host.
 */

import { webcrypto } from 'node:crypto'
import { existsSync, statSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { readAddressFile, serveFile } from '../../platform/node/control/address-file.ts'
import type { ControlAddress } from '../../platform/node/control/client.ts'
import { nodeRandom } from '../../platform/node/host.ts'
import { directoryOf, encryptionOf, type NodeCore, openNodeCore } from '../../platform/node/open.ts'
import { openDirectory } from '../../platform/node/storage/directory.ts'
import { directorySuffix } from '../../platform/node/storage/name-file.ts'
import { isDatabaseName, nameLengthMax } from '../../src/base/database-name.ts'
import {
  type Core,
  createDatabase,
  createLivePage,
  type Database,
  type DeclaredCollection,
  type HarmonyError,
  isHarmonyError,
} from '../../src/index.ts'
import type { Directory } from '../../src/platform.ts'
import { forCommands } from './advice.ts'
import { readNamedFile, usage } from './exit-status.ts'
import { hasHost, hostDirDefault, reachHost } from './host-target.ts'
import type { Output } from './output.ts'

export interface StoreLocation {
  readonly name: string
  readonly dir: string | undefined
  /** The key of an encrypted database: see `keyIn`. */
  readonly keyFile?: string | undefined
}

export interface TargetLocation extends StoreLocation {
  /** A room of the host in `dir`. */
  readonly room?: string | undefined
}

export interface Target {
  readonly db: Database
  readonly core: Core
  readonly through: 'peer' | 'directory'
  readonly dir: string
  /** `core`, if this process has opened the directory. */
  readonly opened?: NodeCore
  /** Of the running server. */
  readonly control?: ControlAddress
}

/**
 * - `existing`: the directory must have a database. Reading a misspelt one must not create one.
 * - `create`: a missing directory is created.
 * - `past`: as `existing`, for a command that reads past versions. Release 0.2 may have left
 *   all of them in the log, and has not recorded that the store keeps any.
 */
export type Opening = 'existing' | 'create' | 'past'

/** A `serve` that is starting holds the directory before it can be reached. */
const startingMsMax = 3_000
const startingPollMs = 100
const keyBytesMin = 32
/** One command has little use for what it has read before. */
const cacheBytesOfCommand = 64 * 1024 * 1024

export function dirOf({ name, dir }: StoreLocation): string {
  if (dir !== undefined) return resolve(dir)
  const own = directoryOf({ name }) as string
  // Up to 0.3, commands took any name as a path. What they have stored there is still found.
  const former = resolve(name + directorySuffix)
  const mayBePath = !isDatabaseName(name) || !name.split(/[/\\]/).some(part => /^\.\.?$/.test(part))
  if (mayBePath && !existsSync(own) && existsSync(former)) return former
  if (isDatabaseName(name)) return own
  throw usage(
    `--name must be 1 to ${nameLengthMax} characters, without control characters and without a leading dot; for a path, use --dir`,
  )
}

/** @throws CommandExit, HarmonyError */
export async function openTarget(location: TargetLocation, opening: Opening, note: Output['note']): Promise<Target> {
  if (location.room !== undefined) {
    if (opening === 'past') throw usage('hosted rooms keep no past versions; see `harmonydb rooms restore --help`')
    const { dir = hostDirDefault, room } = location
    const query = new URLSearchParams({ room })
    return reachHost(dir, address => connect(address, resolve(dir), `?${query}`))
  }
  const dir = dirOf(location)
  if (isOfHost(dir)) throw usage(`${dir} is the directory of a host; name one of its rooms with --room`)
  if (opening !== 'create' && !hasDatabase(dir)) {
    throw usage(`no database in ${dir}; choose one with --dir or --name, or write to it first`)
  }
  const encryptionKey = await keyFor(location, note)
  const deadline = performance.now() + startingMsMax
  for (;;) {
    const running = await reach(dir)
    if (running !== undefined) return running
    try {
      const core = await openNodeCore({
        name: location.name,
        storage: { dir },
        cacheBytes: cacheBytesOfCommand,
        // A single command must not replace a damaged peer by a new one. `serve` and applications
        // do.
        refuseDamaged: true,
        encryptionKey,
        ...(opening === 'past' ? { historyBytes: Number.POSITIVE_INFINITY } : {}),
        onEvent: event => {
          if (event.type === 'repaired') note(`repaired: ${forCommands(event.message)}`)
        },
      })
      const db = createDatabase(core, undefined, { live: createLivePage, random: nodeRandom })
      return { db, core, dir, through: 'directory', opened: core }
    } catch (error) {
      if (!isHarmonyError(error, 'LOCKED') || performance.now() > deadline) throw error as HarmonyError
    }
    await new Promise(resolve => setTimeout(resolve, startingPollMs))
  }
}

/** Undefined if no `serve` answers for this directory. */
export async function reach(dir: string): Promise<Target | undefined> {
  const address = await readAddressFile(dir, serveFile)
  return address && connect(address, dir)
}

async function connect(address: ControlAddress, dir: string, query = ''): Promise<Target | undefined> {
  const { connectControl } = await import('../../platform/node/control/client.ts')
  const declared: DeclaredCollection[] = []
  const core = await connectControl({ ...address, url: address.url + query }, told => declared.push(...told))
  if (core === undefined) return undefined
  const db = createDatabase(core, undefined, { live: createLivePage, declared, random: nodeRandom })
  return { db, core, dir, through: 'peer', control: address }
}

/**
 * False only if there is certainly none: what else is wrong with the directory, opening it reports.
 */
export function hasDatabase(dir: string): boolean {
  try {
    return statSync(join(dir, 'harmonydb'), { throwIfNoEntry: false }) !== undefined
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'ENOTDIR'
  }
}

export const isOfHost = (dir: string): boolean => !hasDatabase(dir) && hasHost(dir)

/**
 * Opens a directory without starting its peer. Creates it if it is missing.
 * @throws HarmonyError LOCKED…
 */
export async function openedDirectory(dir: string, keyFile: string | undefined): Promise<Directory> {
  const encrypted = await encryptionOf(await keyIn(keyFile))
  return new Promise((resolve, reject) => {
    openDirectory(dir, result => (result.ok ? resolve(encrypted(result.value)) : reject(result.error)))
  })
}

/**
 * The `encryptionKey` that a program makes from the bytes of this file.
 * @throws CommandExit, HarmonyError VALIDATION if the file cannot be read.
 */
export async function keyIn(file: string | undefined): Promise<webcrypto.CryptoKey | undefined> {
  return file === undefined ? undefined : keyOf(secretIn(file))
}

/**
 * As `keyIn`, for a command that may create the database. A short key only gets a warning, because
 * there are databases and scripts with one.
 */
export async function keyFor(
  location: StoreLocation,
  note: (text: string) => void,
): Promise<webcrypto.CryptoKey | undefined> {
  const { keyFile } = location
  if (keyFile === undefined) return undefined
  const secret = secretIn(keyFile)
  const advice = `a key needs ${keyBytesMin} random bytes, as from: head -c ${keyBytesMin} /dev/urandom`
  if (/^\s*$/.test(secret.toString()) && !hasDatabase(dirOf(location))) throw usage(`${keyFile} is blank; ${advice}`)
  if (secret.length < keyBytesMin)
    note(`warning: ${keyFile} has only ${secret.length} byte${secret.length === 1 ? '' : 's'}; ${advice}`)
  return keyOf(secret)
}

const keyOf = (secret: Buffer): Promise<webcrypto.CryptoKey> =>
  webcrypto.subtle.importKey('raw', Uint8Array.from(secret), 'HKDF', false, ['deriveBits'])

function secretIn(file: string): Buffer {
  const secret = readNamedFile(file)
  if (secret.length === 0) throw usage(`${file} is empty`)
  return secret
}
