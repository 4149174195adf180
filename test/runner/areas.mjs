/**
 * The features for `npm test -- --area NAME`. A test file belongs to an area if a word of its path
 * below `test/` begins with one of the terms, which are regular expressions. A file may be in
 * several areas. One that the gate may leave out is in at least one, or it would never run there.
 * @type {Record<string, string>}
 */
export const areas = {
  api: `database conformance/ways browser/ways rpc open peek blobs fuzz/keys values unit/base first-results
    event-loop`,
  backups: 'backup import restore csv',
  bench: 'bench',
  cells: 'cell mux',
  cli: 'cli\\b command-line control serve\\b',
  cluster: `cluster life/ lives membership adopt join comebacks successors survivors divergence discarded old-copies
    forks missing-quorum lone-peer lost-disks damaged-member quiescence reach unreachable suspended servers
    endurance`,
  collections: 'collections document queries totals words migration operators',
  demo: 'demo',
  drafts: `lifetime laws draft kept-mutators withdrawn screen offline simulation/rules apps/notes engines/shared-tabs
    node/members`,
  encryption: 'encrypt',
  examples: 'apps/ examples manual tutorial booking guide- site\\b',
  guests: 'guest unit/sync rule claims call- pipelined',
  hosts: 'host(?!ile) cell room-changes operating rules-rollback deploy key-server',
  integrations: 'bindings devtools vite node/level keyv hot-update hot-reload service-worker',
  live: 'live\\b watch bindings first-results conformance/queries',
  members: 'members\\b member- engines/device database-names simulation/copies golden/copy households',
  network: `mesh rtc webrtc signaling nostr tcp relay routers endpoint meeting frames messages slow-lines slow-clients
    traffic other-libraries`,
  package: 'package built-worker worker-file early-start runtimes',
  presence: 'presence',
  raft: 'raft snapshot pitfalls membership simulation/cluster simulation/mutations quiescence throttled-leader',
  releases: 'released levels level-2 upgrade',
  rooms: 'room merge\\b share\\b sharing link\\b join move switch copied-device absent-devices',
  simulator: 'unit/simulation plans trace own-tests simulation/platform simulation/faults simulate workloads',
  spaces: 'spaces space-clients database-space groups commit\\b',
  storage: `failing-calls storage peer-files store\\b opfs crash damage disk log- recover deleting databases
    checkpoints history past held-states node/memory`,
  tabs: 'tab\\b tabs slots adopt reloads',
  threads: 'threads readers writers shared-reader shared-writer parallel-batch',
  timers: 'timers',
  transactions: 'transaction locks commit\\b prepared bank across-spaces additions contended checkers inner-writes',
  witnesses: 'witness waste',
}

/**
 * A source file belongs to areas by the same terms, and to those of its folders here.
 * @type {Record<string, string>}
 */
export const areasOfFolders = {
  'integrations/': 'integrations',
  'platform/browser/': 'api tabs',
  'platform/memory/': 'api',
  'platform/network/': 'network',
  'platform/node/': 'api',
  'platform/node/metrics/': 'hosts',
  'platform/simulation/': 'simulator',
  'src/api/': 'api package',
  'src/assembly/': 'api',
  'src/base/': 'api',
  'src/core-ports/': 'api',
  'src/index.ts': 'api package',
  'src/platform.ts': 'network storage',
  'src/peer-core/': 'api rooms',
  'src/sync/': 'guests members',
  'tools/runs/': 'simulator',
  'docs/': 'examples',
  'scripts/': 'package',
}
