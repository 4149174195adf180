/**
 * Makes `db.close()` release the database's locks, so that the next holder need not wait for a
 * takeover. A closed database takes no more writes, so the deletions are sent just before. A
 * follower also has to stay connected until they have arrived, so `close` waits for them.
 */
import type { Inside } from '../../src/kv/database/inside.ts'
import type { Ticket } from './ticket.ts'

/** The longest that a release delays `close`, as in an outage. */
const closingMs = 1000

/** @param ticketsOf Lists the requests that may have a ticket, in the order of their release. */
export function releaseOnClose({ beforeClose, clock }: Inside, ticketsOf: () => readonly Ticket[]): void {
  beforeClose(why => {
    const releases = ticketsOf().map(ticket => ticket.release(why).then(() => ticket.removal))
    if (releases.length === 0) return undefined
    return new Promise(resolve => {
      clock.after(closingMs, resolve, resolve)
      void Promise.all(releases).then(() => resolve())
    })
  })
}
