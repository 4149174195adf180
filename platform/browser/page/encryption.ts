/** Encrypts drafts. Loaded only if there is an `encryptionKey`. */
import type { EncryptionKey } from '../../../src/api/types.ts'
import { encryptionFrom, masterOf } from '../../../src/database/encryption.ts'
import { EncryptedOutbox } from '../../../src/drafts/outbox/encrypted-outbox.ts'
import type { Outbox } from '../../../src/drafts/outbox/outbox.ts'
import type { Random } from '../../../src/platform.ts'

/** @throws HarmonyError VALIDATION */
export async function encryptedOutbox(outbox: Outbox, key: EncryptionKey, random: Random): Promise<Outbox> {
  return new EncryptedOutbox(outbox, encryptionFrom(await masterOf(key, crypto.subtle), random))
}
