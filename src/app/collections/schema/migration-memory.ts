/**
 * Caches the documents that were migrated for a read, until they are rewritten in the store.
 *
 * K12 A database migrates a stored document once. What its readers have seen is what it stores,
 *     also if a step or a default generates random values or reads the clock.
 */
import { crc32c } from '../../../base/checksum.ts'
import type { EntryReader } from '../../../kv/ports/entries.ts'
import type { Fields } from '../format/layout.ts'
import { areTimesInOrder, copyOf, fieldOf, isSame } from '../format/values.ts'

type StoredBytes = Pick<EntryReader, 'bytes' | 'valueFrom' | 'valueTo'>

/** The size of one collection's cache. Beyond it, documents are migrated each time. */
const bytesMax = 8 * 1024 * 1024
/** What the smallest document costs in memory. */
const entryBytes = 256

interface Remembered {
  readonly stored: Fields
  readonly result: Promise<Fields>
}

/** For documents that `recall` has returned: whether another migration would give the same. */
const repeatable = new WeakMap<Fields, () => Promise<boolean>>()

export class MigrationMemories {
  /** By space and collection. Only those with documents. */
  private readonly all = new Map<string, Kept>()

  /** Handles of one space, and its previews, share what they remember. */
  of(space: string, collection: string): MigrationMemory {
    return new MigrationMemory(this.all, JSON.stringify([space, collection]))
  }
}

interface Kept {
  /** By the checksum of the stored bytes. */
  readonly documents: Map<number, Remembered>
  bytes: number
  hasPassed?: true
}

export class MigrationMemory {
  private readonly all: Map<string, Kept>
  private readonly name: string

  constructor(all: Map<string, Kept>, name: string) {
    this.all = all
    this.name = name
  }

  /** @param stored The decoded `bytes`. */
  async recall(bytes: StoredBytes, stored: Fields, migrate: () => Promise<Fields>): Promise<Fields> {
    const kept = this.kept()
    const [sum, size] = [sumOf(bytes), sizeOf(bytes)]
    const known = kept.documents.get(sum)
    const result = known !== undefined && isSame(known.stored, stored) ? known.result : migrate()
    if (known === undefined && kept.bytes < bytesMax) {
      kept.documents.set(sum, { stored, result })
      kept.bytes += size
      // An asynchronous `convertDocument` may succeed the next time.
      result.catch(() => drop(kept, sum, size))
    }
    const made = await result
    const document = copyOf(made)
    repeatable.set(document, async () => !hasNewTime(made, stored) && isSame(made, await migrate().catch(() => {})))
    return document
  }

  /** Call it when the document has been rewritten. */
  forget(bytes: StoredBytes): void {
    const kept = this.all.get(this.name)
    if (kept !== undefined) drop(kept, sumOf(bytes), sizeOf(bytes))
  }

  clear(): void {
    this.all.delete(this.name)
  }

  /** Whether this code has tried to rewrite each document, and has left no index outdated. */
  get hasPassed(): boolean {
    return this.all.get(this.name)?.hasPassed === true
  }

  notePass(): void {
    this.kept().hasPassed = true
  }

  private kept(): Kept {
    const kept = this.all.get(this.name) ?? { documents: new Map<number, Remembered>(), bytes: 0 }
    this.all.set(this.name, kept)
    return kept
  }
}

const sumOf = ({ bytes, valueFrom, valueTo }: StoredBytes): number => crc32c(bytes, 0, valueFrom, valueTo)
const sizeOf = ({ valueFrom, valueTo }: StoredBytes): number => entryBytes + valueTo - valueFrom

function drop(kept: Kept, sum: number, size: number): void {
  if (kept.documents.delete(sum)) kept.bytes -= size
}

/** Two runs in the same millisecond do not show that a value comes from the clock. */
function hasNewTime(made: unknown, stored: unknown): boolean {
  if (isSame(made, stored)) return false
  if (areTimesInOrder(made)) return true
  if (typeof made !== 'object' || made === null || ArrayBuffer.isView(made)) return false
  return Object.entries(made).some(([name, value]) => hasNewTime(value, fieldOf(stored, name)))
}

/** Returns the documents that another peer would migrate to other values. */
export async function unrepeatableIn(documents: readonly (Fields | undefined)[]): Promise<Fields[]> {
  const found: Fields[] = []
  for (const document of documents) {
    const isRepeatable = document && repeatable.get(document)
    if (isRepeatable !== undefined && !(await isRepeatable())) found.push(document!)
  }
  return found
}
