/**
 * Closes the database of a component that has gone, or that has got another key.
 *
 * React and Vue clean a component up before its children, which may then save their last
 * keystrokes. A click that leaves the page may also have begun a transaction. So the database stays
 * open until it is idle. The next opening waits for that: it must see those writes, and with
 * separate tabs it would get another slot.
 */

export interface Closable {
  close(): Promise<void>
}

export interface Opened {
  readonly db: Closable
  /** Whether it is in use, or has been since the last time that this was asked. */
  readonly wasBusy: () => boolean
}

/** Bridges the clean-up of the children, and the short steps between the calls of a chain. */
const idleMs = 50
/** The default time limit of a call. */
const busyMsMax = 10_000
/** How long the next opening waits for an opening, or a `close`, that may never end. */
const hangMs = { opening: 3000, close: 10_000 }

/** Those of all components, because only an app's `open` knows which database it opens. */
const closings = new Set<Promise<unknown>>()

export const untilFormerClosed = (): Promise<unknown> => Promise.all(closings)

export function closeWhenIdle(opened: Opened): void {
  const closeNow = () => close(opened.db)
  announce(untilIdle(opened).then(closeNow, closeNow))
}

/** For a database that no component will see. Undefined means that it has failed to open. */
export function closeOnceOpen(opening: Promise<Closable | undefined>): void {
  const closed = opening.then(db => db && announce(close(db)))
  announce(atMost(hangMs.opening, opening).then(isOpen => isOpen && closed))
}

async function untilIdle({ wasBusy }: Opened): Promise<void> {
  const untilMs = performance.now() + busyMsMax
  // Forgets the calls that have ended by now.
  wasBusy()
  do await new Promise(resolve => setTimeout(resolve, idleMs))
  while (wasBusy() && performance.now() < untilMs)
}

const close = (db: Closable): Promise<unknown> =>
  atMost(
    hangMs.close,
    Promise.resolve().then(() => db.close()),
  )

function announce(closing: Promise<unknown>): Promise<unknown> {
  const ended: Promise<unknown> = closing.then(() => closings.delete(ended))
  closings.add(ended)
  return ended
}

/** Resolves with true if `work` has settled in time. Never rejects. */
function atMost(ms: number, work: Promise<unknown>): Promise<boolean> {
  return new Promise(resolve => {
    const timer = setTimeout(resolve, ms, false)
    const settled = (): void => {
      clearTimeout(timer)
      resolve(true)
    }
    work.then(settled, settled)
  })
}
