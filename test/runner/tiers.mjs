/**
 * Which test files `npm test` runs (the basic tier), and which need `npm test -- --extended`.
 * The basic tier tries every layer in about eight minutes on two cores.
 *
 * A project lists the files of one tier. All its other files, and so the new ones, are in the other
 * tier. A project that is not listed is basic. A name is the path below the project's folder,
 * without `.test.ts` or `.spec.ts`, and `*` stands for any text.
 * @type {Record<string, { basic?: string, extended?: string }>}
 */
export const split = {
  simulation: {
    extended: `
      *mutations across-spaces additions adoption backup backup-* cell cell-* cluster-second comebacks
      commit-kills crash-points damaged-* endurance full-disk groups host-kills host-timers hostile-relay
      imports levels lives lost-* merge moving-adopters old-* prepared-spaces quiescence reach reloads
      room-changes rules servers shared-tabs-writes slow-* snapshot-* spaces successors survivors
      suspended tab-* tabs timers totals trace unreachable upgrades watches witness-cases witness-moves
      witness-forgeries witness-limits traffic
      guest-live guest-screen lifetime meeting member-forks member-traffic pipelined-writes plans screen verify-backup watch-all
      discarded-data dropped-spaces faults members merge-waits pitfalls prepared rooms transactions`,
  },
  node: {
    extended: `
      witness-heap bench cell cli-bench cli-host* cli-input cli-output cli-past cli-rooms cli-simulate cli-workloads
      damage deploy event-loop full-disk guest-attack guest-memory held-states host-backup* hosted-fairness hosted-heap
      cli-documents drafts-over-releases failing-calls host-resources member-limits new-collections
      released-app released-board released-shop rtc-conformance witness-server hot-reload
      log-* *memory open-cost pool-writers released-mixed released-peers released-upgrade routers/* rtc
      rtc-adoption rtc-own-stack runtimes serve-app-errors signaling-attack threads vite writers
      cli-serve host-rebuild operating member-histories readers released-sync released-words import-documents`,
  },
  unit: {
    extended:
      'collections/many database/contended-keys life/exploration storage/page-store-damage storage/shared-writer',
  },
  conformance: { extended: 'database-local database-space queries/queries ways/local ways/mutations ways/ways' },
  package: { extended: 'bundlers doc-comments examples git-url image linked rule-types' },
  browser: { basic: 'built-worker conformance hosted live offline' },
  demo: { basic: 'demo-bank' },
  chromium: { basic: 'blobs members tabs' },
  'apps-chromium': { basic: 'booking' },
  firefox: { basic: '' },
  webkit: { basic: '' },
  'apps-firefox': { basic: '' },
}
