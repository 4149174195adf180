/** Encrypts drafts. Loaded only if there is an `encryptionKey`. */
import type { EncryptionKey } from '../../../src/api/types.ts'
import { EncryptedOutbox } from '../../../src/app/drafts/outbox/encrypted-outbox.ts'
import type { Outbox } from '../../../src/app/drafts/outbox/outbox.ts'
import { encryptionFrom, masterOf } from '../../../src/kv/database/encryption.ts'
import type { Random } from '../../../src/platform.ts'

/** @throws HarmonyError VALIDATION */
export async function encryptedOutbox(outbox: Outbox, key: EncryptionKey, random: Random): Promise<Outbox> {
  return new EncryptedOutbox(outbox, encryptionFrom(await masterOf(key, crypto.subtle), random))
}
