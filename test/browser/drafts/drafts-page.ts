/**
 * Runs in the page: an app that books seats with drafts. `drafts.spec.ts` calls these functions.
 */

import { isHarmonyError, openDatabase } from '../../../platform/browser/page/entry.ts'
import { openSharedOutbox } from '../../../platform/browser/page/shared-outbox.ts'
import type { Mutator } from '../../../src/api/types.ts'
import type { StoredDraft } from '../../../src/app/drafts/outbox/outbox.ts'
import { secret } from '../../support/room-secret.ts'

const cluster = { room: 'hall', secret, bootstrap: false }

const book: Mutator<{ seat: number; by: string }> = async (tx, { seat, by }) => {
  const holder = await tx.get(['seat', seat])
  if (holder !== undefined) throw new Error(`taken by ${holder}`)
  tx.put(['seat', seat], by)
}

const openHall = (tabs: 'shared' | 'separate' = 'separate') =>
  openDatabase({ name: 'hall', tabs, cluster, mutators: { book } })
let db: Awaited<ReturnType<typeof openHall>>

/** Returns the error's code of a plain write: the room has not been found yet. */
export async function start(tabs?: 'shared'): Promise<string> {
  db = await openHall(tabs)
  return db.put('plain', 1).then(
    () => 'written',
    error => (isHarmonyError(error) ? error.code : `${error}`),
  )
}

/** Another device, which has sold a seat and now creates the room. */
export async function found(seat: number): Promise<void> {
  const office = await openDatabase({ tabs: 'separate', name: 'box office' })
  await office.put(['seat', seat], 'ada')
  await office.cluster.join({ ...cluster, bootstrap: true })
}

/** Resolves once the draft is stored. */
export const bookSeat = (seat: number, by: string): Promise<void> => db.mutate.book({ seat, by }).kept
/** Deletes the drafts, as the user does with the data of this site. */
export const clearDrafts = (): Promise<void> =>
  new Promise((resolve, reject) => {
    const request = indexedDB.deleteDatabase('harmonydb/hall/outbox/hall')
    request.onsuccess = () => resolve()
    request.onerror = () => reject(request.error)
  })
/** Returns the code of the error, if there is one. */
export const tryToBook = (seat: number): Promise<string> =>
  bookSeat(seat, 'a').then(
    () => 'kept',
    error => (isHarmonyError(error) ? error.code : `${error}`),
  )
export const drafts = () => db.drafts.current!.map(({ args, state, reason }) => [args, state, reason ?? null])
export const codes = () => db.drafts.current!.map(({ code }) => code)
export const dismissAll = () => Promise.all(db.drafts.current!.map(draft => draft.dismiss()))
/** What a view shows, drafts included. */
export const onScreen = () =>
  db.live(['seats'], async state => {
    const found = await state.scan<string>({ prefix: 'seat' }).toArray()
    return found.map(({ key, value }) => [key[1], value])
  }).ready
export const seats = async () =>
  (await db.scan<string>({ prefix: 'seat' }, { consistency: 'local' }).toArray()).map(({ key, value }) => [
    key[1],
    value,
  ])

/** The serials that two users of one outbox get with these bounds, and those that it lists. */
export async function serialsAfter(bounds: readonly number[]): Promise<readonly number[][]> {
  const users = [await openSharedOutbox('harmonydb/serials/outbox'), await openSharedOutbox('harmonydb/serials/outbox')]
  const given: number[] = []
  for (const [i, after] of bounds.entries())
    given.push((await users[i % 2]!.add({ id: `${i}`, mutator: 'book', args: new Uint8Array(1) }, after)).serial)
  return [given, (await users[0]!.drafts()).map(({ serial }) => serial)]
}

/** Ids with serials: what `renumber` returns, what another user hears, and what is stored. */
export async function renumbered(): Promise<readonly string[][]> {
  const [own, other] = [await openSharedOutbox('renumbered'), await openSharedOutbox('renumbered')]
  const add = (id: string) => other.add({ id, mutator: 'book', args: new Uint8Array(1) })
  const heard: StoredDraft[] = []
  const hearing = new Promise<void>(resolve => {
    other.onChange = change => change.type === 'renumbered' && heard.push(change.draft) === 2 && resolve()
  })
  for (const id of 'abc') await add(id)
  const returned = await own.renumber(2, 50)
  await Promise.all([add('d'), hearing])
  return [returned, heard, await own.drafts()].map(drafts => drafts.map(({ id, serial }) => id + serial))
}

/** The sizes of the buffers that are stored and posted for bytes that are views of a large one. */
export async function buffersOfViews(): Promise<Record<'stored' | 'heard', unknown[]>> {
  const [own, other] = [await openSharedOutbox('views'), await openSharedOutbox('views')]
  const view = new Uint8Array(1000).subarray(5, 8)
  const sizesOf = (...all: (Uint8Array | undefined)[]) => all.flatMap(bytes => bytes?.buffer.byteLength ?? [])
  const sizesIn = ({ args, author, defaults }: StoredDraft) => sizesOf(args, author, defaults?.bytes)
  const heard: number[] = []
  const hearing = new Promise<void>(resolve => {
    other.onChange = change => {
      if ('draft' in change) heard.push(...sizesIn(change.draft))
      else if (change.type === 'removed') resolve(void heard.push(...sizesOf(change.result)))
    }
  })
  const draft = { id: 'a', mutator: 'book', args: view, author: view }
  const defaults = { revision: 1, bytes: view }
  const added = await own.add(draft)
  await own.keepDefaults(added, defaults)
  const stored = [...(await own.drafts())]
  await own.refuse({ ...added, ...draft, defaults }, 'taken')
  stored.push(...(await own.drafts()))
  await Promise.all([own.remove(added, '1', view), hearing])
  return { stored: stored.flatMap(sizesIn), heard }
}

/** Adds a draft under the lock of an opening. */
export async function addUnconfirmed(end: 'release' | 'close' | 'none'): Promise<void> {
  const outbox = await openSharedOutbox('unconfirmed')
  const lock = outbox.openings!.lock()
  await outbox.add({ id: end, mutator: 'book', args: new Uint8Array(1), opening: lock.name })
  if (end === 'release') lock.release()
  if (end === 'close') await outbox.close()
}

const released: string[] = []
export const releasedDrafts = (): string[] => [...released].sort()

export async function awaitOpenings(): Promise<void> {
  const outbox = await openSharedOutbox('unconfirmed')
  for (const { id, opening } of await outbox.drafts())
    void outbox.openings!.released(opening!).then(() => released.push(id))
}

/** What one user of an outbox learns while another has the lock, and afterwards. */
export async function pingHolder(): Promise<boolean[]> {
  const [holder, other] = [await openSharedOutbox('pinged'), await openSharedOutbox('pinged')]
  const answers: boolean[] = []
  await holder.exclusively(async () => void answers.push(await other.isHolderAlive!(20_000)))
  return [...answers, await other.isHolderAlive!(100)]
}

/** The serial that the user with the lock hears when another one withdraws a draft. */
export async function interruptHolder(serial: number): Promise<number> {
  const [holder, other] = [await openSharedOutbox('interrupted'), await openSharedOutbox('interrupted')]
  let onInterrupt = (_: number): void => {}
  const heard = new Promise<number>(resolve => {
    onInterrupt = resolve
  })
  await holder.exclusively(async () => {
    other.interruptHolder!(serial)
    await heard
  }, onInterrupt)
  return heard
}

export const withdrawFirst = (): Promise<void> => db.drafts.current![0]!.withdraw()

/** The outbox hears no other tab, as in the back/forward cache. Call it before `start`. */
export function missChanges(): void {
  globalThis.BroadcastChannel = class extends BroadcastChannel {
    constructor(name: string) {
      super(name)
      if (name.includes('/outbox')) this.addEventListener('message', event => event.stopImmediatePropagation())
    }
  }
}

/** For each listed draft: `committed`, or the code of its refusal. */
export function outcomesOnResume(): Promise<string[]> {
  const outcomes = db.drafts.current!.map(({ committed }) =>
    committed.then(
      () => 'committed',
      error => error.cause.code,
    ),
  )
  document.dispatchEvent(new Event('resume'))
  return Promise.all(outcomes)
}
