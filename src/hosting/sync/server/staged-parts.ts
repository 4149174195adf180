/**
 * Stores the parts of a large write that a member has not finished uploading, so that it can
 * resume. They are rows of the room, so they outlast a restart, and every host of a cell has them.
 * They are only a cache: they expire after 7 days, and the member sends again what is missing.
 *
 *   60 000d 08 | who.id                 a `Listing`
 *   60 000d 09 | who.id | 00 | digest   `{ day, bytes }`
 *
 * Both are encoded as values. The keys lie in the range of call results (`call-results.ts`).
 *
 * PART3  A user gets only its own parts. It has at most twice `messageBytes` of them, stores at
 *        most `bytesPerDay` a day, and leaves as much of the room's `bytes` free as it takes.
 */

import { concatBytes, totalLength } from '../../../base/bytes.ts'
import { isHarmonyError } from '../../../base/errors.ts'
import { type Timestamp, timestamp } from '../../../base/ids.ts'
import { keyOfText } from '../../../base/key-map.ts'
import { decodeText, encodeText } from '../../../base/text.ts'
import { encodeValue } from '../../../kv/encoding/value-encode.ts'
import { readDefaults } from '../../../kv/options/options.ts'
import { EntryReader, keysOf } from '../../../kv/ports/entries.ts'
import { pagesOf } from '../../../kv/ports/pages.ts'
import type { CoreOp, Data } from '../../../kv/ports/ports.ts'
import { nextRow } from '../../../kv/rows/own-row.ts'
import type { ListedPart } from '../protocol/payload.ts'
import type { GuestLimits } from '../rules/limits.ts'
import { resultRows } from './call-results.ts'
import { dayOf } from './guest-rows.ts'

interface Listing {
  readonly day: number
  /** Stored on that day. */
  readonly bytes: number
  /** The oldest first. */
  readonly parts: readonly (ListedPart & { readonly day: number })[]
}

type Stored = Listing & { readonly at: Timestamp }

const keptDays = 7
const partsMax = 4096
const listingsAtOnce = 50
const listings = { from: Uint8Array.of(...resultRows.from, 8), to: Uint8Array.of(...resultRows.from, 9) }
const listingRow = (user: string): Uint8Array => concatBytes(listings.from, encodeText(user))
const partRow = (user: string, name: string): Uint8Array =>
  concatBytes(listings.to, encodeText(user), Uint8Array.of(0), keyOfText(name))

export interface StagingDeps {
  readonly core: Data
  readonly limits: Pick<GuestLimits, 'messageBytes' | 'bytesPerDay'>
  /** What the room may still take. Default: anything. */
  readonly freeBytes?: (() => number) | undefined
  readonly report: (error: unknown) => void
}

/** `load`, `store` and `delete` of one user run in their order, and never reject. */
export class StagedParts {
  private readonly deps: StagingDeps
  private readonly last = new Map<string, Promise<void>>()

  constructor(deps: StagingDeps) {
    this.deps = deps
  }

  async load(user: string, names: ReadonlySet<string>): Promise<ReadonlyMap<string, Uint8Array>> {
    const found = new Map<string, Uint8Array>()
    await this.inOrder(user, async ({ parts }) => {
      const wanted = parts.filter(({ name }) => names.has(name))
      if (wanted.length === 0) return
      const rows = new EntryReader(
        await this.deps.core.getMany(
          wanted.map(({ name }) => partRow(user, name)),
          readDefaults,
        ),
      )
      for (const { name } of wanted) {
        const row = nextRow(rows).value as { readonly bytes: Uint8Array } | undefined
        if (row !== undefined) found.set(name, row.bytes)
      }
    })
    return found
  }

  /** Evicts the oldest parts for these. */
  store(user: string, given: ReadonlyMap<string, Uint8Array>): Promise<void> {
    const { core, limits, freeBytes } = this.deps
    return this.inOrder(user, async stored => {
      const day = dayOf(core.clock.wall())
      const known = new Set(stored.parts.map(({ name }) => name))
      const added = [...given].filter(([name]) => !known.has(name)).map(([name, { length }]) => ({ name, length, day }))
      const bytes = (stored.day === day ? stored.bytes : 0) + totalLength(added)
      if (added.length === 0 || bytes > limits.bytesPerDay) return
      const space = (freeBytes?.() ?? Number.POSITIVE_INFINITY) + totalLength(stored.parts)
      const bytesMax = Math.max(0, Math.min(2 * limits.messageBytes, space / 2))
      const parts = [...stored.parts, ...added].slice(-partsMax)
      for (let sum = totalLength(parts); sum > bytesMax;) sum -= parts.shift()!.length
      const puts = parts
        .filter(({ name }) => !known.has(name))
        .map(
          ({ name }): CoreOp => ({
            type: 'put',
            key: partRow(user, name),
            value: encodeValue({ day, bytes: given.get(name) }),
          }),
        )
      await this.write(user, stored, { day, bytes, parts }, puts)
    })
  }

  delete(user: string, isNeedless: (part: Listing['parts'][number]) => boolean): Promise<void> {
    return this.inOrder(user, stored =>
      this.write(user, stored, { ...stored, parts: stored.parts.filter(part => !isNeedless(part)) }, []),
    )
  }

  /** Deletes the parts that are more than a week old. @throws The errors of reads. */
  async expire(today: number): Promise<void> {
    for await (const page of pagesOf(this.deps.core, listings, listingsAtOnce, { keysOnly: true }))
      for (const key of keysOf(page))
        await this.delete(
          decodeText(key.subarray(listings.from.length)) ?? '',
          ({ day }) => Math.abs(today - day) > keptDays,
        )
  }

  private async write(user: string, stored: Stored, { day, bytes, parts }: Listing, puts: readonly CoreOp[]) {
    const kept = new Set(parts.map(({ name }) => name))
    const gone = stored.parts.filter(({ name }) => !kept.has(name))
    if (gone.length + puts.length === 0) return
    const key = listingRow(user)
    const deletes = gone.map(({ name }): CoreOp => ({ type: 'delete', key: partRow(user, name) }))
    await this.deps.core.write({
      ops: [...puts, ...deletes, { type: 'put', key, value: encodeValue({ day, bytes, parts }) }],
      checks: [{ key, at: stored.at }],
      idempotencyKey: undefined,
      timeoutMs: readDefaults.timeoutMs,
    })
  }

  private inOrder(user: string, work: (stored: Stored) => Promise<void>): Promise<void> {
    const { core, report } = this.deps
    const done: Promise<void> = (this.last.get(user) ?? Promise.resolve())
      .then(async () => {
        const { value, at } = nextRow(new EntryReader(await core.getMany([listingRow(user)], readDefaults)))
        await work({ day: 0, bytes: 0, parts: [], ...(value as Listing | undefined), at: timestamp(at) })
      })
      .catch(error => void (isHarmonyError(error) || report(error)))
      .finally(() => this.last.get(user) === done && this.last.delete(user))
    this.last.set(user, done)
    return done
  }
}
