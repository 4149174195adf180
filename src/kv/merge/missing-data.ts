/**
 * While a merge has yet to add a device's data to the room, the device's drafts wait, because they
 * may depend on those data. This file has the test for that, and the error.
 */
import type { ClusterStatus } from '../../api/types.ts'
import { HarmonyError } from '../../base/errors.ts'

export const lacksData = ({ merge }: Pick<ClusterStatus, 'merge'>): boolean => merge !== undefined

export const missingData = (): HarmonyError =>
  new HarmonyError('TIMEOUT', 'it waits until the merge is complete', { retryable: true })
