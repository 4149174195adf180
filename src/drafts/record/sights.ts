/**
 * Records what the user saw when a draft was made (D40, D41).
 *
 * The id of a draft says which data those were, and whether the page had read its document. That
 * tells nothing of a mutator, or of a document that was not read. So while a join may discard the
 * data, the drafts also run on them, and each one that changes a stored row notes that in its base.
 */
import { catalogRow, isUsers } from '../../core-ports/backup-rows.ts'
import { historyIn, historyShownBy } from '../../core-ports/conflicts.ts'
import { inState, readOptions } from '../../core-ports/options.ts'
import { rawRows } from '../../core-ports/own-row.ts'
import type { Backend, StatusSnapshot } from '../../core-ports/ports.ts'
import type { CollectionLayer } from '../../database/collection-layer.ts'
import { type Sight, sightOf } from '../format/draft-id.ts'
import type { Call } from '../life/call.ts'
import type { Target } from '../life/state.ts'
import { groundOf, Preview, type PreviewHost } from '../preview/preview.ts'
import type { DeviceDocuments } from './device-documents.ts'
import { Passes } from './passes.ts'

const local = { ...readOptions({ consistency: 'local', timeoutMs: 1000 }), isLive: true }

type LayoutOf = CollectionLayer<unknown>['layoutOf'] | undefined

export class Sights {
  private readonly core: Backend
  private readonly documents: DeviceDocuments
  private readonly host: PreviewHost
  private readonly layoutOf: LayoutOf
  /** Undefined for the user of a host. */
  private status: StatusSnapshot | undefined
  private isDiscarding = false
  /** The rows that drafts on dropped data have written in the room, as `keyText`. */
  readonly drafted = new Set<string>()
  /** The preview of the last pass. The next one builds on it. */
  private latest: Preview | undefined
  // If the data are gone already, the ids of the drafts are all that is known.
  readonly checks = new Passes<Call>(calls => this.check(calls).catch(() => {}))

  constructor(core: Backend, documents: DeviceDocuments, host: PreviewHost, layoutOf: LayoutOf) {
    this.core = core
    this.documents = documents
    this.host = host
    this.layoutOf = layoutOf
  }

  /** @param displayed The name of the snapshot that live results show, if there are any. */
  of(target: Target | undefined, displayed: string | undefined): Sight | undefined {
    const data = this.status?.draftData
    if (data === undefined) return undefined
    const shown = displayed === undefined ? historyIn(data.shown) : historyShownBy(displayed)
    // A join with `discard-local` resolves before live results have the room's data.
    const isOver = !data.isDiscarding && data.dropped.some(cluster => historyIn(cluster) === shown)
    const hasDocument = target !== undefined && target.write !== 'insert' && this.documents.known.wasSeen(target)
    return { history: isOver ? historyIn(data.shown) : shown, hasDocument }
  }

  onListed(call: Call): void {
    if (this.isDiscarding) this.checks.add(call)
  }

  onStatus(status: StatusSnapshot | undefined): void {
    if (status === undefined || this.host.elsewhere !== undefined) return
    this.status = status
    const isDiscarding = status.draftData?.isDiscarding === true
    if (isDiscarding === this.isDiscarding) return
    this.isDiscarding = isDiscarding
    this.latest = undefined
    for (const call of this.host.state.undecided.all) this.onListed(call)
  }

  /** Tells the app's keys and documents from the rows of indexes and totals. */
  dataIn(catalog: Uint8Array | undefined): (key: Uint8Array) => boolean {
    const layout = catalog && this.layoutOf?.(catalog)
    return key => isUsers(key) || layout?.isDocument(key) === true
  }

  private async check(calls: ReadonlySet<Call>): Promise<void> {
    const { core, host } = this
    const snapshot = await core.snapshot(local)
    try {
      const history = historyShownBy(snapshot.name)
      const isOpen = (call: Call): boolean => {
        const sight = sightOf(call.id)
        return calls.has(call) && sight?.history === history && !sight.hasDocument && !call.defaults.base.isOnStored
      }
      if (![...calls].some(isOpen)) return
      const read = async (keys: readonly Uint8Array[]) =>
        rawRows(await core.getMany(keys, inState(local, snapshot.name)))
      this.latest = await Preview.of(groundOf(core, snapshot), host.state.undecided.all, host, this.latest)
      // This fails if the data have gone during the preview, which then proves nothing.
      const isData = this.dataIn((await read([catalogRow]))[0]?.value)
      const written = new Map(this.latest.writes.map(({ call, ops }) => [call, ops.map(({ key }) => key)]))
      for (const call of [...calls].filter(isOpen)) {
        const isOnStored = (await read(written.get(call)?.filter(isData) ?? [])).some(Boolean)
        if (!isOnStored && !call.isOfApp) continue
        call.defaults.base = { ...call.defaults.base, isOnStored }
        if (!call.isDecided) void host.saveDefaults(call)
      }
    } finally {
      core.release(snapshot.name)
    }
  }
}
