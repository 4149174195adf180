/**
 * The outbox that all tabs of a browser profile share: an IndexedDB database beside those of the
 * peers, because a storage slot belongs to one tab at a time, and changes hands. Format, version 1:
 *
 *   store    key      value
 *   about    'id'     Uint8Array: `Outbox.id`
 *            'sent'   number: `Outbox.attempted`
 *   drafts   serial   { id, mutator, args, reason, code, defaults }, as `StoredDraft`; serials come
 *                     from IndexedDB, which never gives one out again
 *
 * The Web Lock of the same name makes one tab the sender, and the BroadcastChannel of that name
 * tells the others what it did. A connection can end by itself, for example when the browser's
 * storage process dies. The next call then opens another one.
 *
 * If the user has cleared the site's data meanwhile, that is another outbox, whose serials begin
 * anew. Under the id of the former one they would pass for drafts that were executed before, so
 * every call fails then.
 *
 * No transaction may wait for a page in the back/forward cache, because it would block the next
 * page. So each is committed together with its requests, or aborted when the page is cached. The
 * former also stores a draft that is made while the page is left, in Chromium and Firefox.
 *
 * A shared tab that is frozen or left gives up its connection and its turn to send, so that the
 * other tabs go on. What it was sending then fails when the page runs again (OUT4).
 *
 * A connection closes only after its transactions, and a frozen page cannot end them. A request to
 * delete the outbox would then wait, and could not be withdrawn. So each connection shares a Web
 * Lock, which `deleteDatabase` takes before it removes anything.
 */
import { type DBSchema, type IDBPDatabase, openDB } from 'idb'
import { equalBytes } from '../../../src/base/bytes.ts'
import { HarmonyError, isHarmonyError } from '../../../src/base/errors.ts'
import type { NewDraft, Outbox, OutboxChange, StoredDefaults, StoredDraft } from '../../../src/drafts/outbox.ts'
import { endingWithPage, giveUpDatabase, onPageCached } from '../../network/page-cached.ts'
import { draftsLockName } from '../tabs/names.ts'
import { holdLock } from '../tabs/presence.ts'
import { awakeLocks, followAwake } from './awake-locks.ts'
import { pageLocks } from './page-locks.ts'

interface Schema extends DBSchema {
  about: { key: 'id' | 'sent'; value: Uint8Array | number }
  drafts: { key: number; value: Omit<StoredDraft, 'serial'> }
}

interface Connection {
  readonly db: Promise<IDBPDatabase<Schema>>
  /** Resolves when it is closed, and its lock is released. */
  end(): Promise<void>
}

const version = 1
const strict = { durability: 'strict' } as const

/** @throws HarmonyError VERSION_MISMATCH, QUOTA, STORAGE_LOST. */
export async function openSharedOutbox(name: string, outlivesFreeze = false): Promise<Outbox> {
  const outbox = new SharedOutbox(name)
  await outbox.open()
  if (outlivesFreeze) outbox.followPage()
  return outbox
}

class SharedOutbox implements Outbox {
  id: Uint8Array = new Uint8Array(0)
  onChange: (change: OutboxChange) => void = () => {}
  private readonly name: string
  private readonly channel: BroadcastChannel
  private connection: Connection | undefined
  /** Calls that `close` waits for. */
  private readonly pending = new Set<Promise<unknown>>()
  private closed = false
  /** Of the last draft that this tab has added. */
  private lastSerial = 0
  /** Fires when the page is frozen, and is replaced when it runs again. */
  private awake = new AbortController()
  /** Called then. */
  private readonly sleepers: (() => void)[] = []
  /** The work of `exclusively` that runs, and the signal that takes its lock away. */
  private turn: { readonly lost: AbortSignal; readonly done: Promise<void> } | undefined
  private turnLocks = (): LockManager => pageLocks()
  private stopFollowing = (): void => {}

  constructor(name: string) {
    this.name = name
    this.channel = new BroadcastChannel(name)
    this.channel.onmessage = ({ data }: MessageEvent<OutboxChange>) => this.onChange(data)
  }

  async open(): Promise<void> {
    try {
      this.id = await this.use(async db => {
        const transaction = endingWithPage(db.transaction('about', 'readwrite', strict))
        const known = (await transaction.store.get('id')) as Uint8Array | undefined
        const id = known ?? crypto.getRandomValues(new Uint8Array(16))
        if (known === undefined) await transaction.store.put(id, 'id')
        await transaction.done
        return id
      })
    } catch (error) {
      await this.close()
      throw error
    }
  }

  followPage(): void {
    this.turnLocks = awakeLocks
    this.stopFollowing = followAwake(change => {
      if (change.type === 'resume' && this.awake.signal.aborted) {
        this.awake = new AbortController()
        for (const wake of this.sleepers.splice(0)) wake()
        this.onChange({ type: 'missed' })
      }
      // A draft that is made while the page is unloaded still needs the connection.
      if (change.type !== 'freeze' || change.isFinal) return
      this.awake.abort(interrupted())
      giveUpDatabase(this.name)
      void this.connection?.end()
    })
  }

  async add(given: NewDraft, after = 0): Promise<StoredDraft> {
    const draft = { ...given, reason: undefined }
    const serial = await this.use(db =>
      atOnce(db.transaction('drafts', 'readwrite', strict), async store => {
        // A key moves the key generator past it. No draft has a fraction, so none is overwritten.
        const skip = after > this.lastSerial ? [store.put({} as never, after + 0.5), store.delete(after + 0.5)] : []
        return (await Promise.all([store.add(draft), ...skip]))[0]
      }),
    )
    this.lastSerial = serial
    const stored = { ...draft, serial }
    this.tell({ type: 'added', draft: stored })
    return stored
  }

  drafts(): Promise<readonly StoredDraft[]> {
    return this.use(async db => {
      const [serials, drafts] = await atOnce(db.transaction('drafts'), store =>
        Promise.all([store.getAllKeys(), store.getAll()]),
      )
      return drafts.map((draft, i) => ({ ...draft, serial: serials[i]! }))
    })
  }

  keepDefaults({ serial }: StoredDraft, defaults: StoredDefaults): Promise<StoredDefaults | undefined> {
    return this.use(async db => {
      const transaction = endingWithPage(db.transaction('drafts', 'readwrite', strict))
      const draft = await transaction.store.get(serial)
      const isNext = draft !== undefined && defaults.revision > (draft.defaults?.revision ?? 0)
      if (isNext) await transaction.store.put({ ...draft, defaults }, serial)
      await transaction.done
      return isNext ? undefined : draft?.defaults
    })
  }

  async refuse(draft: StoredDraft, reason: string, code?: string): Promise<void> {
    const refused = { ...draft, reason, code }
    const { serial, ...rest } = refused
    await this.use(async db => {
      const transaction = endingWithPage(db.transaction('drafts', 'readwrite', strict))
      if ((await transaction.store.getKey(serial)) !== undefined) await transaction.store.put(rest, serial)
      await transaction.done
    })
    this.tell({ type: 'refused', draft: refused })
  }

  async remove({ serial, id }: StoredDraft, committed: string | undefined, result?: Uint8Array): Promise<void> {
    await this.use(db => atOnce(db.transaction('drafts', 'readwrite', strict), store => store.delete(serial)))
    this.tell({ type: 'removed', id, version: committed, ...(result && { result }) })
  }

  attempted(): Promise<number> {
    return this.use(async db => ((await about(db, 'sent')) as number | undefined) ?? 0)
  }

  async noteAttempt(serial: number): Promise<void> {
    this.assertTurn()
    await this.use(db => atOnce(db.transaction('about', 'readwrite', strict), store => store.put(serial, 'sent')))
  }

  async exclusively(work: () => Promise<void>): Promise<void> {
    // Work that has lost its lock ends first, because `assertTurn` cannot tell who asks.
    if (this.turn?.lost.aborted) await this.turn.done.catch(() => {})
    while (this.awake.signal.aborted) await this.resumed()
    const lost = this.awake.signal
    const over = new AbortController()
    const taken = new Promise<never>((_, reject) => {
      lost.addEventListener('abort', () => reject(lost.reason), { signal: over.signal })
    })
    const hold = (): Promise<void> => {
      lost.throwIfAborted()
      const done = work().finally(() => {
        this.turn = undefined
      })
      this.turn = { lost, done }
      return Promise.race([done, taken])
    }
    await Promise.race([this.turnLocks().request(this.name, { signal: lost }, hold), taken]).finally(() => over.abort())
  }

  assertTurn(): void {
    this.turn?.lost.throwIfAborted()
  }

  async close(): Promise<void> {
    this.closed = true
    this.stopFollowing()
    await Promise.allSettled(this.pending)
    await this.connection?.end()
    this.channel.close()
  }

  /** Also for the calls that `close` waits for: another tab can send those drafts. */
  private tell(change: OutboxChange): void {
    this.channel.postMessage(change)
  }

  /** Chromium still delivers messages to a frozen page, which must not lock or connect again. */
  private resumed(): Promise<void> {
    return new Promise(wake => this.sleepers.push(wake))
  }

  private async use<T>(run: (db: IDBPDatabase<Schema>) => Promise<T>): Promise<T> {
    while (this.awake.signal.aborted) await this.resumed()
    if (this.closed) throw new HarmonyError('CLOSED', 'this database was closed; open it again')
    this.connection ??= this.connect()
    const running = this.connection.db.then(run)
    this.pending.add(running)
    try {
      return await running
    } catch (cause) {
      throw isHarmonyError(cause) ? cause : storageError(cause)
    } finally {
      this.pending.delete(running)
    }
  }

  private connect(): Connection {
    // Nothing waits for this lock: a later request of a deletion queues behind it all the same.
    const lock = holdLock(draftsLockName(this.name.split('/')[1] ?? this.name), 'shared', pageLocks())
    const stopListening = onPageCached(lock.release)
    const end = async (): Promise<void> => {
      if (this.connection === connection) this.connection = undefined
      await Promise.allSettled([connection.db.then(db => db.close()), ...this.pending])
      stopListening()
      lock.release()
    }
    const connection = { db: this.connectOnce(end), end }
    connection.db.catch(end)
    return connection
  }

  private async connectOnce(end: () => void): Promise<IDBPDatabase<Schema>> {
    const isNew = this.id.length === 0
    const db = await openDB<Schema>(this.name, version, {
      upgrade(created, _old, _new, transaction) {
        if (isNew) {
          created.createObjectStore('about')
          created.createObjectStore('drafts', { autoIncrement: true })
        } else {
          // A tab that has missed a deletion must not leave an empty outbox behind.
          transaction.done.catch(() => {})
          transaction.abort()
        }
      },
      blocking: end,
      terminated: end,
    }).catch(cause => {
      throw !isNew && cause?.name === 'AbortError' ? draftsDeleted() : cause
    })
    if (isNew) return db
    const found = await about(db, 'id')
    if (found instanceof Uint8Array && equalBytes(found, this.id)) return db
    db.close()
    throw draftsDeleted()
  }
}

const draftsDeleted = (): HarmonyError =>
  new HarmonyError('STORAGE_LOST', 'the drafts of this site were deleted while the database was open; open it again')

const interrupted = (): HarmonyError =>
  new HarmonyError('TIMEOUT', 'this tab was frozen while it had the drafts to itself; try again')

/** Makes the requests and commits, without waiting in between. */
async function atOnce<Store, T>(
  transaction: { readonly store: Store; readonly done: Promise<void>; commit(): void },
  request: (store: Store) => Promise<T>,
): Promise<T> {
  const answer = request(transaction.store)
  transaction.commit()
  return (await Promise.all([answer, transaction.done]))[0]
}

const about = (db: IDBPDatabase<Schema>, key: Schema['about']['key']) =>
  atOnce(db.transaction('about'), store => store.get(key))

function storageError(cause: unknown): HarmonyError {
  const { name, message } = cause as DOMException
  if (name === 'QuotaExceededError') {
    const advice = 'the storage quota of this site is used up, so the draft cannot be kept; free some space'
    return new HarmonyError('QUOTA', advice, { cause })
  }
  if (name === 'VersionError') {
    const advice = 'the drafts of this site were written by a newer version of HarmonyDB; reload the page'
    return new HarmonyError('VERSION_MISMATCH', advice, { cause })
  }
  return new HarmonyError('STORAGE_LOST', `IndexedDB failed while storing drafts: ${message}; try again`, { cause })
}
