/**
 * Closes the database of a component that has gone, or that has got another key.
 *
 * React and Vue clean a component up before its children, which may then save their last
 * keystrokes. A click that leaves the page may also have begun a transaction. So the database stays
 * open until it is idle. The component's successor waits for that, and so does any opening of the
 * same database (`places.ts`).
 */

export interface Closable {
  close(): Promise<void>
}

export interface Opened {
  readonly db: Closable
  /**
   * Whether it is in use, or has been since the last time that this was asked.
   * @param isLate Reads that wait for a connection no longer count.
   */
  readonly wasBusy: (isLate?: boolean) => boolean
}

/** Bridges the clean-up of the children, and the short steps between the calls of a chain. */
const idleMs = 50
/** A write may follow a read, so a read gets the time for a quick reconnection. */
const lateMs = 1000
/** The default time limit of a call. */
const busyMsMax = 10_000
/** How long the next opening waits for an opening, or a `close`, that may never end. */
const hangMs = { opening: 3000, close: 10_000 }

interface Closing {
  /** The same for a component and its successor. */
  readonly lineage: string
  /** Undefined while it still opens, when it may be any database. */
  readonly db: Closable | undefined
  readonly ended: Promise<unknown>
}

const closings = new Set<Closing>()
/** For each running time limit, the function that sets one more timer for it. */
const limits = new Set<() => void>()
/** Counts the calls of `openDatabase` that have had to wait, and those that have gone on. */
const heldUp = { begun: 0, ended: 0 }

/** What a hook awaits before it calls `open`. Without a lineage, it waits for all. */
export const untilFormerClosed = (lineage?: string): Promise<unknown> | undefined =>
  untilEnded(one => lineage === undefined || one.lineage === lineage || one.db === undefined)

/** What `openDatabase` awaits. Undefined if no such handle is closing. */
export function untilClosed(isMeant: (db: Closable) => boolean): Promise<unknown> | undefined {
  const closed = untilEnded(({ db }) => db !== undefined && isMeant(db))
  if (closed !== undefined) heldUp.begun++
  return closed?.then(() => heldUp.ended++)
}

export function closeWhenIdle(lineage: string, opened: Opened): void {
  const closeNow = () => close(opened.db)
  announce(lineage, opened.db, untilIdle(opened).then(closeNow, closeNow))
}

/** For a database that no component will see. Undefined means that it has failed to open. */
export function closeOnceOpen(lineage: string, opening: Promise<Closable | undefined>): void {
  const closed = opening.then(db => db && announce(lineage, db, close(db)))
  const ended = settlesInTime(opening).then(isOpen => isOpen && closed)
  announce(lineage, undefined, ended)
}

function untilEnded(isMeant: (closing: Closing) => boolean): Promise<unknown> | undefined {
  // An app's test may have dropped the timers, together with its fake clock.
  for (const setTimer of limits) setTimer()
  const meant = [...closings].filter(isMeant)
  return meant.length === 0 ? undefined : Promise.all(meant.map(({ ended }) => ended))
}

/** An opening that waits for a former handle does not hang, so it gets more time. */
async function settlesInTime(opening: Promise<unknown>): Promise<boolean> {
  const { ended } = heldUp
  return (await atMost(hangMs.opening, opening)) || (heldUp.begun > ended && settlesInTime(opening))
}

async function untilIdle({ wasBusy }: Opened): Promise<void> {
  let spentMs = 0
  // Forgets the calls that have ended by now.
  wasBusy()
  do {
    const startMs = performance.now()
    await atMost(idleMs)
    spentMs += Math.max(idleMs, performance.now() - startMs)
  } while (wasBusy(spentMs >= lateMs) && spentMs < busyMsMax)
}

const close = (db: Closable): Promise<unknown> =>
  atMost(
    hangMs.close,
    Promise.resolve().then(() => db.close()),
  )

function announce(lineage: string, db: Closable | undefined, work: Promise<unknown>): Promise<unknown> {
  const closing: Closing = { lineage, db, ended: work.then(() => closings.delete(closing)) }
  closings.add(closing)
  return closing.ended
}

/** Resolves with true if `work` has settled in time. Never rejects. */
function atMost(ms: number, work?: Promise<unknown>): Promise<boolean> {
  return new Promise(resolve => {
    const timers: { readonly id: ReturnType<typeof setTimeout>; readonly clear: unknown }[] = []
    const setTimer = (): void => void timers.push({ id: setTimeout(end, ms, false), clear: clearTimeout })
    const end = (isSettled: boolean): void => {
      limits.delete(setTimer)
      // The id of another clock could mean somebody else's timer.
      for (const { id, clear } of timers.splice(0)) if (clear === clearTimeout) clearTimeout(id)
      resolve(isSettled)
    }
    const settled = () => end(true)
    limits.add(setTimer)
    setTimer()
    work?.then(settled, settled)
  })
}
