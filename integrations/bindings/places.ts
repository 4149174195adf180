/**
 * Knows which database each handle has opened, and makes room for the next opening of the same one.
 *
 * That opening waits for handles that are about to close, because it must see their last writes. A
 * hidden component gives its handle up if the two cannot be open together: in Node the opening
 * would fail, and with separate tabs it would get another slot, which has other data.
 */
import { addUsher, type Place, type Usher } from '../../src/kv/database/usher.ts'
import { untilClosed } from './closing.ts'
import { databasesIn } from './running-calls.ts'

const places = new WeakMap<object, Place>()
/** The handles of hidden components, each with the function that begins to close it. */
const hidden = new Map<() => void, object>()
let isAdded = false

/** Call it before a hook opens. A mere import must leave `openDatabase` as it is. */
export function followOpenings(): void {
  if (!isAdded) addUsher(usher)
  isAdded = true
}

/** Calls `giveUp` if an opening needs the place of `opened`. The returned function ends that. */
export function offerPlace(opened: object, giveUp: () => void): () => void {
  hidden.set(giveUp, opened)
  return () => hidden.delete(giveUp)
}

const usher: Usher = async (place, open) => {
  if (isStored(place)) {
    for (const [giveUp, opened] of [...hidden]) if (isInTheWay(opened, place)) giveUp()
    const closed = untilClosed(opened => placesOf(opened).some(other => other === undefined || isSame(other, place)))
    if (closed !== undefined) return closed.then(() => usher(place, open))
  }
  const db = await open()
  places.set(db, place)
  return db
}

/** Undefined stands for any place, as for an app's object that does not show its database. */
function placesOf(opened: object): readonly (Place | undefined)[] {
  const databases = databasesIn(opened)
  return databases.length === 0 ? [undefined] : databases.map(db => places.get(db))
}

const isInTheWay = (opened: object, place: Place): boolean =>
  placesOf(opened).some(other =>
    other === undefined
      ? isExclusive(place)
      : isSame(other, place) && (isExclusive(place) || termsOf(other) !== termsOf(place)),
  )

const isStored = ({ options }: Place): boolean => options.storage !== 'memory'
const isSame = (other: Place, place: Place): boolean => isStored(other) && other.id() === place.id()
const isExclusive = ({ isLocked, options }: Place): boolean => isLocked === true || options.tabs === 'separate'

/** Shared handles have one store, one room and one user, so they must agree on these. */
function termsOf({ options: { tabs = 'shared', storage = 'auto', cluster } }: Place): string {
  const parts = typeof cluster === 'object' ? Object.entries(Object(cluster)) : [['link', cluster]]
  return JSON.stringify([tabs, String(storage), parts.filter(([, part]) => typeof part === 'string').sort()])
}
