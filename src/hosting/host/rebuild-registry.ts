/**
 * Repairs a host whose *registry*, the database that lists its rooms, is lost, damaged or too old.
 * While no host runs, it registers the rooms on the disk again, from the copy of its row that each
 * room's directory has (`row-copies.ts`). It opens no room. The new registry has one voter, and a
 * cell of three hosts can grow from it (CELL4).
 *
 * HOST9  A rebuild deletes no room, and guesses no name: users could enter the wrong room. A room
 *       whose name is unknown or taken gets a placeholder, which a later rebuild can replace.
 *
 * The backup's rows are not rebuilt, because they describe the former prefix, whose backup has
 * them. Neither are the notes of deletions, so a host that has missed one keeps that directory.
 */
import type { Op } from '../../api/types.ts'
import { HarmonyError, isHarmonyError } from '../../base/errors.ts'
import { generateSecret } from '../../base/secret.ts'
import { membershipOf } from '../../engine/cluster/peer-types.ts'
import { invalid, shown } from '../../kv/options/options.ts'
import { restoredKey, restoringKey } from './backup/registry-rows.ts'
import { fingerprintOf, type HostKeys } from './host-keys.ts'
import { LocalList } from './local-list.ts'
import type { HostPlatform, RoomRow } from './ports.ts'
import { formerKey, rebuiltKey } from './registration.ts'
import { Registry } from './registry.ts'
import { mergedSummary, type Summary, storedSummary, summaryOf } from './registry-summary.ts'
import { roomNameOf } from './room-options.ts'
import { copiedRow, copyRow } from './row-copies.ts'
import { usedVersionsKey } from './used-versions.ts'

export interface RebuildOptions {
  readonly platform: HostPlatform
  readonly keys: HostKeys
  /** Names that the operator gives, by room id, for rooms that would get a placeholder name. */
  readonly names: ReadonlyMap<string, string>
  readonly report: (error: unknown) => void
}

export interface RebuiltRoom {
  readonly id: string
  readonly name: string
  readonly isUnnamed: boolean
  /** The room's secret could not be recovered, so its old invitations no longer work. */
  readonly hasNewSecret: boolean
}

const placeholderOf = (id: string): string => `unnamed.${id}`
const isUnnamed = ({ id, name }: RoomRow): boolean => name === placeholderOf(id)

/**
 * Returns the rooms that are `ready`. It is safe to repeat.
 * @throws EXISTS, LOCKED, UNAUTHORIZED, VALIDATION, and errors of the storage.
 */
export async function rebuildRegistry(options: RebuildOptions): Promise<RebuiltRoom[]> {
  const list = await LocalList.open(options.platform, options.report)
  try {
    const registry = await openOrReplace(options)
    return await rebuild(options, registry, list).finally(() => registry.close())
  } finally {
    await list.close()
  }
}

async function openOrReplace({ platform, report }: RebuildOptions): Promise<Registry> {
  try {
    return await openIntact(platform)
  } catch (cause) {
    if (!isHarmonyError(cause, 'CORRUPT')) throw cause
    const path = await platform.disk.setAside('register')
    report(new HarmonyError('CORRUPT', `the damaged register is kept in ${path}`, { cause }))
    return openIntact(platform)
  }
}

async function openIntact(platform: HostPlatform): Promise<Registry> {
  const { disk } = platform
  const core = await platform.openCore('register', await disk.open('register'), { refuseDamaged: true })
  const registry = new Registry(core)
  try {
    const { hasOtherMembers, inConfiguration } = membershipOf(core.peer.id, core.peer.progress().raft)
    if (hasOtherMembers || !inConfiguration) {
      throw invalid(
        `${disk.pathOf('register')} belongs to a cell. If two hosts have lost theirs, stop all three, move it away on each, and repeat this on one`,
      )
    }
    // A damaged page is noticed only when it is read.
    for await (const _ of registry.db.scan());
    return registry
  } catch (error) {
    await registry.close().catch(() => {})
    throw error
  }
}

async function rebuild(options: RebuildOptions, registry: Registry, list: LocalList): Promise<RebuiltRoom[]> {
  const { platform, keys, names } = options
  const { disk } = platform
  const registered = new Map((await registry.busyRows()).map(row => [row.id, row]))
  for await (const row of registry.rows()) registered.set(row.id, row)
  const ids = disk.roomIds()
  const [own, stored] = [await summaryOf(registry), storedSummary(disk)]
  const summary = mergedSummary(stored ?? {}, own)
  if (summary.restore === 'unfinished')
    throw new HarmonyError('EXISTS', 'the restore of these rooms has not ended; repeat it in an empty directory')
  const isOutdated = stored === undefined ? ids.some(id => !registered.has(id)) : isBehind(own, stored)
  // The directories overrule an outdated registry, but a deletion is final.
  const kept = isOutdated
    ? [...registered.values()].flatMap((row): RoomRow[] =>
        row.state === 'deleting' ? [{ ...row, isAside: true }] : [],
      )
    : [...registered.values()]
  const keptIds = new Set(kept.map(({ id }) => id))
  const copies = new Map(
    ids.filter(id => !keptIds.has(id)).map(id => [id, copiedRow(disk, id) ?? asReady(registered.get(id))]),
  )
  const opens = ({ sealed }: RoomRow): boolean => keys.fingerprints.includes(fingerprintOf(sealed))
  const known = [...(isOutdated ? [] : kept), ...copies.values()].filter(row => row !== undefined)
  if (known.length > 0 && !known.some(opens))
    throw new HarmonyError('UNAUTHORIZED', 'wrong host key: these rooms were sealed with another one')

  const newSecrets = new Set<string>()
  const newSecretFor = (id: string): Uint8Array => {
    newSecrets.add(id)
    return keys.seal(id, generateSecret(platform.random))
  }
  const found = [...copies].flatMap(([id, copy]): RoomRow[] => {
    if (copy?.state === 'deleting') return []
    if (copy !== undefined) return [opens(copy) ? copy : { ...copy, sealed: newSecretFor(id) }]
    const name = list.nameOf(id) ?? placeholderOf(id)
    // The operator may have paused its timers.
    const unknown = { limits: {}, labels: {}, createdMs: Math.floor(platform.clock.wall()), timersPaused: true }
    return [{ id, name, state: 'ready', founder: 'self', sealed: newSecretFor(id), ...unknown }]
  })
  const usable = kept.map(row => (isOutdated && !opens(row) ? { ...row, sealed: newSecretFor(row.id) } : row))
  const rows = withNames([...usable, ...withoutRivals(found, kept)], names)
  const changed = rows.filter(row => row !== registered.get(row.id))
  // The copies come first, so a rebuild that is interrupted finds the same names again.
  for (const row of changed) copyRow(disk, row)
  await list.fill(list.isWhole ? changed : rows)
  await registry.replaceRows(rows, [
    ...changed.flatMap(noteOf),
    ...opsOf({ ...summary, positions: isOutdated ? summary.positions : undefined }),
  ])
  const served = new Set(rows.map(({ name }) => name))
  for (const { id, name } of registered.values()) {
    if (served.has(name) || disk.has(id)) continue
    options.report(
      new HarmonyError('ABSENT', `the room "${name}" of the older register is left out: ${disk.pathOf(id)} is gone`),
    )
  }
  return rows
    .filter(({ state }) => state === 'ready')
    .map(row => ({ id: row.id, name: row.name, isUnnamed: isUnnamed(row), hasNewSecret: newSecrets.has(row.id) }))
}

const isBehind = (own: Summary, stored: Summary): boolean =>
  [...(stored.positions ?? [])].some(([epoch, last]) => last > (own.positions?.get(epoch) ?? -1))

/** An old row may say `creating` for a finished room, which a start would then delete. */
function asReady(row: RoomRow | undefined): RoomRow | undefined {
  if (row === undefined) return undefined
  const { isAside: _, touchedMs: __, ...rest } = row
  return { ...rest, state: 'ready' }
}

const noteOf = ({ name, state, createdMs }: RoomRow): Op[] =>
  state === 'ready' ? [{ type: 'put', key: rebuiltKey(name), value: createdMs }] : []

function opsOf({ restore, usedVersions, positions }: Summary): Op[] {
  const ops: Op[] = [{ type: 'delete', key: restoringKey }]
  if (restore !== undefined) ops.push({ type: 'put', key: restoredKey, value: restore })
  if (usedVersions !== undefined) ops.push({ type: 'put', key: usedVersionsKey, value: usedVersions })
  // The positions come last, because with them the registry no longer counts as outdated.
  if (positions !== undefined) ops.push({ type: 'put', key: formerKey, value: positions })
  return ops
}

/** A name may have been used again while the directory of its former room was still there. */
function withoutRivals(found: readonly RoomRow[], registered: readonly RoomRow[]): RoomRow[] {
  const uses = new Map<string, number>()
  for (const { name, isAside } of [...found, ...registered]) if (!isAside) uses.set(name, (uses.get(name) ?? 0) + 1)
  return found.map(row =>
    uses.get(row.name) === 1 ? row : { ...row, name: placeholderOf(row.id), timersPaused: true },
  )
}

/** @throws VALIDATION */
function withNames(rows: readonly RoomRow[], names: RebuildOptions['names']): RoomRow[] {
  const byId = new Map(rows.map(row => [row.id, row]))
  const taken = new Set(rows.flatMap(({ name, isAside }) => (isAside ? [] : name)))
  for (const [id, name] of names) {
    const row = byId.get(id)
    if (row === undefined) throw invalid(`there is no room with the id ${shown(id)}`)
    if (row.name === name) continue
    if (!isUnnamed(row)) throw invalid(`the room ${id} has the name "${row.name}", not ${shown(name)}`)
    if (taken.has(roomNameOf(name)))
      throw invalid(`the room ${id} cannot be named "${name}": another room has that name`)
    taken.add(name)
    byId.set(id, { ...row, name })
  }
  return [...byId.values()]
}
