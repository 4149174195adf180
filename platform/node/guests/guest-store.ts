/**
 * What a member, or a guest with drafts or a link, keeps in the folder `guest` of its directory:
 *
 *   visitor                32 bytes: the seed of this visitor's key
 *   copy                   empty: the store around this folder has the replica of a member
 *   outbox-<hash>.*.log    an outbox (`file-outbox.ts`) for each room and user
 *   outbox-<hash>.sent     the note of that outbox (`guest-drafts.ts`), or the rooms of an address
 *                          and a user, or that the room of a guest link has moved, or the label
 *                          of that link (`former-visitor.ts`)
 *
 * The visitor is stored because the host remembers by visitor which drafts took effect.
 */

import { createHash } from 'node:crypto'
import { utimes } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { EncryptedOutbox } from '../../../src/app/drafts/outbox/encrypted-outbox.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import type { Outbox } from '../../../src/app/drafts/outbox/outbox.ts'
import { randomBytes } from '../../../src/base/random.ts'
import type { Note } from '../../../src/hosting/sync/client/guest-drafts.ts'
import { HarmonyError, isHarmonyError } from '../../../src/index.ts'
import type { Directory } from '../../../src/platform.ts'
import { nextTurn, nodeClock, nodeRandom } from '../host.ts'
import { assertInPlace, openDirectory } from '../storage/directory.ts'
import { exists } from '../storage/files.ts'
import { contentOf, replace } from '../storage/notes.ts'
import { guestFolder } from '../storage/stored-database.ts'
import { unusable } from '../storage/unusable.ts'
import type { Lineage } from './former-visitor.ts'

const seedBytes = 32

export interface GuestStore {
  readonly seed: Uint8Array
  /** Call it once for a room. @throws The errors of the outbox. */
  openOutbox(room: string, user: string): Promise<{ readonly outbox: Outbox; readonly note: Note }>
  /** For `formerDraftsOf`. */
  roomsNote(address: string, user: string): Promise<Note>
  /** Says that the room of this guest link has moved. */
  movedNote(address: string): Promise<Note>
  noteReplica(): Promise<void>
  /** After the outbox. */
  close(): Promise<void>
}

export const newSeed = (): Uint8Array => randomBytes(nodeRandom, seedBytes)

const replicaNoteIn = (dir: string): string => resolve(dir, guestFolder, 'copy')

/** @throws HarmonyError STORAGE_LOST; VALIDATION if this process cannot use the directory. */
export function hasReplicaNote(dir: string): boolean {
  try {
    return exists(replicaNoteIn(dir))
  } catch (cause) {
    throw unusable(dir, cause)
  }
}

/**
 * @param unused The seed of a folder that has none yet, and inherits none.
 * @throws HarmonyError LOCKED, CORRUPT, VERSION_MISMATCH, QUOTA, STORAGE_LOST.
 */
export async function openGuestStore(
  dir: string,
  encrypt: (directory: Directory) => Directory,
  unused = newSeed(),
  lineage?: Lineage,
): Promise<GuestStore> {
  const path = resolve(dir, guestFolder)
  const directory = await new Promise<Directory>((done, fail) => {
    openDirectory(path, opened => (opened.ok ? done(encrypt(opened.value)) : fail(opened.error)))
  })
  const close = (): Promise<void> => new Promise(done => directory.close(() => done()))
  try {
    const label = lineage && `${nameOf(lineage.labelWith(directory.encryption), 'visitor')}.sent`
    let seed = await seedIn(path)
    if (seed === undefined) {
      for (const former of label ? await lineage.foldersWith(label) : [])
        seed ??= await seedIn(former).catch(() => undefined)
      seed ??= unused
      await replace(join(path, 'visitor'), seed)
    }
    if (label !== undefined) await touch(join(path, label))
    return {
      seed,
      close,
      noteReplica: async () => (hasReplicaNote(dir) ? undefined : replace(replicaNoteIn(dir), '')),
      roomsNote: (address, user) => noteIn(directory, join(path, `${nameOf(address, user)}.sent`)),
      movedNote: address => noteIn(directory, join(path, `${nameOf(address, 'moved')}.sent`)),
      async openOutbox(room, user) {
        const name = nameOf(room, user)
        const note = await noteIn(directory, join(path, `${name}.sent`))
        const file = await openFileOutbox(directory, nodeRandom, { clock: nodeClock, nextTurn }, name)
        const { encryption } = directory
        return { outbox: encryption ? new EncryptedOutbox(file, encryption) : file, note }
      },
    }
  } catch (error) {
    await close()
    throw error
  }
}

const nameOf = (room: string, user: string): string =>
  `outbox-${createHash('sha256').update(`${room}/${user}`).digest('hex').slice(0, 24)}`

async function seedIn(folder: string): Promise<Uint8Array | undefined> {
  const file = join(folder, 'visitor')
  const known = await contentOf(file)
  if (known === undefined || known.length === seedBytes) return known && Uint8Array.from(known)
  throw new HarmonyError('CORRUPT', `${file} is damaged; delete it to go on as another visitor`)
}

/** Creates an empty file, or sets its time. On a full disk, that is left to the next opening. */
async function touch(file: string): Promise<void> {
  const now = new Date()
  await utimes(file, now, now)
    .catch(() => replace(file, ''))
    .catch(error => {
      if (!isHarmonyError(error, 'QUOTA')) throw error
    })
}

async function noteIn(directory: Directory, file: string): Promise<Note> {
  let noted = (await contentOf(file))?.toString() ?? null
  return {
    read: () => noted,
    async write(text) {
      await assertInPlace(directory)
      await replace(file, text)
      noted = text
    },
  }
}
