/**
 * Revocation: takes access to a shared room away from a device.
 *
 * A room's link contains its secret, so any device that has the link can join. Removing a member
 * from the Raft configuration is not enough: a member that finds itself outside asks for admission
 * again. And no peer can make another one forget a secret. So there are two means.
 *
 * A *removal* is for a device that cooperates. Its id goes on a replicated list. When it asks for
 * admission, the leader answers that it was removed, and the device leaves.
 *
 * A *seal* is for a link that has fallen into the wrong hands. The room moves to a new link, and
 * the old room is ended for good. Say that A, B and a stolen phone share a room:
 *
 * 1. A commits the seal, which is a write to a system row. It is the last command of the old log.
 * 2. Each peer that applies it stops writing and admitting. So B cannot go on writing to a room
 *    that the phone still reads.
 * 3. A takes the data to a new room with a new secret (`kv/peer/move/`). B joins by the new link.
 *    The phone keeps the data that it had, and gets nothing more.
 *
 * A room can also be sealed without a commit, for example by its witness. It is then *abandoned*.
 *
 * This class caches what a peer knows of both, and `effects.ts` acts on it. The facts are in two
 * rows of space 0. No backup or merge carries the rows. See
 * also `docs/internals/cluster.md#changing-rooms`.
 *
 *   60 000a 00   id128 cluster | id128 the device that has sealed it
 *   60 000a 01   id128 of each removed device, the latest last
 *
 * SEAL1  A peer whose cluster is sealed sends no write and no presence, and admits no device.
 *       It answers only local reads.
 * SEAL2  A leader appends no command after a seal.
 * SEAL3  A removed device is sent no entry, until its application calls `join` after it has left.
 */

import * as advice from '../../../base/advice.ts'
import { concatBytes, equalBytes } from '../../../base/bytes.ts'
import { HarmonyError } from '../../../base/errors.ts'
import { hexDecode, hexEncode } from '../../../base/hex.ts'
import type { ClusterId, PeerId } from '../../../base/ids.ts'
import type { Replica } from '../../raft-group/replica.ts'
import type { Command, Write } from '../../raft-group/state-machine/command.ts'
import { systemRows } from '../../raft-group/system-rows.ts'
import { headBytes } from '../../raft-group/versioned.ts'
import type { GroupEngine, View } from '../../storage/engine.ts'

export const sealRow = systemRows.seal.from
export const removedRow = systemRows.removedDevices.from
const idBytes = 16

export const encodeIds = (ids: readonly string[]): Uint8Array => concatBytes(...ids.map(id => hexDecode(id)!))

export const decodeIds = (bytes: Uint8Array): readonly string[] =>
  Array.from({ length: bytes.length / idBytes }, (_, at) => hexEncode(bytes.subarray(at * idBytes, (at + 1) * idBytes)))

export const roomHasMoved = `the room has moved to a new link. This device keeps its data and drafts: join by that link, ${advice.forceMove}`

const roomIsMoving = "this device is switching to the room's new link. Try again once its health is ok"

export interface RevocationDeps {
  readonly engine: Pick<GroupEngine, 'read'>
  cluster(): ClusterId
  /** As `PeerDeps.hasNewLink`. */
  hasNewLink(): boolean
  onChange(): void
}

export class Revocation {
  /**
   * The removed devices that have left and now join again on purpose (SEAL3). This peer may be one.
   */
  readonly returning = new Set<PeerId>()
  private readonly deps: RevocationDeps
  private seal: readonly string[] = []
  private removed: readonly string[] = []
  private abandoned: ClusterId | undefined
  /** The place in this leader's log of a seal that may not have been read yet. */
  private proposed: { readonly replica: Replica; readonly term: number; readonly index: number } | undefined
  /** Serial numbers of the last read of the rows that was started, and of the last one answered. */
  private lastRead = 0
  private lastAnswered = 0

  constructor(deps: RevocationDeps) {
    this.deps = deps
  }

  /**
   * The device that has sealed the room. The row moves to the new room with the data, so it counts
   * only in the cluster that it names.
   */
  get sealedBy(): string | undefined {
    return this.seal[0] === this.deps.cluster() ? this.seal[1] : undefined
  }

  /** The room was sealed without a commit, so no other device needs to hear of it from this one. */
  get isAbandoned(): boolean {
    return this.abandoned === this.deps.cluster()
  }

  get isSealed(): boolean {
    return this.isAbandoned || this.sealedBy !== undefined
  }

  /** The error of a request in a sealed room. */
  readonly refusal = (maybeCommitted = false): HarmonyError =>
    new HarmonyError('NO_QUORUM', this.deps.hasNewLink() ? roomIsMoving : roomHasMoved, { maybeCommitted })

  setAbandoned(isAbandoned: boolean): void {
    if (isAbandoned === this.isAbandoned) return
    this.abandoned = isAbandoned ? this.deps.cluster() : undefined
    this.deps.onChange()
  }

  /** Whether this device was removed, and must not be admitted (SEAL3). */
  keepsOut(id: PeerId): boolean {
    return this.removed.includes(id) && !this.returning.has(id)
  }

  /**
   * Whether the leader of space 0 may append this command. Called right before it does. After a
   * write to the seal's row, nothing is appended until that write is applied and read (SEAL2).
   */
  admits(command: Command, replica: Replica): boolean {
    const { proposed } = this
    if (proposed?.replica === replica && proposed.term === replica.status().term) {
      const isApplied = replica.applied >= Math.min(proposed.index, replica.status().lastIndex)
      if (!isApplied || this.lastAnswered < this.lastRead) return false
    }
    this.proposed = undefined
    if (command.type === 'writes' && changes(command.writes, sealRow)) {
      const { term, lastIndex } = replica.status()
      this.proposed = { replica, term, index: lastIndex + 1 }
    }
    return true
  }

  onWrites(writes: readonly Pick<Write, 'ops'>[]): void {
    if (changes(writes, sealRow) || changes(writes, removedRow)) this.reload()
  }

  /**
   * Reads the two rows again. Errors are ignored here, because the reads of clients report damage.
   */
  reload(): void {
    const serial = ++this.lastRead
    this.deps.engine.read(
      view => ({ seal: idsIn(view, sealRow), removed: idsIn(view, removedRow) }),
      found => {
        if (serial !== this.lastRead) return
        this.lastAnswered = serial
        if (!found.ok) return
        const { seal, removed } = found.value
        for (const id of this.returning)
          if (this.removed.includes(id) && !removed.includes(id)) this.returning.delete(id)
        this.seal = seal
        this.removed = removed
        if (seal.length + removed.length > 0) this.deps.onChange()
      },
    )
  }
}

/** Whether a write changes this row. These rows are always written alone. */
const changes = (writes: readonly Pick<Write, 'ops'>[], row: Uint8Array): boolean =>
  writes.some(({ ops }) => ops.length === 1 && equalBytes(ops[0]!.key, row))

function idsIn(view: View, row: Uint8Array): readonly string[] {
  let ids: readonly string[] = []
  view.scan(row, Uint8Array.of(...row, 0), false, ({ value, valueFrom, valueTo }) => {
    ids = decodeIds(value.subarray(valueFrom + headBytes, valueTo))
    return false
  })
  return ids
}
