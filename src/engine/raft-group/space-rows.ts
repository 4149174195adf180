/**
 * The catalog of spaces. A space is a set of keys with a Raft group of its own. Space 0 lists the
 * others in rows, so that creating or dropping one is an ordinary replicated write. The keys of
 * these rows are below those of users, whose first byte is 0x10 or more (`kv/encoding/key.ts`).
 *
 *   03               u8 format (1) | varint number of the next group | varint `floor`
 *   03 | name        u8 format (1) | varint group | varint `floor` | first configuration
 *
 * A group number is never used twice. So a group below the next number without a row was dropped.
 *
 * `floor`: all versions in the space are newer. If a name is used again, its versions continue
 * after those of the former space, and a version that a client remembers never means two states.
 *
 * The configuration is the one that group 0 had when the row entered its log. Only the leader knows
 * that, so the leader fills it in.
 */
import { ByteReader, ByteWriter } from '../../base/byte-codec.ts'
import { concatBytes, keySuccessor } from '../../base/bytes.ts'
import { HarmonyError } from '../../base/errors.ts'
import { type GroupId, groupId, type Timestamp, timestamp } from '../../base/ids.ts'
import { keyText } from '../../base/key-map.ts'
import { decodeConfiguration, encodeConfiguration } from '../raft/configuration.ts'
import type { Configuration } from '../raft/types.ts'
import type { View } from '../storage/engine.ts'
import type { Command, Write, WriteOp, WritesCommand } from './state-machine/command.ts'
import { headBytes, timestampOf } from './versioned.ts'

const tag = 0x03
const format = 1
/** The key of the row with the next group's number. */
export const counterKey = Uint8Array.of(tag)
const behindRows = Uint8Array.of(tag + 1)
/** The range of all these rows. */
export const spaceRows = { from: counterKey, to: behindRows } as const

/**
 * Spaces are limited, because every peer is in all of them, and has to leave each one when it
 * leaves.
 */
export const spacesMax = 64

export interface SpaceRow {
  /** The encoded name. */
  readonly name: Uint8Array
  readonly group: GroupId
  readonly floor: Timestamp
  readonly initialConfiguration: Configuration
  /** The version of the row. */
  readonly at: Timestamp
}

export interface SpaceRows {
  readonly next: GroupId
  readonly floor: Timestamp
  /** The version of the counter; 0 if there never was a space. */
  readonly at: Timestamp
  /** By the text of the encoded name. */
  readonly byName: ReadonlyMap<string, SpaceRow>
  /** Number and size of all these rows. */
  readonly size: { readonly keys: number; readonly bytes: number }
}

export const noSpaces: SpaceRows = {
  next: groupId(1),
  floor: timestamp(0),
  at: timestamp(0),
  byName: new Map(),
  size: { keys: 0, bytes: 0 },
}

export const rowKey = (name: Uint8Array): Uint8Array => concatBytes(counterKey, name)

export const encodeCounter = ({ next, floor }: Pick<SpaceRows, 'next' | 'floor'>): Uint8Array =>
  new ByteWriter(16).u8(format).varint(next).varint(floor).finish()

export function encodeRow({
  group,
  floor,
  initialConfiguration,
}: Pick<SpaceRow, 'group' | 'floor' | 'initialConfiguration'>): Uint8Array {
  return new ByteWriter(128)
    .u8(format)
    .varint(group)
    .varint(floor)
    .raw(encodeConfiguration(initialConfiguration))
    .finish()
}

/** @throws HarmonyError CORRUPT, VERSION_MISMATCH */
export function readSpaces(view: View): SpaceRows {
  let counter: Pick<SpaceRows, 'next' | 'floor' | 'at'> = noSpaces
  const byName = new Map<string, SpaceRow>()
  let keys = 0
  let bytes = 0
  view.scan(counterKey, behindRows, false, ({ key, keyBytes, value, valueFrom, valueTo }) => {
    keys++
    bytes += keyBytes + valueTo - valueFrom
    const at = timestampOf(value, valueFrom, valueTo)
    const reader = new ByteReader(value, valueFrom + headBytes, valueTo)
    const version = reader.u8()
    if (version !== format)
      throw new HarmonyError('VERSION_MISMATCH', `a space is described in format ${version}: update this peer`)
    const [group, floor] = [groupId(reader.varint()), timestamp(reader.varint())]
    if (keyBytes === 1) {
      if (!reader.done()) throw malformed()
      counter = { next: group, floor, at }
      return true
    }
    const initialConfiguration = decodeConfiguration(reader.rest())
    if (!initialConfiguration.ok || reader.failed) throw malformed()
    const name = key.slice(1, keyBytes)
    byName.set(keyText(name), { name, group, floor, initialConfiguration: initialConfiguration.value, at })
    return true
  })
  return { ...counter, byName, size: { keys, bytes } }
}

const malformed = (): HarmonyError => new HarmonyError('CORRUPT', 'the description of a space is malformed')

/**
 * The condition that the row of this space still has the version `at`, or is absent if `at` is 0.
 * It is a range, so a write with it is alone in its entry.
 */
export const unchanged = (name: Uint8Array, at: Timestamp): Write['ranges'][number] => {
  const from = rowKey(name)
  return { from, to: keySuccessor(from), at, count: at === 0 ? 0 : 1 }
}

/** Whether the command describes a new space. Such a write is alone in its entry. */
export function createsSpace(command: Command): command is WritesCommand {
  if (command.type !== 'writes') return false
  const op = command.writes[0]?.ops[0]
  return op?.type === 'put' && op.key[0] === tag && op.key.length > 1
}

/** Whether `readSpaces` can read what this operation leaves of these rows. */
export function isReadable(op: WriteOp): boolean {
  if (op.type === 'delete' || op.key[0] !== tag) return true
  const reader = new ByteReader(op.value)
  const isKnown = reader.u8() === format
  reader.varint()
  reader.varint()
  return isKnown && (op.key.length === 1 ? reader.done() : decodeConfiguration(reader.rest()).ok && !reader.failed)
}

/** The command with the first configuration of the new space. */
export function withInitialConfiguration(command: WritesCommand, { voters, learners }: Configuration): WritesCommand {
  const [write] = command.writes as readonly [Write]
  const [op, ...ops] = write.ops as readonly [WriteOp & { readonly type: 'put' }, ...WriteOp[]]
  const reader = new ByteReader(op.value, 1)
  const row = { group: groupId(reader.varint()), floor: timestamp(reader.varint()) }
  const value = encodeRow({ ...row, initialConfiguration: { voters, learners, outgoing: [], learnersNext: [] } })
  return { ...command, writes: [{ ...write, ops: [{ ...op, value }, ...ops] }] }
}
