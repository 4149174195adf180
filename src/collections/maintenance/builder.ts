/**
 * Adds the indexes that this app declares to the catalog, and fills them beside writers.
 *
 * An index is `building` first. From that commit on, every writer maintains it, and the builder
 * goes through the documents from before, some at a time. Each step checks the documents that it
 * has read, so that it never writes the entry of an outdated one. The last id is kept under the
 * prefix of the index, where another peer continues if this one goes away. Two builders at once do
 * no harm: one of them has conflicts.
 *
 * A failure ends the work. The next call of any collection begins it again, after a pause if a
 * document is the reason.
 */
import { compareBytes, concatBytes, keySuccessor } from '../../base/bytes.ts'
import { type ErrorCode, HarmonyError, isHarmonyError } from '../../base/errors.ts'
import { type Timestamp, timestamp } from '../../base/ids.ts'
import { KeyMap } from '../../base/key-map.ts'
import { isLevelRefusal } from '../../base/levels.ts'
import { decodeKey } from '../../core/encoding/key.ts'
import { EntryReader } from '../../core/entries.ts'
import { inState, readDefaults } from '../../core/options.ts'
import { pause } from '../../core/pause.ts'
import type { CoreOp, CoreReadOptions } from '../../core/ports.ts'
import type { SpaceAccess } from '../../database/collection-layer.ts'
import type { WriteCheck } from '../../shard/state-machine/command.ts'
import {
  collectionIn,
  encodeCatalog,
  indexIn,
  isSameIndex,
  type StoredCollection,
  type StoredIndex,
  unusedIn,
  withIndex,
  withMigrated,
  withNewerSchema,
  withState,
} from '../format/catalog.ts'
import type { CatalogMemory, KnownCatalog } from '../format/known-catalog.ts'
import { behindAll, catalogKey, entryKeys, prefixOf } from '../format/layout.ts'
import { storedFields } from '../format/stored-document.ts'
import type { DeclaredIndex, Definition } from '../schema/definitions.ts'
import { loadTextRules } from '../words/loaded.ts'
import { heldPauseMs } from '../write/change.ts'
import type { WriteTarget } from '../write/write.ts'
import type { Background } from './background.ts'
import { rewriteAll } from './migration.ts'
import { IndexRepairs } from './repair.ts'

const documentsAtOnce = 200
/** A step ends after the document that reaches this. */
const entriesAtOnce = 2000
/** Errors of a document, which the next attempt would meet again. */
const permanent: readonly ErrorCode[] = ['VALIDATION', 'UNIQUE', 'ABSENT', 'TOO_LARGE', 'INVALID_KEY', 'INVALID_VALUE']
/** How long to wait after one of them. The application may change the document. */
const restMs = 5000
/** Another peer that builds an index shows progress within this time. */
const progressMs = 3000

/** Two documents that have the same values in the columns of a unique index. */
export interface Duplicate {
  readonly collection: string
  readonly index: string
  readonly ids: readonly [unknown, unknown]
}

interface Migration {
  readonly definition: Definition
  readonly collection: StoredCollection
  readonly declared?: undefined
}

interface Task {
  readonly definition: Definition
  readonly declared: DeclaredIndex
  readonly collection: StoredCollection
  /** Undefined: it has to be added. */
  readonly index: StoredIndex | undefined
}

/** A collection that cannot be migrated, or an index for which the room lacks the level. */
type Stuck = Definition | DeclaredIndex

export class IndexBuilder {
  private readonly core: SpaceAccess['core']
  private readonly catalogs: CatalogMemory
  private readonly definitions: readonly Definition[]
  private readonly onDuplicate: (duplicate: Duplicate) => void
  private readonly writing: () => WriteTarget
  /** Numbers of the indexes that this peer builds, and not another one. */
  private readonly mine = new Set<number>()
  /** Each handle tries once to build an index that has failed before. */
  private readonly failed = new Set<number>()
  /** The catalog in which there was nothing to do. */
  private settled: KnownCatalog | undefined
  private working = false
  private readonly background: Background
  private readonly newBackground: () => Background
  /** The calls of `startUnique` under way. */
  private readonly starting = new Map<Definition, Promise<void>>()
  /** Unique indexes that the room cannot take. Only the background work tries them again. */
  private readonly refused = new Set<DeclaredIndex>()
  /** Saves each write the comparison of the indexes. */
  private readonly started = new WeakSet<StoredCollection>()
  private readonly repairs: IndexRepairs
  private restsUntilMs = Number.NEGATIVE_INFINITY
  private readonly onError: (error: HarmonyError) => void
  /** The messages of errors that were reported. */
  private readonly reported = new Set<string>()

  constructor(
    newBackground: () => Background,
    definitions: readonly Definition[],
    writing: () => WriteTarget,
    onDuplicate: (duplicate: Duplicate) => void,
    onError: (error: HarmonyError) => void,
  ) {
    const background = newBackground()
    this.newBackground = newBackground
    this.core = background.core
    this.catalogs = background.catalogs
    this.definitions = definitions
    this.onDuplicate = onDuplicate
    this.onError = onError
    this.writing = writing
    this.background = background
    this.repairs = new IndexRepairs(this.background)
  }

  /** All that is left has just failed, and would fail again. */
  get isStuck(): boolean {
    return !this.working && this.core.clock.now() < this.restsUntilMs
  }

  /** Called after each call that has read the catalog. */
  notice(): void {
    const { newest } = this.catalogs
    if (this.working || newest === undefined || newest === this.settled) return
    if (this.core.clock.now() < this.restsUntilMs) return
    if (this.nextTask(newest) === undefined) {
      this.settled = newest
      return
    }
    this.working = true
    const over = (): void => {
      this.working = false
    }
    this.work().then(over, error => {
      over()
      this.isPermanent(error)
    })
  }

  /** The declared unique indexes that this handle has yet to make `building`. */
  unstartedIn(definition: Definition, collection: StoredCollection): readonly DeclaredIndex[] {
    if (this.started.has(collection)) return noIndexes
    const unstarted = definition.indexes.filter(declared => {
      if (!declared.unique || this.refused.has(declared)) return false
      const index = indexIn(collection, declared)
      return (
        index === undefined || (index.state === 'failed' && !collection.isMigrating && !this.failed.has(index.number))
      )
    })
    if (unstarted.length === 0) this.started.add(collection)
    return unstarted
  }

  /** Makes them `building` at once, for a write that waits (K18). Other work may take long. */
  startUnique(definition: Definition): Promise<void> {
    const starting =
      this.starting.get(definition) ??
      this.addUnique(definition).finally(() => {
        this.starting.delete(definition)
        this.notice()
      })
    this.starting.set(definition, starting)
    return starting
  }

  private async addUnique(definition: Definition): Promise<void> {
    const { name, version, key } = definition
    const { clock } = this.core
    const { newest } = this.catalogs
    const seen = newest && collectionIn(newest.catalog, name)
    // A transaction asks for each of its documents, because it goes on with the former catalog.
    if (seen !== undefined && this.unstartedIn(definition, seen).length === 0) return
    const background = this.newBackground()
    for (const untilMs = clock.now() + readDefaults.timeoutMs; ; ) {
      const known = await background.readCatalog()
      const collection = collectionIn(known.catalog, name)
      if (collection?.version !== version || collection.key !== key) return
      const [declared] = this.unstartedIn(definition, collection)
      if (declared === undefined) return
      try {
        await this.add(known, { definition, declared, collection, index: indexIn(collection, declared) }, background)
      } catch (cause) {
        if (isLasting(cause)) this.refused.add(declared)
        else if (!isHarmonyError(cause) || !(cause.retryable || cause.maybeCommitted)) throw cause
        else if (clock.now() < untilMs) await pause(clock, heldPauseMs)
        else {
          const message = `this write was not sent, because the unique index "${declared.name}" of "${name}" could not be added first: ${cause.message}`
          throw new HarmonyError('TIMEOUT', message, { cause })
        }
      }
    }
  }

  /**
   * Whether the next attempt would fail, too. If so, it is put off, and the error reported once.
   */
  private isPermanent(error: unknown): boolean {
    if (!isHarmonyError(error) || !isLasting(error)) return false
    this.restsUntilMs = this.core.clock.now() + restMs
    if (this.reported.has(error.message)) return true
    this.reported.add(error.message)
    this.onError(error)
    return true
  }

  private nextTask({ catalog }: KnownCatalog, stuck: ReadonlySet<Stuck> = none): Task | Migration | undefined {
    for (const definition of this.definitions) {
      if (stuck.has(definition)) continue
      const collection = collectionIn(catalog, definition.name)
      // Calls of these collections fail.
      if (collection === undefined || collection.version > definition.version) continue
      if (collection.key !== definition.key) continue
      if (collection.version < definition.version || collection.isMigrating) return { definition, collection }
      definition.migrated?.clear()
      for (const declared of definition.indexes) {
        const index = indexIn(collection, declared)
        const isDone =
          index?.state === 'ready'
            ? declared.empties === undefined || !this.repairs.isDue(collection, index)
            : index?.state === 'failed' && this.failed.has(index.number)
        if (!isDone && !stuck.has(declared)) return { definition, declared, collection, index }
      }
    }
    return undefined
  }

  private async work(): Promise<void> {
    const stuck = new Set<Stuck>()
    const orSkip = (work: Promise<void>, what: Stuck): Promise<void> =>
      work.catch(error => {
        if (!this.isPermanent(error)) throw error
        stuck.add(what)
      })
    await loadTextRules(...this.definitions)
    for (;;) {
      const known = await this.background.readCatalog()
      const task = this.nextTask(known, stuck)
      if (task === undefined) return
      if (task.declared === undefined) {
        await orSkip(this.migrate(known, task), task.definition)
        continue
      }
      const { index } = task
      if (index?.state === 'ready') await this.repairs.advance(known, task.collection, index)
      else if (index?.state !== 'building') await orSkip(this.add(known, task), task.declared)
      else if (this.mine.has(index.number) || (await this.isAbandoned(index))) await this.fill(task, index)
    }
  }

  private async migrate(known: KnownCatalog, { definition, collection }: Migration): Promise<void> {
    const { background } = this
    const { name, version } = definition
    if (collection.version < version) {
      await background.writeCatalog(withNewerSchema(known.catalog, definition), known)
      return
    }
    await rewriteAll(background, this.writing, definition, collection, (index, ids) => {
      this.failed.add(index.number)
      const declared = definition.indexes.find(one => isSameIndex(one, index))
      this.onDuplicate({
        collection: name,
        index: declared?.name ?? index.on.join(),
        ids: [idOf(ids[0]), idOf(ids[1])],
      })
    })
    const now = await background.readCatalog()
    const migrated = collectionIn(now.catalog, name)
    if (migrated?.version !== version) return
    const gone = [...unusedIn(migrated, definition), ...(migrated.totals ?? [])].filter(
      ({ state }) => state === 'failed',
    )
    for (const index of gone) if (!(await background.clear(index, now))) return
    if (!(await background.writeCatalog(withMigrated(now.catalog, name, gone), now))) return
    // No peer builds an index during a migration.
    for (const { number, state } of migrated.indexes) if (state === 'building') this.mine.add(number)
  }

  private async add(
    known: KnownCatalog,
    { collection, declared, index }: Task,
    background = this.background,
  ): Promise<void> {
    if (index !== undefined && !(await background.clear(index, known))) return
    const catalog = index
      ? withState(known.catalog, index, 'building')
      : withIndex(known.catalog, collection.name, declared)
    if (await background.writeCatalog(catalog, known)) this.mine.add(index?.number ?? known.catalog.next)
  }

  /** Whether the peer that has added the index makes no progress. */
  private async isAbandoned({ number }: StoredIndex): Promise<boolean> {
    const progress = async (): Promise<Timestamp> => {
      const reader = new EntryReader(await this.core.getMany([prefixOf(number)], readDefaults))
      reader.next()
      return reader.timestamp()
    }
    const before = await progress()
    await pause(this.core.clock, progressMs)
    return before === (await progress())
  }

  private async fill(task: Task, index: StoredIndex): Promise<void> {
    this.mine.add(index.number)
    let size = documentsAtOnce
    for (;;) {
      this.background.begin()
      const taken = await this.core.snapshot(readDefaults)
      let step: Step
      try {
        step = await this.step(task, index, inState(readDefaults, taken.name), size)
      } finally {
        this.core.release(taken.name)
      }
      if (step.isOver) return
      const isWritten = await this.background.write(step.ops, step.checks)
      if (isWritten && step.duplicate !== undefined) {
        this.failed.add(index.number)
        this.onDuplicate(step.duplicate)
      }
      // Documents that change all the time must not hold it up for ever.
      size = isWritten ? documentsAtOnce : Math.max(1, size >> 2)
    }
  }

  /** Plans the entries of the next documents. */
  private async step(
    { definition, collection, declared }: Task,
    index: StoredIndex,
    options: CoreReadOptions,
    size: number,
  ): Promise<Step> {
    const progressKey = prefixOf(index.number)
    const head = new EntryReader(await this.core.getMany([catalogKey, progressKey], options))
    head.next()
    const known = this.catalogs.take(head)
    const now = collectionIn(known.catalog, collection.name)
    const isBuilding = now?.indexes.some(
      one => one.number === index.number && one.state === 'building' && one.empties === index.empties,
    )
    if (now?.number !== collection.number || isBuilding !== true) return over
    head.next()
    const checks: WriteCheck[] = [
      { key: catalogKey, at: known.at },
      { key: progressKey, at: head.timestamp() },
    ]
    const prefix = prefixOf(collection.number)
    const last = head.present ? head.bytes.slice(head.valueFrom, head.valueTo) : undefined
    const from = last === undefined ? prefix : keySuccessor(concatBytes(prefix, last))
    const range = { from, to: concatBytes(prefix, behindAll), reverse: false, keysOnly: false }
    const page = await this.core.scan({ ...options, ...range, limit: size, continuation: undefined })
    const wanted: { readonly key: Uint8Array; readonly id: Uint8Array }[] = []
    const documents = new EntryReader(page.entries)
    let lastId: Uint8Array | undefined
    let isLast = page.done
    while (documents.next()) {
      if (wanted.length >= entriesAtOnce) {
        isLast = false
        break
      }
      const key = documents.key()
      const document = storedFields(documents, collection.name)
      const id = key.slice(prefix.length)
      lastId = id
      checks.push({ key, at: documents.timestamp() })
      for (const entry of entryKeys(index, document, id)) wanted.push({ key: entry, id })
    }
    const ops: CoreOp[] = []
    const present = new EntryReader(
      await this.core.getMany(
        wanted.map(({ key }) => key),
        options,
      ),
    )
    const added = new KeyMap<Uint8Array>()
    for (const { key, id } of wanted) {
      present.next()
      const owner = present.present ? present.bytes.slice(present.valueFrom, present.valueTo) : added.get(key)
      if (owner === undefined) {
        added.set(key, id)
        ops.push({ type: 'put', key, value: id })
        checks.push({ key, at: timestamp(0) })
      } else if (compareBytes(owner, id) !== 0) {
        const catalog = withState(known.catalog, index, 'failed')
        const other = new EntryReader(await this.core.getMany([concatBytes(prefix, owner)], options))
        other.next()
        return {
          isOver: false,
          ops: [{ type: 'put', key: catalogKey, value: encodeCatalog(catalog) }],
          checks: [...checks, { key: concatBytes(prefix, owner), at: other.timestamp() }],
          duplicate: { collection: definition.name, index: declared.name, ids: [idOf(owner), idOf(id)] },
        }
      }
    }
    if (isLast) {
      const catalog = withState(known.catalog, index, 'ready')
      ops.push({ type: 'put', key: catalogKey, value: encodeCatalog(catalog) })
      if (last !== undefined) ops.push({ type: 'delete', key: progressKey })
    } else ops.push({ type: 'put', key: progressKey, value: lastId! })
    return { isOver: false, ops, checks, duplicate: undefined }
  }
}

const isLasting = (error: unknown): boolean =>
  isHarmonyError(error) && (permanent.includes(error.code) || isLevelRefusal(error))

const idOf = (id: Uint8Array): unknown => {
  const parts = decodeKey(id)
  return parts.ok ? parts.value[0] : undefined
}

interface Step {
  /** Another peer has finished the index. */
  readonly isOver: boolean
  readonly ops: readonly CoreOp[]
  readonly checks: readonly WriteCheck[]
  readonly duplicate: Duplicate | undefined
}

const none: ReadonlySet<Stuck> = new Set()
const noIndexes: readonly DeclaredIndex[] = []
const over: Step = { isOver: true, ops: [], checks: [], duplicate: undefined }
