/** What a host of 0.2 cannot take. It would close the connection without a reason. */
import { HarmonyError } from '../../../base/errors.ts'
import { hasBlobs } from '../../../kv/database/writes/blob-writes.ts'
import type { HostLink } from './host-link.ts'

/** @throws VERSION_MISMATCH */
export function assertTakesBlobs({ last }: HostLink, ops: Parameters<typeof hasBlobs>[0]): void {
  if (last !== undefined && last.about === undefined && hasBlobs(ops))
    throw new HarmonyError('VERSION_MISMATCH', 'the HarmonyDB of this host is too old for Blobs and Files; update it')
}
