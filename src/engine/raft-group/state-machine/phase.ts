/**
 * Writes that are part of a two-phase commit. There are two kinds of transactions:
 *
 * - A *held* transaction stays within one group. A user prepares it and decides it.
 * - A transaction *across spaces* has a part in each (`two-phase-commit/coordinator.ts`). Each
 *   space besides the home stores its part with `prepareParticipant`. The home commits its own part
 *   and records the decision in one entry, `decideAtHome`. The participants then learn it by
 *   `decide`, and `forget` ends the record.
 *
 * A user can also hold a transaction across spaces. Then every space holds its part, and the part
 * of the home has the user's id and names the others. To commit it, the other parts become
 * participants as they are. If that commit fails, they are held again.
 *
 * Encoding, after the conditions of a write (`command.ts`):
 *
 *   u8 phase
 *      0 prepare                          bytes id, UTF-8 | varint hold, ms
 *      1 commit, 2 roll back, 3 expire    bytes id, UTF-8
 *   since format 4, with ids that are drawn at random:
 *      4 prepare a participant            id128 | varint home group
 *      5 the home decides: abort          id128
 *      6 the home decides: commit         id128 | varint start | varint others { varint group }
 *                                         | varint applied { id128 }
 *      7 commit, 8 abort a participant    id128
 *      9 forget                           varint applied { id128 }
 *     10 freeze                           id128 | varint home group
 *     11 prepare a part                   id128 | varint hold, ms | varint home group
 *                                         | bytes id of the whole, UTF-8
 *     12 prepare the home's part          bytes id, UTF-8 | varint hold, ms | id128 of the parts
 *                                         | varint others { varint group } | varint keys
 *     13 as 4, with a held part           id128 | varint home group | the fields of 11
 *     14 as 6, with a held part           the fields of 6 | bytes id, UTF-8
 */
import type { ByteReader, ByteWriter } from '../../../base/byte-codec.ts'
import { type GroupId, groupId, type Timestamp, timestamp } from '../../../base/ids.ts'

/** How a prepared transaction ended. `expired`: it was not decided in time. */
export type Decision = 'committed' | 'rolledBack' | 'expired'

/** Stores the write until a decision executes it. */
export interface Prepare {
  readonly type: 'prepare'
  readonly id: string
  /** Time limit for the decision. For a part: for the prepare at its home, which then decides. */
  readonly holdMs: number
  /** For one part of a transaction across spaces. */
  readonly partOf?: Whole | undefined
  /** For the home's part of a transaction across spaces. */
  readonly parts?: HeldParts | undefined
}

/** A held transaction with parts in several spaces. */
export interface Whole {
  readonly home: GroupId
  /** The id that its user knows. */
  readonly id: string
}

/** The parts of a held transaction in other spaces than its home. */
export interface HeldParts {
  /** Drawn at random. They have the same one. */
  readonly id: string
  readonly others: readonly GroupId[]
  /** How many keys they write. */
  readonly keys: number
}

/** Like `Prepare`, for one part of a transaction across spaces. The home group decides. */
export interface PrepareParticipant {
  readonly type: 'prepareParticipant'
  /** 32 hex digits, drawn by the coordinator. */
  readonly id: string
  readonly home: GroupId
  /**
   * Locks what its ranges cover against changes, without validation and whatever others have locked
   * there. So it may prepare while other transactions are undecided, and no further one can.
   */
  readonly freezes?: true | undefined
  /** Takes over what this part holds. After a rollback, it is held again. */
  readonly held?: HeldPart | undefined
}

export type HeldPart = Pick<Prepare, 'id' | 'holdMs'> & { readonly partOf: Whole }

/**
 * Ends a held transaction or a participant. For a commit, the leader copies the prepared changes
 * into `ops`, so that a reader of the log finds them at the place where they took effect. Decisions
 * have no conditions.
 */
export interface Decide {
  readonly type: 'decide'
  readonly id: string
  readonly decision: Decision
  /** Ends a `PrepareParticipant`, which only its home decides. Users cannot set it. */
  readonly isParticipant?: true | undefined
}

/** Decides a transaction across spaces at its home, and executes the home's own part. */
export interface DecideAtHome {
  readonly type: 'decideAtHome'
  readonly id: string
  /** Undefined: rolls back. */
  readonly commit: HomeCommit | undefined
}

export interface HomeCommit {
  /**
   * The newest timestamp of the home that the coordinator knew before its first prepare. A rollback
   * of this transaction is therefore newer.
   */
  readonly startTimestamp: Timestamp
  /** The participants, which have to learn the decision. */
  readonly others: readonly GroupId[]
  /** As `Forget.ids`: saves an entry. */
  readonly applied: readonly string[]
  /** The home's part is this held transaction. The leader copies its changes into `ops`. */
  readonly held?: string | undefined
}

/** For the home: all participants of these transactions have applied the commit. */
export interface Forget {
  readonly type: 'forget'
  readonly ids: readonly string[]
}

export type Phase = Prepare | Decide | PrepareParticipant | DecideAtHome | Forget

/** The position is the number on the wire and on disk. */
export const decisions: readonly Decision[] = ['committed', 'rolledBack', 'expired']

/** Limit for the id of a prepared transaction in UTF-8. It allows at least 256 characters. */
export const idBytesMax = 1024

const prepareParticipant = 4
const rollBack = 5
const commit = 6
const decideParticipant = 7
const forget = 9
const freeze = 10
const preparePart = 11
const prepareHome = 12
const prepareHeld = 13
const commitHeld = 14

/** Whether earlier builds, which know command formats up to 3, cannot read it. */
export const isAcrossSpaces = (phase: Phase | undefined): boolean =>
  phase !== undefined &&
  (phase.type === 'prepare'
    ? phase.partOf !== undefined || phase.parts !== undefined
    : phase.type !== 'decide' || phase.isParticipant === true)

/** Whether the write only stores its changes, for a later decision. */
export const isStored = (phase: Phase | undefined): phase is Prepare | PrepareParticipant =>
  phase?.type === 'prepare' || phase?.type === 'prepareParticipant'

/** The transaction across spaces whose changes such a write makes; undefined for all others. */
export const acrossId = (phase: Phase | undefined): string | undefined =>
  phase?.type === 'decideAtHome' || (phase?.type === 'decide' && phase.isParticipant) ? phase.id : undefined

export function encodePhase(writer: ByteWriter, phase: Phase): void {
  switch (phase.type) {
    case 'prepare':
      if (phase.partOf !== undefined) encodePart(writer.u8(preparePart), { ...phase, partOf: phase.partOf })
      else {
        const { id, holdMs, parts } = phase
        writer
          .u8(parts === undefined ? 0 : prepareHome)
          .text(id)
          .varint(holdMs)
        if (parts !== undefined) encodeGroups(writer.id128(parts.id), parts.others).varint(parts.keys)
      }
      return
    case 'decide':
      if (phase.isParticipant) writer.u8(decideParticipant + (phase.decision === 'committed' ? 0 : 1)).id128(phase.id)
      else writer.u8(1 + decisions.indexOf(phase.decision)).text(phase.id)
      return
    case 'prepareParticipant':
      writer
        .u8(phase.freezes ? freeze : phase.held === undefined ? prepareParticipant : prepareHeld)
        .id128(phase.id)
        .varint(phase.home)
      if (phase.held !== undefined) encodePart(writer, phase.held)
      return
    case 'decideAtHome': {
      const { id, commit: homeCommit } = phase
      writer.u8(homeCommit === undefined ? rollBack : homeCommit.held === undefined ? commit : commitHeld).id128(id)
      if (homeCommit === undefined) return
      encodeGroups(writer.varint(homeCommit.startTimestamp), homeCommit.others)
      encodeIds(writer, homeCommit.applied)
      if (homeCommit.held !== undefined) writer.text(homeCommit.held)
      return
    }
    case 'forget':
      encodeIds(writer.u8(forget), phase.ids)
  }
}

/** Null if the phase is invalid. */
export function decodePhase(reader: ByteReader, format: number): Phase | null {
  const number = reader.u8()
  if (number < prepareParticipant) return decodeHeld(reader, number)
  if (format < 4) return null
  if (number === forget) return { type: 'forget', ids: decodeIds(reader) }
  if (number === preparePart) return { type: 'prepare', ...decodePart(reader) }
  if (number === prepareHome) {
    const { id, holdMs } = { id: reader.text(idBytesMax), holdMs: reader.varint() }
    const parts = { id: reader.id128(), others: decodeGroups(reader), keys: reader.varint() }
    return id === '' ? null : { type: 'prepare', id, holdMs, parts }
  }
  const id = reader.id128()
  switch (number) {
    case prepareParticipant:
      return { type: 'prepareParticipant', id, home: groupId(reader.varint()) }
    case freeze:
      return { type: 'prepareParticipant', id, home: groupId(reader.varint()), freezes: true }
    case prepareHeld:
      return { type: 'prepareParticipant', id, home: groupId(reader.varint()), held: decodePart(reader) }
    case rollBack:
      return { type: 'decideAtHome', id, commit: undefined }
    case commit:
    case commitHeld: {
      const startTimestamp = timestamp(reader.varint())
      const homeCommit = { startTimestamp, others: decodeGroups(reader), applied: decodeIds(reader) }
      if (number === commit) return { type: 'decideAtHome', id, commit: homeCommit }
      return { type: 'decideAtHome', id, commit: { ...homeCommit, held: reader.text(idBytesMax) } }
    }
    case decideParticipant:
    case decideParticipant + 1:
      return {
        type: 'decide',
        id,
        decision: number === decideParticipant ? 'committed' : 'rolledBack',
        isParticipant: true,
      }
    default:
      return null
  }
}

function decodeHeld(reader: ByteReader, number: number): Phase | null {
  const id = reader.text(idBytesMax)
  if (id === '') return null
  if (number === 0) return { type: 'prepare', id, holdMs: reader.varint() }
  return { type: 'decide', id, decision: decisions[number - 1] as Decision }
}

function encodePart(writer: ByteWriter, { id, holdMs, partOf }: HeldPart): void {
  writer.id128(id).varint(holdMs).varint(partOf.home).text(partOf.id)
}

const decodePart = (reader: ByteReader): HeldPart => {
  const { id, holdMs } = { id: reader.id128(), holdMs: reader.varint() }
  return { id, holdMs, partOf: { home: groupId(reader.varint()), id: reader.text(idBytesMax) } }
}

export function encodeGroups(writer: ByteWriter, groups: readonly GroupId[]): ByteWriter {
  writer.varint(groups.length)
  for (const group of groups) writer.varint(group)
  return writer
}

export function decodeGroups(reader: ByteReader): readonly GroupId[] {
  const groups: GroupId[] = []
  for (let n = reader.count(1); n > 0; n--) groups.push(groupId(reader.varint()))
  return groups
}

function encodeIds(writer: ByteWriter, ids: readonly string[]): void {
  writer.varint(ids.length)
  for (const id of ids) writer.id128(id)
}

function decodeIds(reader: ByteReader): readonly string[] {
  const ids: string[] = []
  for (let n = reader.count(16); n > 0; n--) ids.push(reader.id128())
  return ids
}
