/**
 * The drafts of a guest. They wait in the browser like those of members, and the host executes each
 * as a call of the function with the same name in its rules.
 *
 * The host remembers the last draft of an outbox that took effect, but not for ever. So this device
 * notes, before it sends a draft for the first time, which version the database had then. A draft
 * that was sent before the host forgot this outbox may have taken effect, and is refused.
 *
 * The newest note may be gone, because local storage was full, or the browser has crashed. That of
 * an earlier draft does as well, since its version is older. But an application may clear local
 * storage when a user signs out. The host then takes this device for another visitor, and would
 * execute again what the former one has sent, perhaps from a tab that is still open. So that is
 * refused.
 */

import type { DatabaseEvent } from '../../api/types.ts'
import { HarmonyError, isHarmonyError } from '../../base/errors.ts'
import { hexEncode } from '../../base/hex.ts'
import { decodeArgument, encodeArgument } from '../../drafts/arguments.ts'
import { baseOnRequest, parseBuiltIn } from '../../drafts/built-in.ts'
import {
  type Batch,
  type DraftsElsewhere,
  duringMerge,
  type Outcome,
  untraceable,
  windowOfOne,
} from '../../drafts/channel.ts'
import { FormerDrafts } from '../../drafts/former-drafts.ts'
import type { Outbox } from '../../drafts/outbox.ts'
import { limitOf } from '../../drafts/refusal.ts'
import { versionOf } from '../../shard/versioned.ts'
import { draftIds } from '../protocol/draft-ids.ts'
import { visitorName } from '../protocol/requests.ts'
import type { GuestCore } from './guest-core.ts'
import { otherUser } from './link-errors.ts'

/** One text that survives the page, and that all its tabs share. */
export interface Note {
  read(): string | null | Promise<string | null>
  write(text: string): void | Promise<void>
}

/** For an outbox in memory. */
function noteHere(): Note {
  let noted: string | null = null
  return {
    read: () => noted,
    write(text) {
      noted = text
    },
  }
}

export function draftsOf(core: GuestCore, note: Note = noteHere()): DraftsElsewhere {
  const owner = core.who().id

  async function startVersionOf(run: string, serial: number, isRepeated: boolean): Promise<number | Outcome> {
    const { visitor } = core
    const sender = `${visitor}/${run}`
    const done = await core.done(run)
    // D16: the host would answer that it is done, also if it has refused this one.
    if (done.serial > serial) return untraceable()
    if (isRepeated) {
      if (done.serial < serial && core.mergedDrafts?.get(run) === serial) return merged()
      const [noted, at, history] = ((await note.read()) ?? '').split(' ')
      // After a restore, versions count anew.
      if (noted === sender) return history === undefined || history === core.hostHistory ? Number(at) : 0
      // The outbox of a user who has not signed in belongs to one visitor. So the host can tell,
      // unless it has forgotten something since version 0.
      if (owner === visitorName(visitor)) return 0
    }
    if (done.serial >= serial !== isRepeated) return untraceable()
    if (isRepeated) return core.untilReadable(done.version).then(() => ({ version: versionOf(done.version as never) }))
    await note.write(`${sender} ${done.version} ${core.hostHistory}`)
    return done.version
  }

  // The outbox is that of one user. Its drafts wait until that one has signed in again.
  const assertOwner = (): void => {
    if (core.who().id !== owner) throw otherUser()
  }

  async function execute(outbox: Uint8Array, { deliveries, note: noteAttempt }: Batch): Promise<Outcome> {
    const { draft, isRepeated, withBase } = deliveries[0]!
    const { serial, mutator: name, args } = draft
    assertOwner()
    if (core.exclusion !== undefined) return refusedFor(core.exclusion, isRepeated)
    const run = hexEncode(outbox)
    const startVersion = await startVersionOf(run, serial, isRepeated)
    if (typeof startVersion !== 'number') return startVersion
    if (core.isMerging) throw duringMerge()
    await noteAttempt()
    const { connection } = core
    const isBuiltIn = parseBuiltIn(name) !== undefined
    try {
      const call = (bytes: Uint8Array) => core.call({ run, serial, startVersion, name, args: bytes, isBuiltIn }, owner)
      return await (withBase === undefined ? call(args) : offeringBase(call, args, withBase))
    } catch (cause) {
      // The host has refused the connection, perhaps that of another user, and not this draft.
      const isTurnedAway = isHarmonyError(cause, 'FORBIDDEN') && core.connection === undefined
      if (isRefusal(cause) && !isTurnedAway)
        return { reason: cause.message, cause: cause.code === 'REFUSED' ? (cause.cause ?? cause) : cause }
      if (!isHarmonyError(cause)) throw cause
      // A limit has stopped this copy of the call. Another connection would have got another one.
      if (limitOf(cause) !== undefined && connection !== undefined && connection === core.connection) throw cause
      // The host may have executed it, and only its answer was lost.
      const { code, message, retryable } = cause
      throw new HarmonyError(code, message, { retryable, maybeCommitted: true, cause })
    }
  }

  return {
    who: () => core.who(),
    assertOwner,
    shareIds(defaults, outbox, serial) {
      const taken = new Set(defaults.earlier.flatMap(({ fields }) => fields.map(([, value]) => value)))
      defaults.newId = draftIds(owner, hexEncode(outbox), serial, taken)
    },
    open: outbox => ({ window: windowOfOne, send: batch => [execute(outbox, batch)] }),
  }
}

/** Sends the base of a draft only to a host that has to migrate it. */
async function offeringBase(
  call: (args: Uint8Array) => Promise<Outcome>,
  args: Uint8Array,
  withBase: () => Promise<unknown>,
): Promise<Outcome> {
  try {
    return await call(encodeArgument({ ...(decodeArgument(args) as object), base: baseOnRequest }))
  } catch (error) {
    if (!isHarmonyError(error, 'VERSION_MISMATCH')) throw error
  }
  try {
    return await call(encodeArgument(await withBase()))
  } catch (error) {
    if (!isHarmonyError(error, 'TOO_LARGE')) throw error
    return call(args)
  }
}

/**
 * Opens the outboxes of the rooms that had this address before. An outbox that fails is reported,
 * and opened again next time.
 * @param note One for each address and user. It lists the rooms with an outbox.
 */
export async function formerDraftsOf(
  core: GuestCore,
  note: Note,
  openOutbox: (room: string) => Promise<Outbox>,
  onEvent: (event: DatabaseEvent) => void = () => {},
): Promise<FormerDrafts> {
  const former = new FormerDrafts()
  const report = (error: unknown): void => {
    if (!isHarmonyError(error)) throw error
    onEvent({ type: 'error', error })
  }
  // 0.3 kept no such note, but the copy of a member knows its last room.
  const stored = await note.read()
  const noted = (stored ?? core.formerRoom)?.split(' ') ?? []
  const rooms = [...noted.filter(room => room !== core.room), core.room]
  const empty = new Set<string>()
  for (const room of rooms.slice(0, -1)) {
    await openOutbox(room)
      .then(outbox => former.add(outbox, draft => onEvent({ type: 'refused', draft })))
      .then(hasDrafts => hasDrafts || empty.add(room), report)
  }
  const text = rooms.filter(room => !empty.has(room)).join(' ')
  if (text !== stored) await Promise.resolve(note.write(text)).catch(report)
  return former
}

function merged(): Outcome {
  const reason =
    'the host did this and then lost it, and its result was merged from this device; look, and repeat it if it is missing'
  return { reason, cause: new HarmonyError('COMMIT_UNKNOWN', reason) }
}

/** @param mayBeDone It was sent before, and no answer has come. */
function refusedFor({ code, message }: HarmonyError, mayBeDone: boolean): Outcome {
  const reason = mayBeDone ? `${message}; this may have been done before` : message
  return { reason, cause: new HarmonyError(code, reason, { maybeCommitted: mayBeDone }) }
}

const isRefusal = (error: unknown): error is HarmonyError =>
  (['REFUSED', 'FORBIDDEN', 'TOO_LARGE', 'COMMIT_UNKNOWN'] as const).some(code => isHarmonyError(error, code))
