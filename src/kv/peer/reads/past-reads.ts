/**
 * Reads of the database as it was at an earlier version (`engine/raft-group/past.ts`). They retain
 * no snapshot on this peer. The past does not change, so each page of a scan, and each group of
 * keys, can be an operation of its own.
 */
import { concatBytes } from '../../../base/bytes.ts'
import type { Timestamp } from '../../../base/ids.ts'
import type { ReadLevel } from '../../../engine/cluster/peer-types.ts'
import type { DataClients } from '../../../engine/cluster/spaces/space-clients.ts'
import { ViewAt, versionsOf } from '../../../engine/raft-group/past.ts'
import { parseVersion, versionOf } from '../../../engine/raft-group/versioned.ts'
import type { View } from '../../../engine/storage/engine.ts'
import { invalid, shown } from '../../options/options.ts'
import { EntryPacker, type PackedEntries } from '../../ports/entries.ts'
import type { CoreHistory, CorePage, CoreScan, CoreSnapshot, CoreVersions } from '../../ports/ports.ts'
import { outcome } from '../outcome.ts'
import { entriesOf, pageOf } from './page-read.ts'

/** Names of states in the past begin with it; those of retained snapshots do not. */
const mark = '@'
/** Each key may need a page of every sorted run of the history, and all must fit into the cache. */
const keysAtOnce = 8
const versionsAtOnce = 256
const pageBytesMax = 1024 * 1024

export const isPast = (snapshot: string | undefined): snapshot is string => snapshot?.startsWith(mark) === true

export class PastReads {
  private readonly clients: () => DataClients
  private readonly packer = new EntryPacker()

  constructor(clients: () => DataClients) {
    this.clients = clients
  }

  /** Errors: VALIDATION, SNAPSHOT_TOO_OLD, and those of a linearizable read. */
  async open(version: string, timeoutMs: number): Promise<CoreSnapshot> {
    await this.read(timeOf(version), timeoutMs, () => undefined)
    return { name: `${mark}${version}`, version }
  }

  async getMany(snapshot: string, keys: readonly Uint8Array[], timeoutMs: number): Promise<PackedEntries> {
    const at = timeOf(snapshot.slice(mark.length))
    const parts: PackedEntries[] = []
    for (let from = 0; from < keys.length; from += keysAtOnce) {
      const some = entriesOf(this.packer, keys.slice(from, from + keysAtOnce))
      parts.push(await this.read(at, timeoutMs, some))
    }
    return { count: keys.length, bytes: concatBytes(...parts.map(({ bytes }) => bytes)) }
  }

  async scan(snapshot: string, request: CoreScan): Promise<CorePage> {
    const at = timeOf(snapshot.slice(mark.length))
    let { continuation } = request
    for (;;) {
      const read = pageOf(this.packer, { ...request, continuation })
      const page = await this.read(at, request.timeoutMs, view => ({ ...read(view), stopped: view.stoppedAfter }))
      const { entries, done, stopped } = page
      if (stopped === undefined || entries.count > 0) return { entries, snapshot, done: done && stopped === undefined }
      continuation = { snapshot, after: stopped }
    }
  }

  async history({ key, before, consistency, maxStalenessMs, timeoutMs }: CoreHistory): Promise<CoreVersions> {
    const from = before === undefined ? undefined : timeOf(before)
    const { packer } = this
    return this.readNow({ consistency, maxStalenessMs }, timeoutMs, view => {
      packer.reset()
      let done = true
      versionsOf(view, key, from, (at, value, valueFrom, valueTo) => {
        done = packer.count < versionsAtOnce && packer.bytes < pageBytesMax
        if (done) packer.add(key, key.length, at, value, valueFrom, valueTo)
        return done
      })
      return { entries: packer.finish(), done }
    })
  }

  private async read<T>(at: Timestamp, timeoutMs: number, operation: (view: ViewAt) => T): Promise<T> {
    // This replica may be behind the one on which the caller got the version.
    if (this.clients().stateTimestamp < at)
      await this.readNow({ consistency: 'linearizable' }, timeoutMs, () => undefined)
    const newest = this.clients().stateTimestamp
    if (newest < at)
      throw invalid(`there is no version ${versionOf(at)} in this database yet; the newest is ${versionOf(newest)}`)
    if (this.clients().hasSkipped(at))
      throw invalid(
        `version ${versionOf(at)} is from before a restore or a recovery, and this database has never had it`,
      )
    return this.readNow({ consistency: 'local' }, timeoutMs, view => operation(new ViewAt(view, at)))
  }

  private async readNow<T>(level: ReadLevel, timeoutMs: number, operation: (view: View) => T): Promise<T> {
    return outcome<T>(done => this.clients().read(level, timeoutMs, operation, done))
  }
}

/** @throws HarmonyError VALIDATION */
function timeOf(version: string): Timestamp {
  const at = typeof version === 'string' ? parseVersion(version) : undefined
  if (at === undefined) throw invalid(`a version must come from this database, not ${shown(version)}`)
  return at
}
