/**
 * What schemas have filled into the documents of a transaction, such as random ids. Another run of
 * the same function gets the same values (`collections/schema/defaults.ts`).
 */

/** The defaults that one write has filled in. A plain value that can be stored. */
export interface FilledDefaults {
  /** As `SpaceRef.name`. */
  readonly space: string
  readonly collection: string
  /** Checksums of the input, and of its id. 0: there is none. */
  readonly input: number
  readonly id: number
  /** Checksums of the input's fields, each with its name. */
  readonly parts: readonly number[]
  /** Values by their paths in the document. */
  readonly fields: readonly (readonly [readonly (string | number)[], unknown])[]
}

type Write = Omit<FilledDefaults, 'fields'>

export class TransactionDefaults {
  /** The defaults of an earlier run. Set them before the first write. */
  earlier: readonly FilledDefaults[] = []
  /** Replaces an id that the schema has drawn at random. */
  newId: ((collection: string, drawn: unknown) => unknown) | undefined
  /** Sees each input with the document that it becomes. It may throw to refuse the write. */
  check: ((collection: string, given: unknown, document: unknown) => void) | undefined
  /** Derives the key of a timer from its encoded content (TIME7). Default: a random key. */
  timerKey: ((timer: Uint8Array) => string) | undefined
  private readonly claimed = new Set<FilledDefaults>()
  private byInput: Map<string, FilledDefaults[]> | undefined
  private byId: Map<string, FilledDefaults[]> | undefined
  /** Most transactions run once, so the records are made on demand. */
  private readonly notes: (() => FilledDefaults | undefined)[] = []

  /** The `earlier` of the next run. It includes those that this run has not reached. */
  made(): FilledDefaults[] {
    return [...this.notes.flatMap(note => note() ?? []), ...this.earlier.filter(one => !this.claimed.has(one))]
  }

  /** Forgets all writes so far. Each draft of a batch has its own defaults. */
  reset(): void {
    this.earlier = []
    this.claimed.clear()
    this.byInput = undefined
    this.byId = undefined
    this.notes.length = 0
  }

  note(record: () => FilledDefaults | undefined): void {
    this.notes.push(record)
  }

  /** The earlier write with this input; or else the most similar of those with the same `id`. */
  claim(write: Write): FilledDefaults | undefined {
    this.byInput ??= grouped(this.earlier, inputText)
    this.byId ??= grouped(this.earlier, idText)
    const found = this.take(this.byInput.get(inputText(write)))
    // A run may leave out writes, and the ids of those must not move on to other documents.
    const likeness = ({ parts }: FilledDefaults): number => parts.filter(part => write.parts.includes(part)).length
    return found ?? this.take(this.byId.get(idText(write)), likeness)
  }

  /** Takes the best of the group's next writes; of equally good ones, the first. */
  private take(group: FilledDefaults[] = [], score = (_: FilledDefaults) => 0): FilledDefaults | undefined {
    const next: FilledDefaults[] = []
    while (group.length > 0 && next.length < candidatesMax) {
      const one = group.pop()!
      if (!this.claimed.has(one)) next.push(one)
    }
    const scores = next.map(score)
    const [best] = next.splice(scores.indexOf(Math.max(...scores)), 1)
    group.push(...next.reverse())
    if (best !== undefined) this.claimed.add(best)
    return best
  }
}

/** Bounds the work for a transaction with thousands of writes. */
const candidatesMax = 64

const idText = ({ space, collection, id }: Write): string => JSON.stringify([space, collection, id])
const inputText = (write: Write): string => `${idText(write)}${write.input}`

/** Each group has the first write last. */
function grouped(all: readonly FilledDefaults[], textOf: (write: Write) => string): Map<string, FilledDefaults[]> {
  const groups = new Map<string, FilledDefaults[]>()
  for (const one of [...all].reverse()) {
    const group = groups.get(textOf(one)) ?? []
    group.push(one)
    groups.set(textOf(one), group)
  }
  return groups
}
