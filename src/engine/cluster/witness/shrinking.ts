/**
 * Finds out whether a command makes the data smaller although it writes, as an update does that
 * takes a photo out of its document.
 *
 * A witness, the server that stores a room's encrypted log, grants each room limited space. The
 * leader refuses writes that do not fit (`quota.ts`), but one that frees space may use a reserve
 * beyond the limit. Only the stored values tell whether it does, so the leader reads them before it
 * refuses a write (`refusalOf` in `client.ts`).
 */
import { totalLength } from '../../../base/bytes.ts'
import { matchesOf } from '../../../base/compression/matches.ts'
import type { Index } from '../../../base/ids.ts'
import { keyText } from '../../../base/key-map.ts'
import { roughOps } from '../../raft-group/additions/addition.ts'
import type { WriteOp, WritesCommand } from '../../raft-group/state-machine/command.ts'
import { headBytes } from '../../raft-group/versioned.ts'
import type { GroupEngine } from '../../storage/engine.ts'
import { contentOf, readValues, type Values } from '../traffic/bases.ts'
import { dictionaryOf } from '../traffic/packed.ts'
import { awaitedBytesMin } from './appends.ts'

/**
 * - `copiedBytes`: every write of the command shrinks the data. If its entry is sent as a delta
 *   (`traffic/packed.ts`), about this many bytes come from the former values, and take no space.
 * - `grows`: at least one write does not shrink the data.
 * - `reading`: the stored values are still being read, so ask again later.
 */
type Verdict = { readonly copiedBytes: number } | 'grows' | 'reading'

/** The size of a copy instruction in a delta, with a margin. */
const matchBytes = 16

export class Shrinking {
  private readonly engine: Pick<GroupEngine, 'read'>
  /** The verdicts in the state after one entry. The sender repeats a command that had to wait. */
  private known = { applied: 0, verdicts: new Map<string, Verdict>() }

  constructor(engine: Pick<GroupEngine, 'read'>) {
    this.engine = engine
  }

  /** Judges a command. Call this only while all entries are applied. */
  of({ session, writes }: WritesCommand, applied: Index): Verdict {
    if (this.known.applied !== applied) this.known = { applied, verdicts: new Map() }
    const { verdicts } = this.known
    const name = `${session} ${writes[0]?.serial} ${writes.length}`
    if (!verdicts.has(name)) {
      verdicts.set(name, 'reading')
      const changes = writes.map(write => [...new Map(roughOps(write).map(op => [keyText(op.key), op])).values()])
      const keys = changes.flat().map(({ key }) => key)
      readValues(this.engine, keys, former => verdicts.set(name, judge(changes, former)))
    }
    const verdict = verdicts.get(name)!
    if (verdict !== 'reading') verdicts.delete(name)
    return verdict
  }
}

/** Each write must shrink the data by itself, because any other one may fail its checks. */
function judge(changes: readonly (readonly WriteOp[])[], former: Values): Verdict {
  const bases: Uint8Array[] = []
  let at = 0
  for (const ops of changes) {
    const sizeOf = (key: Uint8Array, value: Uint8Array | undefined): number =>
      value === undefined ? 0 : key.length + headBytes + value.length
    let growth = 0
    for (const op of ops) {
      const [before, after] = [former[at++], op.type === 'put' ? op.value : undefined]
      growth += sizeOf(op.key, after) - sizeOf(op.key, before)
      if (before !== undefined && after !== undefined && after.length >= awaitedBytesMin) bases.push(before)
    }
    if (growth >= 0) return 'grows'
  }
  const matches = bases.length === 0 ? [] : matchesOf(dictionaryOf(bases), contentOf(changes.flat()), true)
  return { copiedBytes: Math.max(0, totalLength(matches) - matchBytes * matches.length) }
}
