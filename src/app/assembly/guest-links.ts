/**
 * Lets a database of `openRoom` make and serve guest links (`hosting/links/`). That code is large,
 * and most rooms never need it. So this file watches the rows of the links, and loads it only for
 * rules, a link, or a call that makes one.
 */
import type { Database, OpenOptions, TypeOfRules } from '../../api/types.ts'
import { databaseClosed } from '../../base/errors.ts'
import { rangeOf, systemRows } from '../../engine/raft-group/system-rows.ts'
import type { CoreDatabase } from '../../kv/database/core-database.ts'
import { insideKey } from '../../kv/database/inside.ts'
import { spaceRefOf } from '../../kv/database/space-ref.ts'
import { readOptions } from '../../kv/options/options.ts'
import { backgroundOf } from '../../kv/ports/peers-only.ts'
import type { GuestLinks } from '../../kv/ports/ports.ts'
import { follow } from '../../kv/rows/follow.ts'

export interface OwnerOptions extends Pick<OpenOptions, 'collections' | 'onEvent'> {
  readonly rules: TypeOfRules | undefined
}

export interface Owner extends GuestLinks {
  /** Call it when the rows of the links may have changed. */
  refresh(): Promise<void>
  close(): void
}

/** What a platform loads for an owner. */
export interface OwnerPart {
  /** @throws VALIDATION */
  assertRoomRules(rules: TypeOfRules): void
  ownerOf(db: Database, options: OwnerOptions): Owner
}

const range = rangeOf(systemRows.guestLinks)
const backoff = { minMs: 250, maxMs: 2_000 }

/** With rules, the app must not write before this has resolved (GRANT11). */
export async function offerGuestLinks(
  db: Database,
  part: () => Promise<OwnerPart>,
  options: OwnerOptions,
): Promise<void> {
  const { database } = spaceRefOf(db)
  const inside = () => (db as CoreDatabase)[insideKey]()
  const core = backgroundOf(database)
  let owner: Owner | undefined
  const load = async (): Promise<Owner> => {
    const { ownerOf } = await part()
    if (inside().isClosed) throw databaseClosed()
    owner ??= ownerOf(db, options)
    return owner
  }
  const hasAny = async (consistency?: 'local'): Promise<boolean> => {
    const first = { ...range, reverse: false, keysOnly: true, limit: 1, last: true, continuation: undefined }
    return (await core.scan({ ...readOptions({ consistency }), ...first })).entries.count > 0
  }
  const look = async () => (options.rules !== undefined || (await hasAny('local'))) && (await load()).refresh()
  // It fails while the room is out of reach, which the status tells already.
  const stop = follow(core, { ranges: [range], backoff, load: look, apply: look, onError() {} })
  database.context.guestLinks = { load, hasAny }
  inside().beforeClose(() => {
    stop()
    return void owner?.close()
  })
  if (options.rules !== undefined) await load()
}
