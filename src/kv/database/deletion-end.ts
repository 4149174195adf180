/**
 * The event `deleted` comes when a deletion begins, because each tab has to close its database
 * first. The hooks for React and Vue must not say "deleted" before the data are gone, or a user
 * would close the tab and keep them. So in a page, the event has a hidden way to wait for that.
 */

const property = '@harmonydb/deletion-end'

/** Resolves when the data are gone. Rejects if they have stayed. */
type UntilEnd = () => Promise<void>

export const withDeletionEnd = <E extends object>(event: E, untilEnd: UntilEnd): E =>
  Object.defineProperty(event, property, { value: untilEnd })

/** Undefined where a deletion cannot be interrupted by closing a tab. */
export const deletionEndOf = (event: object): UntilEnd | undefined => (event as { [property]?: UntilEnd })[property]
