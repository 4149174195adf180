/**
 * Makes the service worker of the Vite plugin look for a newer page, because this one is outdated.
 */
export function announceOutdated(): void {
  dispatchEvent(new Event('harmonydb outdated'))
}
