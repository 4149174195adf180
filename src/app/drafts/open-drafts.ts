/** Drafts with all their parts, for programs that need not count their bytes. */
import { timerKeys } from '../../kv/database/timers/receipts.ts'
import { type DraftsDeps, openDraftsWith } from './add-drafts.ts'
import { newRoomChecks } from './record/room-checks.ts'

/** @throws The errors of the outbox. */
export const openDrafts = (db: object, deps: DraftsDeps): Promise<void> =>
  openDraftsWith({ timerKeys, newRoomChecks }, db, deps)
