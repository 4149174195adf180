/** A merge has yet to add data of this device. Its drafts may need them, and wait. */
import type { ClusterStatus } from '../../api/types.ts'
import { HarmonyError } from '../../base/errors.ts'

export const lacksData = ({ merge }: Pick<ClusterStatus, 'merge'>): boolean => merge !== undefined

export const missingData = (): HarmonyError =>
  new HarmonyError('TIMEOUT', 'it waits until the merge is complete', { retryable: true })
