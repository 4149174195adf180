/**
 * What schemas have filled into the documents of a transaction, such as random ids. Another run of
 * the same function gets the same values (`collections/defaults.ts`).
 */

/** Of one write. A plain value that can be stored. */
export interface FilledDefaults {
  /** As `Place.name`. */
  readonly space: string
  readonly collection: string
  /** Checksums of the input, and of its id. 0: there is none. */
  readonly input: number
  readonly id: number
  /** Values by their paths in the document. */
  readonly fields: readonly (readonly [readonly (string | number)[], unknown])[]
}

type Write = Omit<FilledDefaults, 'fields'>

export class TransactionDefaults {
  /** Of an earlier run. Set it before the first write. */
  earlier: readonly FilledDefaults[] = []
  /** Replaces an id that the schema has drawn at random. */
  newId: ((collection: string, drawn: unknown) => unknown) | undefined
  private readonly claimed = new Set<FilledDefaults>()
  private byInput: Map<string, FilledDefaults[]> | undefined
  private byId: Map<string, FilledDefaults[]> | undefined
  /** Most transactions run once, so the records are made on demand. */
  private readonly notes: (() => FilledDefaults | undefined)[] = []

  /** The `earlier` of the next run. It includes those that this run has not reached. */
  made(): FilledDefaults[] {
    return [...this.notes.flatMap(note => note() ?? []), ...this.earlier.filter(one => !this.claimed.has(one))]
  }

  note(record: () => FilledDefaults | undefined): void {
    this.notes.push(record)
  }

  /** The earlier write with this input; or else the first one with this id, or without an id. */
  claim(write: Write): FilledDefaults | undefined {
    this.byInput ??= grouped(this.earlier, inputText)
    this.byId ??= grouped(this.earlier, idText)
    return this.take(this.byInput.get(inputText(write))) ?? this.take(this.byId.get(idText(write)))
  }

  private take(group: FilledDefaults[] = []): FilledDefaults | undefined {
    let next = group.pop()
    while (next !== undefined && this.claimed.has(next)) next = group.pop()
    if (next !== undefined) this.claimed.add(next)
    return next
  }
}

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
