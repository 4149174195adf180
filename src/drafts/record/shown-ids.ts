/**
 * The ids that schemas have drawn for the previews of drafts, and the later drafts that name them.
 *
 * D23  A draft that names an id which the commit of an earlier draft has not stored is refused. The
 *      device reads the documents after that commit, so this holds for hosts of any release.
 */

import { keyText } from '../../base/key-map.ts'
import type { DocumentRef } from '../../database/collection-layer.ts'
import { groupOf, idsOf } from '../../database/transaction/defaults.ts'
import { details, detailsIn } from '../../database/transaction/pairing.ts'
import type { Call } from '../draft.ts'
import type { DeviceDocuments } from './device-documents.ts'

/** An id, and the document in which it was shown. */
export interface ShownId extends DocumentRef {
  readonly value: unknown
  /** Among the `namesIn` of a draft that names it. */
  readonly name: unknown
  /** A host of 0.4 may give it to another document. These checksums of fields tell which it is. */
  readonly parts: readonly number[] | undefined
}

const readMs = 15_000

const comparable = (value: unknown): unknown => (value instanceof Uint8Array ? keyText(value) : value)

/** A shorter id, such as that of a counter, may be in an argument by chance. */
export const isDistinct = (value: unknown): boolean => `${comparable(value)}`.length >= 6

/** Longer bytes are content. */
const idBytesMax = 64

export function leavesOf(value: unknown, found = new Set<unknown>()): Set<unknown> {
  if (typeof value !== 'object' || value === null) return found.add(value)
  if (ArrayBuffer.isView(value)) return value.byteLength > idBytesMax ? found : found.add(comparable(value))
  const isList = Array.isArray(value) || value instanceof Map || value instanceof Set
  for (const part of isList ? value : Object.entries(value)) leavesOf(part, found)
  return found
}

export class ShownIds {
  private readonly documents: DeviceDocuments
  private readonly names = new WeakMap<Call, ReadonlySet<unknown>>()

  constructor(documents: DeviceDocuments) {
    this.documents = documents
  }

  /** @param isByPosition The host assigns ids by position. */
  of({ defaults }: Call, isByPosition: boolean): ShownId[] {
    const { documents } = this
    const writes = defaults.wereShown ? defaults.writes : []
    const needed = isByPosition ? detailsIn(writes.map(write => ({ ...write, group: groupOf(write) }))) : []
    return writes.flatMap((write, at) => {
      const detail = needed[at] ?? details.group
      const telling = write.shown?.filter((part, i, all) => detail === details.input || part === all[i + 1])
      const parts = detail === details.group ? undefined : telling
      const { space, collection, fields } = write
      const key = documents.keyOf(collection)
      const id = write.key ?? fields.find(([path]) => path[0] === key)?.[1]
      if (space !== '' || key === undefined || id === undefined) return []
      // Release 0.4 has not stored which other defaults are random.
      const ids = idsOf(write).filter(({ path }) => write.ids !== undefined || path[0] === key)
      return ids.map(({ value }) => {
        const name = isDistinct(value) ? comparable(value) : documents.known.nameOf({ collection, id: value })
        return { collection, id, value, name, parts }
      })
    })
  }

  /** The values in its argument, and the name of its document. */
  namesIn(call: Call): ReadonlySet<unknown> {
    if (!this.names.has(call)) this.names.set(call, leavesOf(call.argument()).add(this.documents.targetOf(call)?.name))
    return this.names.get(call)!
  }

  isNamedBy(call: Call, id: unknown): boolean {
    return this.namesIn(call).has(comparable(id))
  }

  /** Call it when reads see the commit of their drafts. @throws The errors of the core. */
  async lostAmong(ids: readonly ShownId[]): Promise<ShownId[]> {
    const nameOf = (one: ShownId): string => this.documents.known.nameOf(one)
    const stored = await this.documents.read([...new Map(ids.map(one => [nameOf(one), one])).values()], readMs)
    const found = new Map([...stored].map(([one, document]) => [nameOf(one), { document, values: leavesOf(document) }]))
    return ids.filter(one => {
      const { document, values } = found.get(nameOf(one)) ?? {}
      if (!values?.has(comparable(one.value))) return true
      const parts = one.parts && this.documents.known.partsOf(document!)
      return one.parts?.some(part => !parts!.includes(part))
    })
  }
}
