/**
 * Finds *misfits*: the documents with a value that an index cannot hold, such as too long a text.
 * Each has a *blank* entry there, in which all columns are missing, as has a document that only
 * lacks the values (`format/layout.ts`). Telling them apart takes a read of all those documents, so
 * the result is remembered.
 *
 * K22 What is remembered comes from committed data only, and holds for a span of versions. The
 *     collection's commits extend that span. A gap in them, or another catalog, ends it.
 *
 * Transactions and live functions do not use this memory, because the blank entries have to be
 * among their reads.
 */
import { equalBytes, keySuccessor } from '../../../base/bytes.ts'
import { keyOfText, keyText } from '../../../base/key-map.ts'
import { parseVersion, versionOf } from '../../../engine/raft-group/versioned.ts'
import { pageEntries } from '../../../kv/database/reads/scan.ts'
import { CoreStateReader } from '../../../kv/database/reads/snapshot.ts'
import { readOptions, timeoutMsDefault } from '../../../kv/options/options.ts'
import type { EntryReader } from '../../../kv/ports/entries.ts'
import type { Data } from '../../../kv/ports/ports.ts'
import { unpackBatches } from '../../../kv/ports/watch-batches.ts'
import type { StoredIndex } from '../format/catalog.ts'
import { assertEntriesFit, blanksOf, catalogKey, prefixBytes, rowsOf } from '../format/layout.ts'
import { type StoredBytes, storedFields } from '../format/stored-document.ts'
import { type EntrySource, pagesIn } from './entries.ts'
import { idAt, rowsAt } from './source.ts'
import type { Checked, Remembered } from './state.ts'

interface Span {
  readonly timeline: string | undefined
  from: number
  to: number
  /** The ids of possible misfits, as text. No other document is a misfit in these versions. */
  readonly ids: Set<string>
}

const local = readOptions({ consistency: 'local' })

export function isMisfit({ collection, index }: Omit<Checked, 'isPlanned'>, stored: StoredBytes, id: Uint8Array) {
  const document = storedFields(stored, collection.name)
  try {
    assertEntriesFit(index, document, id)
    return false
  } catch {
    return true
  }
}

/** Yields a reader at the row of each misfit. */
export async function* misfitsIn(
  state: EntrySource,
  checked: Checked,
  remembered?: Remembered,
): AsyncGenerator<EntryReader, undefined, undefined> {
  for await (const entries of suspectsIn(state, checked, remembered))
    for (const rows = await rowsAt(state, checked, entries); rows.next();)
      if (rows.present && isMisfit(checked, rows, idAt(rows))) yield rows
  return undefined
}

async function* suspectsIn(state: EntrySource, checked: Checked, remembered: Remembered | undefined) {
  const paging = { reverse: false, size: remembered ? 1 : pageEntries }
  let memory = remembered
  for await (const { page } of pagesIn(state, blanksOf(checked.index), paging)) {
    const entries = []
    while (page.next()) entries.push({ id: page.bytes.slice(page.valueFrom, page.valueTo) })
    if (entries.length === 0) continue
    const known = await memory?.(checked)
    memory = undefined
    if (known === undefined) yield entries
    else {
      while (known.length > 0) yield known.splice(0, pageEntries)
      return
    }
  }
}

export class Misfits {
  private readonly core: Data
  /**
   * Each version of the catalog has its own index objects, and so its own spans. Calls take turns
   * through the promise.
   */
  private readonly spans = new WeakMap<StoredIndex, Promise<Span | undefined>>()

  /** @param core Without drafts. */
  constructor(core: Data) {
    this.core = core
  }

  /** @param version The commit version of the state that is read. Default: the newest. */
  at(version?: string): Remembered {
    return checked => this.suspects(checked, version)
  }

  private async suspects(checked: Checked, version: string | undefined): ReturnType<Remembered> {
    const at = version === undefined ? undefined : parseVersion(version)
    const next = Promise.resolve(this.spans.get(checked.index)).then(known => {
      const span = known?.timeline === this.core.timeline?.() ? known : undefined
      // After an error, the caller reads the blank entries itself, and meets it again if it lasts.
      return span && at !== undefined && at <= span.to ? span : this.newest(checked, span).catch(() => undefined)
    })
    this.spans.set(checked.index, next)
    const span = await next
    if (span === undefined || (at !== undefined && (at < span.from || at > span.to))) return undefined
    return Array.from(span.ids, id => ({ id: keyOfText(id) }))
  }

  private async newest(checked: Checked, known: Span | undefined): Promise<Span | undefined> {
    const { core } = this
    const timeline = core.timeline?.()
    const snapshot = await core.snapshot(local)
    const source = new CoreStateReader(core, snapshot, () => undefined)
    const now = parseVersion(snapshot.version)
    try {
      if (now === undefined || snapshot.isDetached) return undefined
      if (known !== undefined && (await this.extend(checked, known, now))) return known
      const ids = new Set<string>()
      for await (const row of misfitsIn({ source, options: local, lock: undefined }, checked))
        ids.add(keyText(idAt(row)))
      return { timeline, from: now, to: now, ids }
    } finally {
      await source.close()
    }
  }

  /** Returns whether the span reaches this version. */
  private async extend(checked: Checked, span: Span, until: number): Promise<boolean> {
    if (until <= span.to) return true
    const ranges = [{ from: catalogKey, to: keySuccessor(catalogKey) }, rowsOf(checked.collection.number)]
    const watch = await this.core.watch({ ranges, since: versionOf(span.to as never), timeoutMs: timeoutMsDefault })
    try {
      while (span.to < until) {
        const next = watch.next()
        watch.flush()
        const commits = unpackBatches(await next)
        for (const { version, resync, ops } of commits) {
          if (resync || ops.some(({ key }) => equalBytes(key, catalogKey))) return false
          for (const op of ops) {
            const id = op.key.subarray(prefixBytes)
            if (op.type === 'put' && isMisfit(checked, { bytes: op.value, valueFrom: 0, valueTo: op.value.length }, id))
              span.ids.add(keyText(id))
            else if (span.ids.delete(keyText(id))) span.from = version
          }
        }
        span.to = commits.at(-1)?.version ?? until
      }
      return true
    } finally {
      watch.close()
    }
  }
}
