/**
 * Reads and writes of a space (shard) other than space 0. `LocalSpace` does the work, and this
 * class finds the space's Raft group on the present peer.
 */

import type { Lifecycle } from '../../engine/cluster/lifecycle/driver.ts'
import type { Peer } from '../../engine/cluster/peer.ts'
import type { DataClients } from '../../engine/cluster/spaces/space-clients.ts'
import type { StatusSnapshot } from '../ports/ports.ts'
import { LocalSpace } from './local-space.ts'
import type { CoreOptions } from './options.ts'
import type { RoomFacts, StagedData } from './sharing.ts'
import type { Turns } from './turns.ts'
import type { WriteGate } from './writes/write-gate.ts'

export interface NamedSpaceOptions extends Pick<CoreOptions, 'platform' | 'heldBytesMin'> {
  /** The encoded name of the space. */
  readonly name: Uint8Array
  readonly lifecycle: Lifecycle
  readonly room: RoomFacts
  readonly staging: StagedData
  readonly turns: Turns
  readonly gate: WriteGate
  readonly statusSnapshot: () => StatusSnapshot
  readonly spaceOf: (name: Uint8Array | undefined) => LocalSpace
}

export class NamedSpace extends LocalSpace {
  protected readonly lifecycle: Lifecycle
  protected readonly room: RoomFacts
  protected readonly staging: StagedData
  private readonly options: NamedSpaceOptions
  private current: { readonly peer: Peer; readonly clients: DataClients } | undefined

  constructor(options: NamedSpaceOptions) {
    super(options.platform, options.turns, options.gate, options.heldBytesMin)
    this.options = options
    this.lifecycle = options.lifecycle
    this.room = options.room
    this.staging = options.staging
  }

  protected get spaceName(): Uint8Array {
    return this.options.name
  }

  protected spaceOf(name: Uint8Array | undefined): LocalSpace {
    return this.options.spaceOf(name)
  }

  protected get clients(): DataClients {
    const { peer } = this.lifecycle
    if (this.current?.peer !== peer) this.current = { peer, clients: peer.spaces.clientsOf(this.options.name) }
    return this.current.clients
  }

  /** No snapshot and no watch needs this object. */
  get isIdle(): boolean {
    return this.snapshots.count === 0 && this.watches.count === 0
  }

  statusSnapshot(): StatusSnapshot {
    return this.options.statusSnapshot()
  }
}
