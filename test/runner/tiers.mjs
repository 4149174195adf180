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
      *mutations absent-devices
      across-spaces additions adoption backup backup-* busy-tabs cell cell-* cluster-second
      collections comebacks commit-kills copied-device copies crash-points damaged-* discarded-data
      draft-batches draft-records dropped-spaces endurance faults forks full-disk groups guest-intents guest-live
      guest-plans guest-screen guests host-full-disk host-kills host-timers hostile-relay imports late-spaces level-2
      levels lifetime* lives locks lost-* meeting member-forks member-traffic members merge merge-*
      missing-quorum move moving-adopters offline-apps old-* own-tests pipelined-writes pitfalls plans prepared
      prepared-spaces quiescence reach reloads replacing-import restored-outbox room-changes room-forms rooms
      rules screen servers share shared-tabs shared-tabs-writes slow-* snapshot* spaces successors survivors
      suspended switch tab-* tabs three-way-merge timers totals trace traffic transactions unreachable upgrades
      verify-backup waste watch-all watches withdrawn-uploads witness witness-cases witness-forgeries witness-limits
      witness-moves witness-released witness-round-trips`,
  },
  node: {
    extended: `
      *memory bench call-results cell cli cli-bench cli-documents cli-host* cli-input cli-output cli-past
      cli-rooms cli-serve cli-simulate cli-workloads damage deploy drafts-over-releases event-loop failing-calls
      full-disk full-room-drafts guest-attack guest-limits guest-memory held-states history-option host-backup*
      host-rebuild host-resources host-timer-shares host-use-as hosted-fairness hosted-heap hot-reload
      import-documents import-order level log-* member-histories member-limits member-traffic members
      new-collections open-cost operating operators pool-writers readers released* routers/* rtc rtc-adoption
      rtc-conformance rtc-own-stack rule-limits rules-file runtimes serve-app-errors share signaling-attack
      storage-gone tcp threads vite witness-heap witness-server writers`,
  },
  unit: {
    extended: `
      *mutations bench/storage checkers/list-append collections/many collections/query-phases
      collections/sorted-model collections/words-spellings database/backup database/contended-keys
      demo/city-records drafts/life/exploration drafts/schema-changes life/exploration mesh/nostr room/exploration
      platform/store-place simulation/diagram storage/page-store-damage storage/shared-writer sync/machine`,
  },
  conformance: { extended: 'database-local database-space queries/queries ways/local ways/mutations ways/ways' },
  package: { extended: 'bundlers doc-comments examples git-url image linked rule-types traces' },
  browser: { basic: 'conformance live' },
  demo: { basic: 'demo-bank' },
  chromium: { basic: 'blobs tabs' },
  'apps-chromium': { basic: 'booking' },
  firefox: { basic: '' },
  webkit: { basic: '' },
  'apps-firefox': { basic: '' },
}

/**
 * The extended files that the gate always runs, named in the same way: the kept plans, what the
 * releases have stored, a short trial of each browser, and the only tests of some layers.
 * @type {Record<string, string>}
 */
export const gated = {
  simulation: 'backup-damage lifetime-plans merge-staging *released share',
  node: `
    released-app released-board released-fields released-imports released-moves released-operators
    released-passages released-peers released-shop released-switches released-uploads released-witness released released/*`,
  browser: 'released*',
  firefox: 'manual storage tabs',
  webkit: 'manual storage tabs',
}
