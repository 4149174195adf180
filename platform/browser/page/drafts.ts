/** Drafts in browsers. `openDatabase` loads this module only for `mutators` or `offline`. */

import type { EncryptionKey } from '../../../src/api/types.ts'
import { hasMutators } from '../../../src/app/assembly/declares-features.ts'
import { type DraftsDeps, openDraftsWith } from '../../../src/app/drafts/add-drafts.ts'
import type { DraftParts } from '../../../src/app/drafts/driver.ts'
import type { Outbox } from '../../../src/app/drafts/outbox/outbox.ts'
import { loadPart } from '../../../src/kv/database/layers/load-part.ts'
import type { Opening } from './opening.ts'
import { pageRandom as random } from './random.ts'
import { openSharedOutbox } from './shared-outbox.ts'
import { forOutbox } from './waits.ts'

export interface PageDraftsDeps extends Omit<DraftsDeps, 'outbox' | 'random'>, Pick<DraftParts, 'newRoomChecks'> {
  /** Learns when the scripts are there, and the outbox is waited for. */
  readonly opening?: Opening
  /** The database is a shared tab's, which goes on after its page was frozen. */
  readonly isShared?: boolean
}

/** @param name Of the outbox. Undefined: it is in memory. */
export async function openPageDrafts(
  db: object,
  { opening, isShared = false, newRoomChecks, ...host }: PageDraftsDeps,
  name: string | undefined,
  key: EncryptionKey | undefined,
): Promise<void> {
  const [openOutbox, forTimers] = await Promise.all([
    loadOutbox(name, key, isShared),
    hasMutators(host) ? loadPart(() => import('../../../src/kv/database/timers/receipts.ts'), 'timerKeys') : undefined,
  ])
  opening?.step(forOutbox)
  await openDraftsWith({ newRoomChecks, timerKeys: forTimers?.timerKeys }, db, {
    ...host,
    outbox: await openOutbox(),
    random,
  })
}

export async function loadOutbox(
  name: string | undefined,
  key: EncryptionKey | undefined,
  isShared: boolean,
): Promise<() => Promise<Outbox>> {
  if (name === undefined) {
    const { openMemoryOutbox } = await loadPart(() => import('./memory-outbox.ts'), 'openMemoryOutbox')
    return () => openMemoryOutbox(random)
  }
  if (key === undefined) return () => openSharedOutbox(name, isShared)
  const { encryptedOutbox } = await loadPart(() => import('./encryption.ts'), 'encryptedOutbox')
  return async () => encryptedOutbox(await openSharedOutbox(name, isShared), key, random)
}
