/**
 * What a peer knows of a seal on its room, and of removed devices. Two rows of space 0 say so, and
 * so does a witness. No backup or merge carries the rows, and releases up to 0.4 ignore them.
 *
 *   60 000a 00   id128 cluster | id128 the device that has sealed it
 *   60 000a 01   id128 of each removed device, the latest last
 *
 * SEAL1  A peer whose cluster is sealed sends no write and no presence, and admits no device.
 *       It answers only local reads.
 * SEAL2  A leader appends no command behind a seal.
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

export const movedError = (maybeCommitted = false): HarmonyError =>
  new HarmonyError('NO_QUORUM', roomHasMoved, { maybeCommitted })

export interface RevocationDeps {
  readonly engine: Pick<GroupEngine, 'read'>
  cluster(): ClusterId
  onChange(): void
}

export class Revocation {
  /** SEAL3. The devices that are joining again after their removal, this one included. */
  readonly returning = new Set<PeerId>()
  private readonly deps: RevocationDeps
  private seal: readonly string[] = []
  private removed: readonly string[] = []
  private abandoned: ClusterId | undefined
  /** The place in this leader's log of a seal that may not have been read yet. */
  private proposed: { readonly replica: Replica; readonly term: number; readonly index: number } | undefined
  private lastRead = 0
  private lastAnswered = 0

  constructor(deps: RevocationDeps) {
    this.deps = deps
  }

  /** The row moves along with the data, so it counts only in the cluster that it names. */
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

  setAbandoned(isAbandoned: boolean): void {
    if (isAbandoned === this.isAbandoned) return
    this.abandoned = isAbandoned ? this.deps.cluster() : undefined
    this.deps.onChange()
  }

  keepsOut(id: PeerId): boolean {
    return this.removed.includes(id) && !this.returning.has(id)
  }

  /** SEAL2. Whether the leader of space 0 may append this command. Called right before it does. */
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

  /** Damage is left to the reads of clients, which report it. */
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
