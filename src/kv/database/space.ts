/**
 * `Database.space()`: a named shard of the database, with its own keys and its own Raft log. It has
 * the API of `key-space.ts`, and `drop`.
 */

import type { CallOptions, Key, KeyPart, Space } from '../../api/types.ts'
import { HarmonyError } from '../../base/errors.ts'
import { keyText } from '../../base/key-map.ts'
import { encodeKey, partsOf } from '../encoding/key.ts'
import { spaceNameBytesMax } from '../options/limits.ts'
import { callNames, optionsOf } from '../options/option-names.ts'
import { signalOf, timeoutOf } from '../options/options.ts'
import type { Backend, Data, Spaces } from '../ports/ports.ts'
import { unlessAborted } from './abort.ts'
import { CoreKeySpace } from './key-space.ts'
import type { LayersAbove } from './layers/layers-above.ts'
import type { LiveQueryRegistry } from './live/live-query-registry.ts'
import { rememberSpaceRef } from './space-ref.ts'
import type { TransactionNumbers } from './transaction/call.ts'
import { refuseInnerWrite } from './transaction/inner-writes.ts'
import { outgoingOf } from './writes/outgoing.ts'

/** @throws INVALID_KEY, TOO_LARGE */
export function encodeSpaceName(name: Key): Uint8Array {
  const encoded = encodeKey(name, 'name')
  if (encoded.length <= spaceNameBytesMax) return encoded
  throw new HarmonyError(
    'TOO_LARGE',
    `the name of a space takes at most ${spaceNameBytesMax} bytes, not ${encoded.length}`,
  )
}

export interface SpaceOptions {
  readonly core: Backend & Spaces
  /** Encoded. */
  readonly name: Uint8Array
  readonly numbers: TransactionNumbers
  readonly layers: LayersAbove
  readonly liveRegistries: Set<LiveQueryRegistry>
  /** The error for all further calls; undefined while the database is open. */
  readonly ended: () => HarmonyError | undefined
}

export class CoreSpace extends CoreKeySpace<Data> implements Space {
  /** The parts of its name. */
  readonly name: readonly KeyPart[]
  private readonly options: SpaceOptions

  constructor(options: SpaceOptions) {
    const { core, name, numbers, layers, liveRegistries } = options
    const space = core.space(name)
    space.context.database = core
    super(space, numbers, layers, liveRegistries)
    rememberSpaceRef(this, { name: keyText(name), core: this.core, database: core, documents: () => this.documents })
    this.options = options
    this.name = partsOf(name)
  }

  protected get whole(): undefined {
    return undefined
  }

  protected override get encodedName(): Uint8Array {
    return this.options.name
  }

  ended(): HarmonyError | undefined {
    return this.options.ended()
  }

  /**
   * Deletes the space and everything in it, for all peers. Watches get `resync`. Does nothing if
   * the space does not exist. A later write creates a new, empty space with this name.
   * @throws NO_QUORUM, TIMEOUT (call it again), ABORTED, CLOSED.
   */
  async drop(options?: CallOptions): Promise<void> {
    this.assertOpen()
    refuseInnerWrite(this.core)
    const given = optionsOf(options, callNames)
    const signal = signalOf(given)
    const { core, name } = this.options
    const dropping = outgoingOf(core).inOrder(core, {
      ops: [],
      timeoutMs: timeoutOf(given),
      send: ({ timeoutMs }) => core.dropSpace(name, timeoutMs),
    })
    await unlessAborted(dropping, signal, true)
  }
}
