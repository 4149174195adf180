/**
 * This page's address with some settings changed; `undefined` removes one. Links keep the others:
 * without `storage`, for example, the data would move out of IndexedDB again.
 */
export function addressWith(changes: Readonly<Record<string, string | undefined>>): string {
  const address = new URL(location.href)
  address.hash = ''
  for (const [name, value] of Object.entries(changes)) {
    if (value === undefined) address.searchParams.delete(name)
    else address.searchParams.set(name, value)
  }
  return address.href
}
