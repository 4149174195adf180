/**
 * The features for `npm test -- --area NAME`. A file belongs to an area if it lies in a folder of
 * that name. By the areas of changed sources, the gate finds their tests.
 */
export const areas = `
  api backups bench cells cli cluster collections demo drafts encryption examples guests hosts integrations laws
  lifetime live members network package presence raft releases rooms rules simulator spaces storage tabs threads
  timers transactions witnesses`
  .trim()
  .split(/\s+/)

/**
 * Further areas of the paths that begin like this. Sources lie in folders by layer, and the small
 * kinds of tests have no folders by feature.
 * @type {Record<string, string>}
 */
export const areasOfPaths = {
  'deploy/': 'hosts',
  'docs/': 'examples',
  'integrations/bindings/': 'live',
  'platform/browser/': 'api tabs',
  'platform/browser/page/drafts': 'drafts',
  'platform/browser/page/early-start': 'package',
  'platform/browser/page/encryption': 'encryption',
  'platform/browser/page/guest': 'guests',
  'platform/browser/page/nostr': 'network',
  'platform/browser/page/rtc': 'network',
  'platform/browser/page/shared-outbox': 'drafts',
  'platform/browser/worker/signaling/': 'network',
  'platform/memory/': 'api',
  'platform/node/': 'api',
  'platform/node/control/': 'cli',
  'platform/node/hosting/': 'hosts',
  'platform/node/hosting/buckets/': 'backups',
  'platform/node/metrics/': 'hosts',
  'platform/node/pool-thread': 'threads',
  'platform/node/rtc/': 'network',
  'platform/node/signaling/': 'network',
  'platform/node/tcp/': 'network',
  'platform/node/witness/': 'witnesses',
  'platform/simulation/': 'simulator',
  'scripts/': 'package',
  'scripts/release/': 'releases',
  'site/': 'examples',
  'src/api/': 'package',
  'src/assembly/': 'api',
  'src/backup/': 'backups',
  'src/base/': 'api',
  'src/cluster/witness/': 'witnesses',
  'src/collections/': 'laws',
  'src/collections/drafted/': 'drafts',
  'src/collections/transfer/': 'backups',
  'src/core-ports/': 'api',
  'src/database/': 'api',
  'src/database/backup/': 'backups',
  'src/database/encryption': 'encryption',
  'src/database/merge/': 'rooms',
  'src/database/transaction/': 'transactions',
  'src/database/watch/': 'live',
  'src/drafts/': 'laws lifetime',
  'src/host/': 'hosts',
  'src/host/backup/': 'backups',
  'src/host/cell/': 'cells',
  'src/index.ts': 'api package',
  'src/locks/': 'transactions',
  'src/mesh/': 'network',
  'src/peer-core/': 'api rooms',
  'src/peer-core/witness/': 'witnesses',
  'src/peer-files/': 'storage',
  'src/platform.ts': 'network storage',
  'src/raft-group/': 'raft',
  'src/raft-group/additions/': 'transactions',
  'src/rpc/': 'api',
  'src/sync/': 'guests members',
  'src/sync/rules/': 'laws',
  'src/sync/server/': 'rules',
  'src/two-phase-commit/': 'spaces transactions',
  'src/witness/': 'witnesses',
  'test/apps/': 'examples',
  'test/conformance/database': 'api',
  'test/conformance/endpoint': 'network',
  'test/conformance/prepared': 'transactions',
  'test/conformance/queries/': 'collections live',
  'test/conformance/slots': 'tabs',
  'test/conformance/storage': 'storage',
  'test/conformance/ways/': 'api',
  'test/golden/guest': 'guests',
  'test/golden/levels/': 'releases',
  'test/golden/two-phase-commit/': 'transactions',
  'test/golden/witness': 'witnesses',
  'test/released/': 'releases',
  'tools/checkers/': 'simulator transactions',
  'tools/runs/': 'simulator',
}

/** @param {string} path From the root. */
export const areasOf = path => [
  ...areas.filter(area => `/${path}`.includes(`/${area}/`)),
  ...Object.entries(areasOfPaths).flatMap(([start, names]) => (path.startsWith(start) ? names.split(' ') : [])),
]
