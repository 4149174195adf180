/**
 * The directory of a user who may be a guest or a member. A guest leaves it alone, unless it keeps
 * drafts there. A member has an ordinary store in it, and the folder of a guest (`guest-store.ts`).
 */

import { HarmonyError, isHarmonyError } from '../../../src/base/errors.ts'
import type { Device } from '../../../src/hosting/sync/client/guest-core.ts'
import type { Replica, ReplicaDeps } from '../../../src/hosting/sync/replica/replica.ts'
import type { DatabaseEvent, ReplicaStore } from '../../../src/index.ts'
import type { Directory } from '../../../src/platform.ts'
import type { DirectoryUse } from '../directory-use.ts'
import { type GuestStore, hasReplicaNote, newSeed, openGuestStore } from './guest-store.ts'

export interface NodeDeviceOptions {
  /** Undefined: a replica is in memory. */
  readonly dir: string | undefined
  /** It has the directory from the start if a guest keeps drafts there. */
  readonly use: DirectoryUse
  /** Undefined unless the guest comes by a guest link. */
  readonly link: string | undefined
  readonly onConflict: Device['onConflict']
  readonly encrypt: (directory: Directory) => Directory
  readonly onEvent: ((event: DatabaseEvent) => void) | undefined
  readonly openCore: (onEvent: (event: DatabaseEvent) => void) => Promise<ReplicaStore>
}

/** Guests of one name are easily mistaken for separate visitors. */
function withAdvice(cause: unknown): never {
  if (!isHarmonyError(cause, 'LOCKED')) throw cause
  const advice = "each guest keeps its drafts in a directory, so give it another name, or pass storage: 'memory'"
  throw new HarmonyError('LOCKED', `${advice}: ${cause.message}`, { cause })
}

export class NodeDevice implements Device {
  readonly onConflict: Device['onConflict']
  /** Undefined while nothing is stored. */
  store: GuestStore | undefined
  seed = newSeed()
  private readonly options: NodeDeviceOptions
  /** At the opening. An error: the directory is unusable, which concerns only a member. */
  private readonly found: 'copy' | 'nothing' | HarmonyError

  private constructor(options: NodeDeviceOptions) {
    this.options = options
    this.onConflict = options.onConflict
    try {
      this.found = options.dir !== undefined && hasReplicaNote(options.dir) ? 'copy' : 'nothing'
    } catch (error) {
      if (!isHarmonyError(error, 'VALIDATION')) throw error
      this.found = error
    }
  }

  /** @throws As `openGuestStore`. */
  static async open(options: NodeDeviceOptions): Promise<NodeDevice> {
    const { dir, use, link, encrypt } = options
    const device = new NodeDevice(options)
    const keepsDrafts = use.dir !== undefined
    if (dir !== undefined && device.found === 'copy') await use.begin(dir)
    if (dir !== undefined && (keepsDrafts || device.found === 'copy')) {
      const lineage = link === undefined ? undefined : (await import('./former-visitor.ts')).lineageOf(link, dir)
      device.store = await openGuestStore(dir, encrypt, device.seed, lineage).catch(withAdvice)
      device.seed = device.store.seed
    }
    return device
  }

  async hasReplica(): Promise<boolean> {
    return this.found === 'copy'
  }

  async open(deps: ReplicaDeps): Promise<Replica> {
    const { dir, use, openCore, onEvent } = this.options
    // A new visitor would take the replica from the stored one.
    if (isHarmonyError(this.found)) throw this.found
    if (dir !== undefined) await use.begin(dir)
    const { Replica, isForApp } = await import('../../../src/hosting/sync/replica/replica.ts')
    return Replica.open(await openCore(event => void (isForApp(event) && onEvent?.(event))), deps)
  }

  async noteReplica(): Promise<void> {
    const { dir, encrypt } = this.options
    if (dir === undefined) return
    this.store ??= await openGuestStore(dir, encrypt, this.seed)
    await this.store.noteReplica()
  }
}
