/**
 * Packs a leader's entries for its witness, and sends them in order. A packed entry is a delta over
 * older values, its *bases* (`traffic/packed.ts`). Any device may unpack it later (`intake.ts`).
 *
 *   data = packedMark | packed      in rooms of level 4 or higher
 *
 * WIT9  A base of an entry is the stored value of its key in every state from the commit index that
 *       the entry carries up to the entry itself. So a device finds it, whichever snapshot it began
 *       with.
 *
 * An earlier write of the same key may still fail validation, so the key has no certain value until
 * that write is applied. A long value waits for that, and a short one is sent without a base.
 */
import { concatBytes } from '../../../base/bytes.ts'
import { compressedBytesMin } from '../../../base/compression/deflate.ts'
import { type Index, index } from '../../../base/ids.ts'
import { keyText } from '../../../base/key-map.ts'
import type { Entry, Message } from '../../raft/types.ts'
import { isPartKey } from '../../raft-group/part-tag.ts'
import type { Replica } from '../../raft-group/replica.ts'
import type { GroupEngine } from '../../storage/engine.ts'
import { basesOf, longPuts, partKeysOf, readValues, type Values, writesIn } from '../traffic/bases.ts'
import { type Base, pack } from '../traffic/packed.ts'

/** A packed entry has the kind `command`, and begins with this byte, as no command does. */
export const packedMark = 0xff
/** A shorter value is sent whole, instead of waiting a round trip for its delta base. */
export const awaitedBytesMin = 4096

export type Append = Extract<Message, { type: 'append' }>

export interface AppendsDeps {
  readonly replica: Replica
  readonly engine: Pick<GroupEngine, 'read'>
  mayPack(entry: Entry): boolean
  send(append: Append): void
  /** Every device that unpacks this entry has to copy this many bytes from older values. */
  onCopied(entry: Entry, bytes: number): void
  /** Runs the work that follows a wait, and handles its exceptions. */
  guarded(run: () => void): void
}

interface Sent {
  readonly entry: Entry
  /** The keys that the entry may change. Decoded on first use. */
  keys?: ReadonlySet<string>
}

/**
 * Work that may have to wait. It then yields a function, which calls `resume` when the wait is
 * over. Unlike a promise, it stays synchronous otherwise, and can be dropped at each wait.
 */
type Steps<T = void> = Generator<(resume: () => void) => void, T>

const packedEntry = (entry: Entry, bases: readonly Base[]): Entry => ({
  ...entry,
  data: concatBytes(Uint8Array.of(packedMark), pack(entry.data, bases)),
})

/** Waits only if a value is not in memory. */
function* storedValues(engine: AppendsDeps['engine'], keys: readonly Uint8Array[]): Steps<Values> {
  let values: Values | undefined
  let onRead = (): void => {}
  readValues(engine, keys, found => {
    values = found
    onRead()
  })
  if (values === undefined)
    yield resume => {
      onRead = resume
    }
  return values!
}

export class Appends {
  private readonly deps: AppendsDeps
  /** The first append is being sent. A reset replaces the list. */
  private queue: Append[] = []
  /** Consecutive entries of one leadership that were sent and are not applied yet. */
  private sent: Sent[] = []
  private term = 0

  constructor(deps: AppendsDeps) {
    this.deps = deps
  }

  add(append: Append): void {
    if (append.term !== this.term) this.reset()
    this.term = append.term
    if (this.queue.push(append) === 1) this.run(this.queue, this.sendAll())
  }

  /** The witness has refused an append, or is gone. Raft sends the rest again. */
  reset(): void {
    this.queue = []
    this.sent = []
  }

  /** Runs the steps up to their next wait. Drops them after a reset, or if leadership is lost. */
  private run(queue: readonly Append[], steps: Steps): void {
    if (queue !== this.queue) return
    const { role, term } = this.deps.replica.status()
    if (role !== 'leader' || term !== this.term) return this.reset()
    const wait = steps.next().value
    wait?.(() => this.deps.guarded(() => this.run(queue, steps)))
  }

  private *sendAll(): Steps {
    const { queue } = this
    while (queue === this.queue && queue.length > 0) {
      yield* this.sendOne(queue[0]!)
      queue.shift()
    }
  }

  /** Splits the append where an entry has to wait for the commit of those before it. */
  private *sendOne(append: Append): Steps {
    const { replica, mayPack, send } = this.deps
    let prev = { index: append.prevIndex, term: append.prevTerm }
    const ready: Entry[] = []
    const flush = (): void => {
      const entries = ready.splice(0)
      send({ ...append, prevIndex: prev.index, prevTerm: prev.term, entries, commit: replica.status().commit })
      prev = entries.at(-1) ?? prev
    }
    // The last entry stays, to show where the next append must begin.
    while (this.sent.length > 1 && this.sent[0]!.entry.index <= replica.applied) this.sent.shift()
    for (const entry of append.entries) {
      const last = this.sent.at(-1)?.entry.index ?? 0
      // Sent already. If a probe was split, the answer to one half makes Raft repeat the other.
      if (entry.index <= last) {
        prev = entry
        continue
      }
      if (entry.index !== last + 1) this.sent = []
      const isPacked = entry.kind === 'command' && entry.data.length >= compressedBytesMin && mayPack(entry)
      const bases = isPacked ? yield* this.basesFor(entry, () => ready.length > 0 && flush()) : undefined
      ready.push(bases ? packedEntry(entry, bases) : entry)
      this.sent.push({ entry })
    }
    flush()
  }

  /**
   * The bases that WIT9 allows for an entry.
   * @param flush Sends the entries before this one, whose commit may need the witness.
   */
  private *basesFor(entry: Entry, flush: () => void): Steps<Base[]> {
    const { replica, engine, onCopied } = this.deps
    const writes = writesIn(entry)
    const partKeys = writes.flatMap(partKeysOf)
    const puts = longPuts(writes)
    const awaitedKeys = [
      ...partKeys,
      ...puts.filter(({ value }) => value.length >= awaitedBytesMin).map(({ key }) => key),
    ]
    const awaitedIndex = index(awaitedKeys.reduce((last, key) => Math.max(last, this.lastChange(key, entry)), 0))
    // Waiting could deadlock: entries of earlier terms commit only together with one of this term,
    // which may be the entry that waits here.
    const willCommit = awaitedIndex <= replica.status().commit || this.sent.at(-1)?.entry.term === this.term
    if (awaitedIndex > replica.applied && willCommit) {
      flush()
      yield resume => replica.whenApplied(awaitedIndex, resume)
    }
    const keys = [...partKeys, ...puts.map(({ key }) => key)].filter(
      key => this.lastChange(key, entry) <= replica.applied,
    )
    const bases = basesOf(keys, yield* storedValues(engine, keys))
    // While devices still vote, they commit without the witness. The entry may then have
    // overwritten its own bases.
    if (replica.status().commit >= entry.index) return []
    const copiedBytes = bases.reduce((sum, { key, value }) => sum + (isPartKey(key) ? 0 : value.length), 0)
    onCopied(entry, copiedBytes)
    return bases
  }

  /**
   * The last entry before this one that may change the key. Entries that are applied, or were not
   * sent from here, are assumed to change it.
   */
  private lastChange(key: Uint8Array, before: Entry): Index {
    const text = keyText(key)
    for (let at = this.sent.length - 1; at >= 0; at--) {
      const sent = this.sent[at]!
      if (sent.entry.index <= this.deps.replica.applied) return sent.entry.index
      sent.keys ??= new Set(writesIn(sent.entry).flatMap(({ ops }) => ops.map(op => keyText(op.key))))
      if (sent.keys.has(text)) return sent.entry.index
    }
    return index((this.sent[0]?.entry ?? before).index - 1)
  }
}
