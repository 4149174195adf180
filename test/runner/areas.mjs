/**
 * The features for `npm test -- --area NAME`. A file belongs to an area if it lies in a folder of
 * that name.
 */
export const areas = `
  api backups bench cells cli cloudflare cluster collections demo drafts encryption examples guests hosts integrations
  laws lifetime links live local locks members network package presence raft releases rooms rules simulator spaces storage
  tabs threads timers transactions witnesses`
  .trim()
  .split(/\s+/)

/**
 * Further areas of the paths that begin like this. The small kinds of tests have no folders by
 * feature.
 * @type {Record<string, string>}
 */
export const areasOfPaths = {
  'test/apps/': 'examples',
  'test/conformance/database': 'api',
  'test/conformance/endpoint': 'network',
  'test/conformance/prepared': 'transactions',
  'test/conformance/queries/': 'collections live',
  'test/conformance/rows': 'cloudflare witnesses',
  'test/conformance/slots': 'tabs',
  'test/conformance/store.': 'local',
  'test/conformance/storage': 'storage',
  'test/conformance/ways/': 'api',
  'test/golden/guest': 'guests',
  'test/golden/levels/': 'releases',
  'test/golden/two-phase-commit/': 'transactions',
  'test/golden/witness': 'witnesses',
  'test/package/examples': 'examples',
  'test/package/last-examples': 'releases',
}

/** @param {string} path From the root. */
export const areasOf = path => [
  ...areas.filter(area => `/${path}`.includes(`/${area}/`)),
  ...Object.entries(areasOfPaths).flatMap(([start, names]) => (path.startsWith(start) ? names.split(' ') : [])),
]
