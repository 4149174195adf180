/** The error of a read from a snapshot that the screen has released. */
import { HarmonyError } from '../../../base/errors.ts'

export const expired = (): HarmonyError =>
  new HarmonyError('SNAPSHOT_TOO_OLD', 'this state of the host is no longer held; read again')
