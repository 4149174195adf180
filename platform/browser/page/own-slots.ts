/**
 * The storage slots of this document's databases (`tabs/slots.ts` has the rules of slots). Session
 * storage remembers them for the next document of the tab: it survives a reload, and is copied to
 * duplicated tabs.
 *
 * - Databases of one name get their slots one after the other, so after a reload each one finds its
 *   own data again.
 * - A database that is being closed, or has failed, gives up its slot first. Otherwise the next one
 *   would be another peer, without the data. React opens a database twice in its strict mode, and
 *   `STORAGE_LOST` advises to open it again.
 * - The frames of a tab share its session storage. So each document first looks for the slots that
 *   were used at its place among the frames, and then for any of the tab.
 */
import { isHarmonyError } from '../../../src/base/errors.ts'
import type { CoreDatabase } from '../../../src/kv/database/core-database.ts'
import { nextTurn } from '../../network/next-turn.ts'
import { atMost } from '../tabs/at-most.ts'
import { prefixOf } from '../tabs/names.ts'
import type { Opening } from './opening.ts'
import { forClosing, forOthers } from './waits.ts'

type Holder = Pick<CoreDatabase, 'get' | 'close' | 'ended'>

export interface SlotTurn {
  /** Slots that this tab had before, and does not use now; the first one comes first. */
  readonly wanted: readonly number[]
  /** The next turn waits for this, too. For a core that cannot be stopped while it takes a slot. */
  outlast(taking: Promise<unknown>): void
  /** @returns What to call when the database has closed. */
  take(slot: number, db: Holder): () => void
  /** The next database of this name may open. */
  end(): void
}

const rememberedMax = 16
/** A live peer answers a local read in this time. If it does not, it is left alone. */
const answerMsMax = 500

/** By name of the database. */
const turns = new Map<string, Promise<void>>()
/** By name of the database: see `SlotTurn.outlast`. */
const takings = new Map<string, Promise<unknown>>()
/** By name of the database and slot, in the order of opening. */
const held = new Map<string, Map<number, Holder>>()

/** Resolves when it is this caller's turn to open a database with this name. */
export async function slotTurn(name: string, opening: Opening): Promise<SlotTurn> {
  const before = turns.get(name)
  let end = (): void => {}
  const turn = new Promise<void>(resolve => {
    end = () => {
      if (turns.get(name) === turn) turns.delete(name)
      resolve()
    }
  })
  turns.set(name, turn)
  opening.onEnd(end)
  if (before !== undefined) {
    opening.step(forOthers)
    await before
    // Its caller may have waited for it only to close it.
    await new Promise<void>(nextTurn)
  }
  opening.step(forClosing)
  await takings.get(name)
  const slots = held.get(name) ?? new Map<number, Holder>()
  held.set(name, slots)
  await Promise.all([...slots.values()].map(closeIfOver))
  return {
    wanted: remembered(name).filter(slot => !slots.has(slot)),
    outlast: taking => void takings.set(name, taking.then(nothing, nothing)),
    take(slot, db) {
      slots.set(slot, db)
      remember(name, [...slots.keys()])
      return () => void (slots.get(slot) === db && slots.delete(slot))
    },
    end,
  }
}

const nothing = (): void => {}

async function closeIfOver(db: Holder): Promise<void> {
  if (db.ended() !== undefined || (await hasFailed(db))) await db.close().catch(() => {})
}

function hasFailed(db: Holder): Promise<boolean> {
  return atMost(answerMsMax, db.get('harmonydb', { consistency: 'local' })).then(
    () => false,
    error => isHarmonyError(error, 'STORAGE_LOST') || isHarmonyError(error, 'CLOSED'),
  )
}

const keyOf = (name: string): string => `${prefixOf(name)}slots`

/** The place of this document among the frames of its tab; empty for the page itself. */
function placeInTab(): string {
  let place = ''
  for (let frame: Window = window; frame !== frame.parent; frame = frame.parent) {
    let at = 0
    while (at < frame.parent.length && frame.parent[at] !== frame) at++
    place += `/${at}`
  }
  return place
}

const ownKeyOf = (name: string): string => `${keyOf(name)}/of${placeInTab()}`

const remembered = (name: string): number[] => [...new Set([...stored(name, ownKeyOf), ...stored(name, keyOf)])]

function stored(name: string, key: typeof keyOf): number[] {
  try {
    const slots: unknown = JSON.parse(sessionStorage.getItem(key(name)) ?? '[]')
    if (!Array.isArray(slots)) return []
    return slots.filter(slot => Number.isSafeInteger(slot) && slot >= 0).slice(0, rememberedMax)
  } catch {
    return [] // If session storage is blocked or damaged, this counts as a new tab.
  }
}

/** @param now The slots in use. Former ones follow. */
function remember(name: string, now: readonly number[]): void {
  const slots = [...new Set([...now, ...remembered(name)])]
  try {
    sessionStorage.setItem(keyOf(name), JSON.stringify(slots.slice(0, rememberedMax)))
    sessionStorage.setItem(ownKeyOf(name), JSON.stringify(now))
  } catch {
    // Blocked or full: the tab counts as new after a reload.
  }
}
