/**
 * Handles the spaces that a survivor lists, but has no data of (`lost-majority.ts`). It had not
 * started their groups yet, or was not yet a member of them when the other peers were lost. Their
 * rows are removed from the list, so that their names can be used again. Otherwise each call to
 * them would wait for members that no longer exist.
 *
 * A transaction that such a space had to decide is rolled back in the others.
 */
import { type GroupId, index, type Term, timestamp } from '../../base/ids.ts'
import { membersOf } from '../raft/configuration.ts'
import type { Entry } from '../raft/types.ts'
import { counterKey, encodeCounter, rowKey, type SpaceRow, type SpaceRows } from '../raft-group/space-rows.ts'
import type { ApplyMachine } from '../raft-group/state-machine/apply.ts'
import { type Command, encodeBody, noRanges, type SessionId, stampBody } from '../raft-group/state-machine/command.ts'
import { hasBase } from '../raft-group/version-base.ts'
import type { OpenedGroup } from './groups.ts'

/** More versions than the lost members can have issued beyond the newest one known here. */
export const unknownVersions = 2 ** 32

/**
 * Whether a recovery after the version `since` may have lost a space. Each recovery has an epoch of
 * its own, with exactly `unknownVersions` versions unless the entries of `removalOf` follow. The
 * epoch in which an import has leapt to its base is longer, too, but is no recovery.
 * @param history The epochs of space 0.
 */
export const mayHaveLostSpaces = (history: readonly { first: number; last: number }[], since: number): boolean =>
  history.some(({ first, last }) => last > since && last - first >= unknownVersions && hasBase(first) === hasBase(last))

/** Divides the spaces that are listed by whether the survivor has their groups. */
export function spacesOf(
  { byName }: SpaceRows,
  groups: readonly OpenedGroup[],
): { readonly kept: readonly SpaceRow[]; readonly lost: readonly SpaceRow[] } {
  const here = new Set<GroupId>()
  for (const { restored } of groups) {
    const { configuration } = restored.log.configurations.at(-1) ?? restored.log.base
    if (membersOf(configuration).length > 0) here.add(restored.group)
  }
  const rows = [...byName.values()]
  return { kept: rows.filter(row => here.has(row.group)), lost: rows.filter(row => !here.has(row.group)) }
}

/** The entries that remove these rows. They continue the log of space 0. */
export function removalOf(
  lost: readonly SpaceRow[],
  rows: SpaceRows,
  { applied, timestamp: last }: Pick<ApplyMachine, 'applied' | 'timestamp'>,
  term: Term,
  session: SessionId,
): readonly Entry[] {
  const floor = timestamp(Math.max(rows.floor, ...lost.map(row => row.floor)) + unknownVersions)
  const ops = [
    ...lost.map(({ name }) => ({ type: 'delete', key: rowKey(name) }) as const),
    { type: 'put', key: counterKey, value: encodeCounter({ next: rows.next, floor }) } as const,
  ]
  const write = { serial: 1, idempotencyKey: undefined, checks: [], ranges: noRanges, ops }
  const commands: readonly Command[] = [
    { type: 'openSession', session },
    { type: 'writes', session, floor: 1, writes: [write] },
  ]
  return commands.map((command, i) => ({
    index: index(applied + 1 + i),
    term,
    kind: 'command',
    data: stampBody({ at: timestamp(last + 1 + i), wallMs: 0 }, encodeBody(command)),
  }))
}
