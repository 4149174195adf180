/**
 * Tells a guest link (`kv/encoding/guest-link.ts`) from other texts. It is apart from the format,
 * because every page needs this test, and few need the format.
 */

export const guestLinkPrefix = 'guest1_'

/**
 * The guest link in which this text ends, as a URL or a route does: `#/game/guest1_…`. The first
 * prefix in the last word counts, because the characters of any link may spell another one.
 */
export function guestLinkIn(given: unknown): string | undefined {
  const last =
    typeof given === 'string'
      ? given
          .trim()
          .split(/[^\w-]/)
          .at(-1)!
      : ''
  const [link] = /(hl1_|guest1_).*/.exec(last) ?? []
  return link?.startsWith(guestLinkPrefix) ? link : undefined
}

export const isGuestLink = (given: unknown): given is `${string}guest1_${string}` => guestLinkIn(given) !== undefined
