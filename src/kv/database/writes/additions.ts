/**
 * The caller's side of additions (`db.add`), which change a number without reading it, and so
 * without conflicts. This validates their arguments, computes sums that are known locally, and
 * finds the sum of a repeated call. `raft-group/additions/` has the leader's side.
 */

import type { Bounds } from '../../../api/addition-types.ts'
import { HarmonyError, isHarmonyError } from '../../../base/errors.ts'
import { KeyMap, keyText } from '../../../base/key-map.ts'
import {
  type Addition,
  bigintBitsMax,
  byKey,
  decodeInteger,
  type Integer,
  isRefused,
  type KeyAdditions,
  numberAfter,
  opOfSum,
  sumOf,
} from '../../../engine/raft-group/additions/addition.ts'
import { invalid, readDefaults, shown } from '../../options/options.ts'
import { AdditionError } from '../../ports/addition-error.ts'
import { EntryReader, type PackedEntries } from '../../ports/entries.ts'
import { isPeer } from '../../ports/peers-only.ts'
import type { CoreOp, CoreWrite, CoreWritten, Data, PastVersions } from '../../ports/ports.ts'
import { onlyOf } from '../../rows/own-row.ts'

/**
 * @param place A prefix for the names of arguments in error messages, such as `ops[2].`.
 * @throws VALIDATION, TOO_LARGE
 */
export function additionOf(key: Uint8Array, delta: unknown, bounds: Bounds, place = ''): Addition {
  const min = boundOf(bounds.min, Number.NEGATIVE_INFINITY, place, 'min')
  const max = boundOf(bounds.max, Number.POSITIVE_INFINITY, place, 'max')
  if (min !== undefined && max !== undefined && min > max)
    throw invalid(`${place}min is ${min}, but must not be above max, which is ${max}`)
  return { key, delta: integerOf(delta, place, 'delta'), min, max, total: undefined }
}

const boundOf = (given: unknown, none: number, place: string, name: string): Integer | undefined =>
  given === undefined || given === none ? undefined : integerOf(given, place, name)

function integerOf(given: unknown, place: string, name: string): Integer {
  if (Number.isSafeInteger(given)) return (given as number) + 0
  if (typeof given !== 'bigint')
    throw invalid(
      `${place}${name} must be a safe integer or a bigint, not ${shown(given)}; count in the smallest unit, such as cents`,
    )
  if (BigInt.asIntN(bigintBitsMax, given) === given) return given
  throw new HarmonyError('TOO_LARGE', `${place}${name} may have at most ${bigintBitsMax} bits`)
}

/** @throws AdditionError */
export function opAfter(number: Integer | undefined, additions: KeyAdditions): CoreOp {
  const sum = sumOf(number, additions)
  if (isRefused(sum)) throw new AdditionError(sum)
  return opOfSum(additions[0], sum)
}

/** The number in the entry at which the reader is; undefined if it holds something else. */
export const numberAt = ({ present, bytes, valueFrom, valueTo }: EntryReader): Integer | undefined =>
  present ? decodeInteger(bytes, valueFrom, valueTo) : 0

/**
 * The operations that store the sums, for callers that validate what they read.
 * @throws AdditionError, and what `read` throws.
 */
export async function opsOfAdditions(
  additions: readonly Addition[],
  read: (keys: readonly Uint8Array[]) => PackedEntries | Promise<PackedEntries>,
): Promise<CoreOp[]> {
  const numbers = byKey(additions)
  const reader = new EntryReader(await read(numbers.map(([{ key }]) => key)))
  return numbers.map(ofKey => {
    reader.next()
    return opAfter(numberAt(reader), ofKey)
  })
}

/**
 * Separates the changes of a batch. An addition behind a put or a delete of its key has a known
 * sum, so it becomes a put at once (ADD3).
 * @throws AdditionError
 */
export function separated(changes: readonly (CoreOp | Addition)[]): Pick<CoreWrite, 'ops' | 'additions'> {
  if (changes.every(change => 'type' in change)) return { ops: changes }
  const ops: CoreOp[] = []
  const additions: Addition[] = []
  const positions = new KeyMap<number>()
  for (const change of changes) {
    const position = positions.get(change.key)
    if ('type' in change) positions.set(change.key, ops.push(change) - 1)
    else if (position === undefined) additions.push(change)
    else ops[position] = opAfter(numberAfter(ops[position]!), [change])
  }
  return { ops, additions: additions.length === 0 ? undefined : additions }
}

const rememberedMax = 1024

/**
 * A write that repeats an idempotency key is answered with a version, but without the sum. This
 * adds the sum of the first execution, if it is remembered or can still be read.
 * @param isOfOtherHistory The version of that execution may name another state here.
 */
export async function withFirstSum(
  core: Data,
  key: Uint8Array,
  written: CoreWritten,
  idempotencyKey: string | undefined,
  isOfOtherHistory = false,
): Promise<CoreWritten> {
  const { version } = written
  const results = core.context.sums ?? new Map<string, CoreWritten>()
  const name = JSON.stringify([idempotencyKey, keyText(key)])
  const known = results.get(name)
  const stored = () => (isOfOtherHistory ? undefined : storedSum(core, key, version))
  const value = written.value ?? (known?.version === version ? known.value : await stored())
  if (value === undefined) return written
  if (idempotencyKey !== undefined) core.context.sums = results.set(name, { value, version })
  if (results.size > rememberedMax) results.delete(results.keys().next().value!)
  return { value, version }
}

/**
 * The sum of an addition whose commit this peer has not seen during the call. It is known while the
 * key has that version, or while the history of the database has it.
 */
async function storedSum(core: Data, key: Uint8Array, version: string): Promise<Integer | undefined> {
  const numberIn = async (snapshot: string | undefined): Promise<Integer | undefined> => {
    const reader = onlyOf(await core.getMany([key], { ...readDefaults, consistency: 'local', snapshot }))
    return reader?.version() === version ? numberAt(reader) : undefined
  }
  try {
    const present = await numberIn(undefined)
    const past = present === undefined && isPeer<PastVersions>(core) ? await core.at(version, pastMs) : undefined
    return past === undefined ? present : await numberIn(past.name)
  } catch (error) {
    // The addition is committed, so its call must not fail.
    if (isHarmonyError(error)) return undefined
    throw error
  }
}

const pastMs = 1000
