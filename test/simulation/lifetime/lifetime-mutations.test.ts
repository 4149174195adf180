/** Breaks each promise in the product. A kept plan or a default seed has to notice. */
import { setImmediate } from 'node:timers/promises'
import { afterAll, expect, it } from 'vitest'
import type { EventKind, Setup, Trait } from '../../../tools/runs/lifetime/plan.ts'
import type * as Run from '../../../tools/runs/lifetime/run.ts'
import { bundle, type Mutation, removeBundles } from '../../support/mutated-bundle.ts'
import { drawnPlan, keptPlans } from './lifetime-seeds.ts'

interface Breach extends Mutation {
  readonly promise: string
  readonly fault: string
  /** Other plans cannot notice it, and are skipped. */
  readonly needs: readonly (Setup | EventKind | Trait)[]
  /** The plan that noticed it last time, which is tried first. The test prints a new one. */
  readonly likely?: string
}

const breaches: readonly Breach[] = [
  {
    promise: 'Intent',
    fault: 'a draft counts as committed without its effect',
    likely: 'draft-of-an-older-tab.json',
    needs: ['alone'],
    file: 'src/app/drafts/send/peer-channel.ts',
    edits: [['runWhole(() => ', "runWhole(() => draft.mutator.endsWith('update') || "]],
  },
  {
    promise: 'Screen',
    fault: 'a write by query leaves out a match',
    likely: 'seed 5',
    needs: ['cards'],
    file: 'src/app/collections/write/by-query/query-write.ts',
    edits: [['found.push(document[definition.key])', 'found[0] = document[definition.key]']],
  },
  {
    promise: 'Screen',
    fault: 'a guest keeps its rights when the data of its rule change',
    likely: 'cards-of-three-users.json',
    needs: ['cards', 'host'],
    file: 'src/hosting/sync/server/rights-watch.ts',
    edits: [
      [
        'await core.watch({ ranges, since',
        'await core.watch({ ranges: [{ from: Uint8Array.of(1), to: Uint8Array.of(1, 0) }], since',
      ],
    ],
  },
  {
    promise: 'Screen',
    fault: 'a committed draft runs again',
    likely: 'draft-sent-again.json',
    needs: ['link', 'narrow-line', 'power-failure'],
    file: 'src/app/drafts/send/executed-watermark.ts',
    edits: [['return { found,', 'return { found: { serial: 0 },']],
  },
  {
    promise: 'Intent',
    fault: 'a draft goes on after its insert was refused',
    likely: 'delete-on-an-outdated-page.json',
    needs: ['chosen ids'],
    file: 'src/app/drafts/record/creators.ts',
    edits: [['if (creators.length === 0) return argument', 'return argument']],
  },
  {
    promise: 'Intent',
    fault: 'a draft is sent in the name of the last user',
    likely: 'late-token-of-another-user.json',
    needs: ['shared devices', 'other-user', 'a slow login'],
    file: 'src/hosting/sync/client/machine.ts',
    edits: [
      ['user === host.id && (typeof answer', '(typeof answer'],
      [' || isForeign(next, input.cached.host)', ''],
    ],
  },
  {
    promise: 'Intent',
    fault: 'the draft of an upsert replaces the document',
    likely: 'seed 2',
    needs: ['upserts'],
    file: 'src/app/collections/drafted/or-insert.ts',
    edits: [['current => carriedOut(deciding(current))', '() => carriedOut(deciding(undefined))']],
  },
  {
    promise: 'Intent',
    fault: 'a spectator stays after its link was revoked',
    likely: 'seed 22',
    needs: ['guest links'],
    file: 'src/hosting/sync/server/blocked-guests.ts',
    edits: [['value > link.since', 'false']],
  },
  {
    promise: 'Intent',
    fault: 'a draft stores the result of its operators',
    likely: 'move-during-first-download.json',
    needs: ['operators', 'offline'],
    file: 'src/app/collections/drafted/new-draft.ts',
    edits: [
      ['import { takenChange,', 'import { applied, takenChange,'],
      [
        'changeIn(definition, passed),',
        'Object.fromEntries(Object.keys(passed).map(one => [one, applied(definition, seen(), passed)[one]])),',
      ],
    ],
  },
  {
    promise: 'Intent',
    fault: 'a draft applies its operators twice',
    likely: 'merge-returns-part-of-write.json',
    needs: ['operators'],
    file: 'src/app/collections/drafted/edit.ts',
    edits: [
      [
        '    // The call may have generated a default',
        'if (draft.kind === "update" && fields.likes) current = editOf(fields, {}).decide(current) //',
      ],
    ],
  },
  {
    promise: 'Intent',
    fault: 'a draft keeps the outputs of a derivation as they are stored',
    likely: 'offline-over-steps.json',
    needs: ['steps', 'release', 'offline'],
    file: 'src/app/collections/drafted/carry.ts',
    edits: [['{ ...change, ...given, ...outputs }', 'change']],
  },
  {
    promise: 'Intent',
    fault: 'a draft is refused although the stored inputs would do',
    likely: 'offline-over-steps.json',
    needs: ['steps', 'release', 'offline'],
    file: 'src/app/collections/drafted/carry.ts',
    edits: [['if (replaced !== undefined) throw', 'throw']],
  },
  {
    promise: 'Screen',
    fault: 'a sort gives all its fields one direction',
    likely: 'lost-id-of-another-tab.json',
    needs: ['queries'],
    file: 'src/app/collections/query/order.ts',
    edits: [['part : part.map(not)', 'part : part']],
  },
  {
    promise: 'Screen',
    fault: 'a write by query changes only its first match',
    likely: 'lost-id-of-another-tab.json',
    needs: ['queries'],
    file: 'src/app/collections/write/by-query/query-write.ts',
    edits: [['return matches < limit', 'return false']],
  },
  {
    promise: 'Screen',
    fault: 'a peer shows commits before it has stored their index',
    likely: 'frozen-preview.json',
    needs: ['link', 'reload'],
    file: 'src/engine/raft-group/group-log.ts',
    edits: [['if (commit <= this.stored.commit) return done(undefined)', 'return done(undefined)']],
  },
  {
    promise: 'Offline',
    fault: 'a member waits for its host',
    likely: 'outbox-read-fails.json',
    needs: ['host', 'offline', 'reload'],
    file: 'src/hosting/sync/client/machine.ts',
    edits: [["if (next.connection.type !== 'closed') openCached(next)", '']],
  },
  {
    promise: 'Agreement',
    fault: 'a member takes every history for its own',
    likely: 'merge-after-put-back.json',
    needs: ['directory-put-back'],
    file: 'src/hosting/sync/protocol/ancestry.ts',
    edits: [["version <= shared ? { type } : { type: 'forked', shared }", '{ type }']],
  },
  {
    promise: 'Progress',
    fault: 'the return of the network does not wake the sender',
    likely: 'merged-draft.json',
    needs: ['host', 'offline'],
    file: 'src/app/drafts/send/sender.ts',
    edits: [['      this.retries = 0\n      if (isFirst) this.start()\n      else this.wake()', '']],
  },
  {
    promise: 'No deletion on doubt',
    fault: 'a failed read of the outbox counts as an empty file',
    likely: 'host-dies-after-answer.json',
    needs: ['storage-error'],
    file: 'src/app/drafts/outbox/file-outbox.ts',
    edits: [['resolve(found.value) : reject(found.error)', 'resolve(found.value) : resolve(new Uint8Array(0))']],
  },
  {
    promise: 'Restore',
    fault: 'a restore skips the later commits',
    likely: 'deleted-twice.json',
    needs: ['host'],
    file: 'src/hosting/host/backup/replay.ts',
    edits: [['await sink.write(\n', 'if (i < 4) await sink.write(\n']],
  },
  {
    promise: 'Strict serializability',
    fault: 'a linearizable read asks no leader',
    likely: 'incomplete-join.json',
    needs: ['never-together'],
    file: 'src/engine/cluster/clients/reads.ts',
    edits: [['this.gathering.push({ deadlineMs: this.deps.clock.now() + timeoutMs, done })', 'done(undefined)']],
  },
  {
    promise: 'Agreement',
    fault: 'a newcomer reports the health of its own cluster',
    likely: 'edits-during-a-merge.json',
    needs: ['newcomer'],
    file: 'src/kv/peer/status/cluster-status.ts',
    edits: [['if (!lacksRoom) return summary', 'return summary']],
  },
  {
    promise: 'Intent',
    fault: 'a draft on dropped data runs in the room',
    likely: 'edits-during-discard.json',
    needs: ['newcomer'],
    file: 'src/app/drafts/send/own-data.ts',
    edits: [['seenBy(call.id)!.hasDocument || call.defaults.base.isOnStored', 'false']],
  },
  {
    promise: 'Intent',
    fault: 'an edit of a text replaces it, as a plain value does',
    likely: 'seed 1',
    needs: ['typists'],
    file: 'src/base/text-merge.ts',
    edits: [['if (stored === from) return to', 'return to']],
  },
  {
    promise: 'Intent',
    fault: 'two texts that begin in an empty note are merged as versions of one',
    likely: 'entries-in-an-empty-essay.json',
    needs: ['typists'],
    file: 'src/base/text-merge.ts',
    edits: [['if (hunks.length === 2 && lower.start < lower.end && lower.start >= start + edited)', 'if (false)']],
  },
  {
    promise: 'Strict serializability',
    fault: 'a waiter gets the lock beside its holder',
    likely: 'seed 18',
    needs: ['locks'],
    file: 'integrations/locks/ticket.ts',
    edits: [['else if (place > 0)', 'else if (place > 1)']],
  },
  {
    promise: 'Intent',
    fault: 'an export leaves out the idempotency keys',
    likely: 'bills-over-an-import.json',
    needs: ['bills', 'large-import'],
    file: 'src/engine/raft-group/system-rows.ts',
    edits: [["rows([7, 1], 'exported', ", 'rows([7, 1], ']],
  },
  {
    promise: 'Intent',
    fault: "an export leaves out the idempotency keys of a host's users",
    likely: 'bills-over-an-import-of-a-host.json',
    needs: ['bills', 'room-imported'],
    file: 'src/engine/raft-group/system-rows.ts',
    edits: [["rows([0x0d, 1], 'exported', ", 'rows([0x0d, 1], ']],
  },
  {
    promise: 'Intent',
    fault: 'the undo mark of an import is ignored, so a replay is skipped',
    likely: 'bills-over-an-import.json',
    needs: ['bills', 'large-import'],
    file: 'src/kv/rows/result-rows.ts',
    edits: [['at < mark.at &&', 'at < 0 &&']],
  },
  {
    promise: 'Intent',
    fault: 'a merge leaves the idempotency keys behind',
    likely: 'bills-over-a-merge.json',
    needs: ['bills', 'new-device'],
    file: 'src/app/collections/transfer/items.ts',
    edits: [['theirs !== undefined && isResultRow(key)', 'isResultRow(key)']],
  },
  {
    promise: 'Intent',
    fault: 'a merge into a host leaves the idempotency keys behind',
    likely: 'bills-over-a-merge-into-a-host.json',
    needs: ['bills', 'new-device', 'host'],
    file: 'src/hosting/sync/replica/own-merge.ts',
    edits: [['while (keys.length > 0) {', 'while (keys.length < 0) {']],
  },
  {
    promise: 'Intent',
    fault: 'a runner goes by its own fast clock',
    likely: 'orders-beside-wrong-clocks.json',
    needs: ['timed orders'],
    file: 'src/app/timers/due-clock.ts',
    edits: [['Math.max(0, -aheadMs)', '0']],
  },
  {
    promise: 'Intent',
    fault: 'a delay counts from a slow clock',
    likely: 'orders-beside-wrong-clocks.json',
    needs: ['timed orders'],
    file: 'src/kv/database/timers/schedule.ts',
    edits: [['Math.min : Math.max', 'Math.min : Math.min']],
  },
]

/** The same in a deep run, whose few new seeds might lack what a breach needs. */
const plans = [...keptPlans, ...Array.from({ length: 50 }, (_, at) => drawnPlan(at + 1))]

afterAll(removeBundles)

it.each(breaches)('$promise: it is noticed if $fault', async breach => {
  const { runLifetime } = (await import(await bundle('tools/runs/lifetime/run.ts', breach))) as typeof Run
  const broken: string[] = []
  for (const { name, plan } of new Set([...plans.filter(one => one.name === breach.likely), ...plans])) {
    const has = [plan.setup, ...(plan.traits ?? []), ...plan.schedule.map(({ kind }) => kind)]
    if (!breach.needs.every(need => has.includes(need))) continue
    // Keystrokes take the place of the edits that the other breaches need. Payments, locks, bills,
    // guest links and timed orders shift their times.
    const traits = (plan.traits ?? []).filter(
      one =>
        !['typists', 'payments', 'locks', 'bills', 'guest links', 'timed orders'].includes(one) ||
        breach.needs.includes(one),
    )
    await setImmediate()
    broken.push(...(await runLifetime({ ...plan, traits })).violations.map(violation => violation.split(':')[0]!))
    if (!broken.includes(breach.promise)) continue
    if (name !== breach.likely) console.log(`${breach.fault}: noticed by ${name}`)
    break
  }
  expect(broken).toContain(breach.promise)
})
