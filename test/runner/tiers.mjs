/**
 * Which test files `npm test` runs, and which the gate always runs. A name is the path below the
 * project's folder, without `.test.ts` or `.spec.ts`, and `*` stands for any text.
 */

/**
 * The basic tier: `npm test` tries every layer in about three minutes on two cores. All other files
 * are the extended tier, so a new file joins only by choice. Choose one that is quick, and that
 * passes beside two busy loops.
 * @type {Record<string, string>}
 */
export const basic = {
  unit: `
    base/backoff base/bytes base/checksum base/distinct-values base/ed25519 base/errors base/random
    base/storage-errors base/sync-queue checkers/linearizability cluster/autopilot cluster/bulk-backlog
    cluster/clients cluster/directory cluster/guarded-reads cluster/merged-watch cluster/other-slots cluster/raise
    cluster/reach cluster/reads cluster/reconciler cluster/refusals cluster/space-clients cluster/watchers
    cluster/writes collections/call-defaults collections/collections collections/drafted collections/failed-requests
    collections/limits collections/messages collections/misfits collections/pages collections/queries
    collections/query-errors collections/query-types collections/references collections/schemas collections/states
    collections/top-k collections/totals collections/transactions collections/validators database/aborted-calls
    database/across-spaces database/advice database/assemble database/callbacks database/deadlines database/diagnosis
    database/encrypted-spool database/entries database/held-snapshots database/held-spaces
    database/interrupted-import database/join database/join-ends database/key database/link database/load-part
    database/local-failures database/local-prepared database/long-values database/moment database/named-spaces
    database/open-options database/option-names database/own-signaling database/past-scans database/replica-guard
    database/reserved-rows database/synchronous-scopes database/system-rows database/transaction database/turns
    database/untyped demo/situation demo/start devtools/format drafts/before-query drafts/closing drafts/defaults
    drafts/drafts drafts/file-outbox drafts/former-drafts drafts/life/claims drafts/operators drafts/optimistic-edits
    drafts/outputs drafts/pipeline drafts/renumbering drafts/screen drafts/shared-outbox fuzz/csv fuzz/keys
    fuzz/peer-messages golden/copy golden/guest-protocol golden/levels/levels golden/life/verdicts golden/raft/raft
    golden/rpc golden/two-phase-commit/commit golden/witness golden/witness/witness host/mux-connection
    life/full-disk life/joining live/documents live/equal-results live/live live/retries locks/lock-table locks/locks
    locks/several-tables mesh/frames mesh/handshake mesh/mesh mesh/mesh-adverts mesh/mesh-strangers mesh/noise
    mesh/outbox mesh/public-places mesh/pulse peer-files/group-replay peer-files/groups peer-files/store-files
    peer-files/store-replay platform/app-errors platform/bindings platform/cache-bytes platform/cluster-view
    platform/opening platform/opening-hook platform/page-options platform/pipes platform/proxies platform/serve-end
    platform/socket-rendezvous presence/hub raft-group/additions raft-group/apply raft-group/apply-in-order
    raft-group/apply-pages raft-group/checkpoints raft-group/commit-index raft-group/epochs raft-group/history
    raft-group/oracle raft-group/settlements raft-group/snapshot-pieces raft/configuration raft/hostile raft/leases
    raft/log raft/network raft/pitfalls raft/pitfalls-elections raft/slow-lines rpc/bridge rpc/rpc simulation/excuses
    simulation/ledger simulation/line simulation/presence storage/btree storage/buffer-pool storage/cache-budget
    storage/damaged-rows storage/hash-index storage/page-costs storage/page-waits storage/part-history
    storage/shared-reader storage/sweeper storage/sync-pace storage/wal sync/cursors sync/document-rights
    sync/error-details sync/guest-drafts sync/guest-queue sync/host-documents sync/late-answers sync/own-turns
    sync/quotas sync/read-rights sync/rights-watch sync/rules-guard two-phase-commit/model witness/snapshot-policy
    witness/unread-answers`,
  conformance: 'clock endpoint slots storage',
  simulation: `
    bad-messages bank cluster divergence drafts encryption guest-calls live lone-peer merged-timers offline once
    presence quick-join witness-races`,
  node: `
    backup cli-shell crash guest-live guests host hosted-members keyv open-cluster recover test-host timers
    vite-open-calls`,
  package: 'loading sizes without-room',
  browser: 'conformance live',
  demo: 'demo-bank',
}

/**
 * The gate runs a project `without` its slow files, or `only` a short trial of it. It runs all of
 * a project that is not listed. It always has the basic tier, the kept plans, and what the releases
 * have stored.
 * @type {Record<string, { only?: string, without?: string }>}
 */
export const gated = {
  simulation: {
    without: `
      *mutations absent-devices across-spaces additions adoption backup backup-cell backup-clocks backup-deleted-rooms
      backup-keys backup-mistakes backup-owner backup-recovery backup-retention backup-takeover-window busy-tabs cell
      cell-* cluster-second collections comebacks commit-kills copied-device copies crash-points damaged-*
      discarded-data draft-batches draft-records dropped-spaces endurance faults forks full-disk groups guest-intents
      guest-live guest-plans guest-screen guests host-full-disk host-kills host-timers hostile-relay imports
      late-spaces level-2 levels lifetime-mutations lifetime lives locks lost-* meeting member-forks member-traffic
      members merge merge-screen merge-waits missing-quorum move moving-adopters offline-apps old-* own-tests
      pipelined-writes pitfalls plans prepared prepared-spaces quiescence reach reloads replacing-import
      restored-outbox room-changes room-forms rooms rules screen servers shared-tabs shared-tabs-writes slow-*
      snapshot* spaces successors survivors suspended switch tab-* tabs three-way-merge timers totals trace traffic
      transactions unreachable upgrades verify-backup waste watch-all watches withdrawn-uploads witness witness-cases
      witness-forgeries witness-limits witness-moves witness-round-trips`,
  },
  node: {
    without: `
      *memory bench call-results cell cli cli-bench cli-documents cli-host* cli-input cli-output cli-past cli-rooms
      cli-serve cli-simulate cli-workloads damage deploy drafts-over-releases event-loop failing-calls full-disk
      full-room-drafts guest-attack guest-limits guest-memory held-states history-option host-backup* host-rebuild
      host-resources host-timer-shares host-use-as hosted-fairness hosted-heap hot-reload import-columns import-documents import-order
      level log-* member-histories member-limits member-traffic members new-collections open-cost operating operators
      pool-writers readers released-command released-mixed released-new-server released-queries released-sync released-tickets
      released-upgrade released-words routers/* rtc rtc-adoption rtc-conformance rtc-own-stack rule-limits rules-file runtimes
      serve-app-errors share signaling-attack storage-gone tcp threads vite witness-heap witness-server writers`,
  },
  unit: {
    without: `
      *mutations bench/storage checkers/list-append collections/many collections/query-phases collections/sorted-model
      collections/words-spellings database/backup database/contended-keys demo/city-records drafts/life/exploration
      drafts/schema-changes life/exploration mesh/nostr room/exploration platform/store-place simulation/diagram
      storage/page-store-damage storage/shared-writer sync/machine`,
  },
  conformance: { without: 'database-local database-space queries/queries ways/local ways/mutations ways/ways' },
  package: { without: 'bundlers doc-comments examples git-url image linked rule-types traces' },
  browser: { only: 'conformance live migrations released*' },
  demo: { only: 'demo-bank' },
  chromium: { only: 'blobs tabs' },
  firefox: { only: 'manual storage tabs' },
  webkit: { only: 'manual storage tabs' },
  'apps-chromium': { only: 'booking' },
  'apps-firefox': { only: '' },
}
