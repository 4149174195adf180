/**
 * Keeps an edit from reaching the wrong document. A mutator may compute an id, such as the next
 * free number, and commit under another id than its preview showed. So an edit of the previewed
 * document carries a *prediction*: checksums of what the preview has inserted, which are compared
 * with the commit (D30). It is stored and sent in a field named `claim`.
 *
 * A document that the mutator has found can be mistaken for one that has moved, as after more than
 * 64 inserts. Its edits are then refused needlessly.
 */
import { crc32c } from '../../../base/checksum.ts'
import { encodeText } from '../../../base/text.ts'
import type { DocumentRef } from '../../../kv/database/layers/collection-layer.ts'
import type { Insert } from '../../../kv/database/transaction/defaults.ts'

/**
 * The checksums of the documents that a run has inserted or put, in order. Each is followed by its
 * *mark*, which is missing in what release 0.6 has stored.
 */
export type Inserted = readonly number[]

export interface Prediction {
  /** The id of the mutator's draft. */
  readonly creator: string
  readonly checksum: number
  /** The position of the document among those that the preview has inserted into its collection. */
  readonly at: number
  readonly count: number
  /** The checksums of those inserted documents. For a long list, only the predicted one's. */
  readonly previewed: Inserted
  /** The marks of `previewed`. Release 0.6 omits them. */
  readonly marks?: readonly number[]
}

/** Limits the checksums in a prediction, because each edit stores and sends them. */
const previewedMax = 64
const [collections, series, ids] = [2 ** 14, 2 ** 11, 2 ** 28]

const hashOf = (text: string, count: number): number => (crc32c(encodeText(text)) >>> 0) % count

/** Ids of one *series* differ only in what counts: their digits, and one or two last letters. */
const seriesOf = (id: unknown): string => `${id}`.replace(/\d/g, '').replace(/(^|[^a-z])[a-z]{1,2}$/i, '$1')

/** From the upper bits down, the checksum has hashes of the collection, the series and the id. */
export const checksumOf = ({ collection, id }: DocumentRef): number =>
  (hashOf(collection, collections) * series + hashOf(seriesOf(id), series)) * ids + hashOf(`${typeof id} ${id}`, ids)

/**
 * A mark describes a document without its id. From the upper bits down, it has the collection, the
 * origin of the id (the mutator or the schema), and the letters of the texts that were passed. They
 * come from the document, because a guest who may read that must learn nothing of the input.
 */
function markOf({ collection, id, document, input, key }: Insert): number {
  const isPassed = (name: string): boolean => input?.[name] !== undefined
  const texts = Object.entries(document).filter(
    ([name, value]) => typeof value === 'string' && value !== id && isPassed(name),
  )
  const letters = `${texts.sort()}`.replace(/\P{L}/gu, '')
  const group = collections - 1 - hashOf(collection, collections)
  return (group * series + Number(isPassed(key))) * ids + hashOf(letters, ids)
}

/** A document counts once, however often the run has put it. */
export const insertedOf = (inserts: readonly Insert[]): Inserted =>
  [...new Map(inserts.map(one => [checksumOf(one), markOf(one)]))].flat()

const inGroupOf = (checksum: number, all: Inserted, size: number): Inserted =>
  all.filter(one => Math.floor(one / size) === Math.floor(checksum / size))

const inCollectionOf = (checksum: number, all: Inserted): Inserted => inGroupOf(checksum, all, series * ids)

/** The mark after a checksum. Release 0.6 lists no marks, so its value here matches none. */
const markIn = (all: Inserted, checksum: number): number => all[all.indexOf(checksum) + 1] ?? -1

/** Undefined if the preview has not inserted the document. */
export function predictionOf(creator: string, document: DocumentRef, ofPreview: Inserted): Prediction | undefined {
  const checksum = checksumOf(document)
  const all = inCollectionOf(checksum, ofPreview)
  const [at, count] = [all.indexOf(checksum), all.length]
  if (at < 0) return undefined
  const previewed = count > previewedMax ? [checksum] : all
  return { creator, checksum, at, count, previewed, marks: previewed.map(one => markIn(ofPreview, one)) }
}

/** Undefined for anything but a prediction. A host gets it from a guest. */
export function asPrediction(stored: unknown): Prediction | undefined {
  const prediction = stored as Prediction | undefined
  const hasNumbers = [prediction?.checksum, prediction?.at, prediction?.count].every(one => typeof one === 'number')
  return hasNumbers && Array.isArray(prediction!.previewed) && prediction!.previewed.length <= previewedMax
    ? prediction
    : undefined
}

/** Whether this run has inserted another document in the place of the predicted one. */
export const isDisplaced = (prediction: Prediction, ofRun: Inserted = []): boolean =>
  mayBeDisplaced(prediction, ofRun) && (ofRun.includes(prediction.checksum) || hasSuccessor(prediction, ofRun))

/**
 * For a run that has not inserted the predicted id. Each new id may be its successor, unless it
 * takes the place of another previewed insert with the same mark.
 */
function hasSuccessor({ checksum, previewed, marks = [] }: Prediction, ofRun: Inserted): boolean {
  const isNew = (one: number): boolean => !previewed.includes(one)
  // A run that counts on may have skipped the document, whose number is now another one's.
  if (inGroupOf(checksum, ofRun, ids).some(isNew)) return true
  const own = marks[previewed.indexOf(checksum)]
  const unpaired = marks.filter((mark, i) => mark !== own && !ofRun.includes(previewed[i]!))
  for (const one of inCollectionOf(checksum, ofRun).filter(isNew)) {
    const at = unpaired.indexOf(markIn(ofRun, one))
    if (at < 0) return true
    unpaired.splice(at, 1)
  }
  return false
}

/**
 * A page of release 0.6 refuses an edit on this alone, even one that it has sent. So a host has to
 * send such an edit back.
 */
export function mayBeDisplaced({ checksum, at, count, previewed }: Prediction, ofRun: Inserted = []): boolean {
  const now = inCollectionOf(checksum, ofRun)
  // A run that finds today's counter, instead of creating it, inserts nothing new.
  if (now.every(one => previewed.includes(one))) return false
  const position = now.indexOf(checksum)
  if (position < 0) return true
  // An id that is not counted names the same document at any position.
  if (inGroupOf(checksum, now, ids).every(one => one === checksum || previewed.includes(one))) return false
  // After the numbers 2 and 3 have become 3 and 4, there is a 3, but it is another document.
  const lacksOne = previewed.length < count ? now.length === count : previewed.some(one => !now.includes(one))
  return lacksOne && position !== at && now.length - position !== count - at
}
