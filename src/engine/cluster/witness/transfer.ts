/** What the client needs of the transfer of a snapshot. `kv/peer/witness/` implements it. */
import { HarmonyError } from '../../../base/errors.ts'
import type { Directory, Done, Random } from '../../../platform.ts'
import type { Replica } from '../../raft-group/replica.ts'
import type { Answer } from '../../witness/wire.ts'
import type { Report, WitnessConnection } from './connection.ts'
import type { WitnessKeys } from './keys.ts'

/** The witness has caused the transfer to fail, and not the storage of this device. */
export class WitnessError extends HarmonyError {}

/** `resume`: continues an upload that is left in the device's spool file, or removes that. */
export type TransferKind = 'upload' | 'download' | 'resume'

export interface TransferDeps {
  readonly connection: WitnessConnection
  readonly report: Report
  readonly replica: Replica
  readonly directory: Directory
  readonly keys: WitnessKeys
  readonly random: Random
  readonly packs: boolean
}

export interface Transfer {
  readonly kind: TransferKind
  readonly deps: TransferDeps
  /** How much of the snapshot this device has. */
  readonly bytes: number
  /** How much of it the witness has. Undefined until an upload has begun there. */
  readonly storedBytes: number | undefined
  receive(answer: Answer<'stored' | 'declined' | 'chunk'>): void
  cancel(): void
}

/**
 * Never calls `done` before it has returned. Errors: WitnessError, ABORTED, and those of the
 * storage.
 */
export type StartTransfer = (kind: TransferKind, deps: TransferDeps, done: Done) => Transfer
