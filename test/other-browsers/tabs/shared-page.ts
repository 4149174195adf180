/** Runs in the page: an application whose tabs share a database. */
import { deleteDatabase, isHarmonyError, listDatabases, openDatabase } from '../../../platform/browser/page/entry.ts'
import type { DatabaseEvent, Mutator, OpenOptions } from '../../../src/api/types.ts'
import { buildLevel } from '../../../src/base/levels.ts'
import { patchedWorker } from '../../browser/patched-worker.ts'
import { sleep } from '../../support/waiting.ts'

export interface Setup extends Pick<OpenOptions, 'storage' | 'cluster' | 'tabs'> {
  readonly name?: string
  readonly worker?: false | 'own' | undefined
  /** Every byte of the encryption key. */
  readonly key?: number
}

/** Those that this page has started and not terminated. */
const workers = new Set<Worker>()
const answered = new WeakSet<Worker>()
globalThis.Worker = class extends Worker {
  constructor(...given: ConstructorParameters<typeof Worker>) {
    super(...given)
    workers.add(this)
    this.addEventListener('message', () => answered.add(this), { once: true })
  }
  override terminate(): void {
    workers.delete(this)
    super.terminate()
  }
}
export const workerCount = (): number => workers.size

/** The page is not told: it has to notice. */
export function killWorker(): number {
  // A worker that is ended before its script runs looks like a slow one, for 30 seconds.
  const running = [...workers].filter(worker => answered.has(worker))
  for (const worker of running) worker.terminate()
  return running.length
}

/** The page cannot read the answer to its first call. */
export function garbleNextWorker(): void {
  const Counted = globalThis.Worker
  globalThis.Worker = class extends Counted {
    constructor(...given: ConstructorParameters<typeof Worker>) {
      super(...given)
      globalThis.Worker = Counted
    }
    override postMessage(): void {
      setTimeout(() => this.dispatchEvent(new MessageEvent('messageerror')))
    }
  }
}

const ownWorker = () =>
  new Worker(new URL('../../../platform/browser/worker/entry.ts', import.meta.url), { type: 'module' })

/** While it is pending, the draft that is being sent does not return. */
let gate: Promise<void> | undefined
let atGate = 0
const count: Mutator<undefined> = async tx => {
  const counted = (await tx.get<number>('drafted')) ?? 0
  atGate++
  await gate
  tx.put('drafted', counted + 1)
}

const events: DatabaseEvent[] = []
export const eventsOf = (type: DatabaseEvent['type']): string[] =>
  events.flatMap(event => {
    if (event.type !== type) return []
    return event.type === 'error' ? shown(event.error) : 'message' in event ? event.message : type
  })

const shown = (error: unknown): string => (isHarmonyError(error) ? `${error.code}: ${error.message}` : `? ${error}`)
const outcomeOf = (work: () => unknown): Promise<string> => (async () => work())().then(() => 'done', shown)

const openWith = async ({ name = 'notes', worker, key, ...options }: Setup) =>
  openDatabase({
    ...options,
    name,
    worker: worker === 'own' ? ownWorker : worker,
    mutators: { count },
    ...(key && {
      encryptionKey: await crypto.subtle.importKey('raw', new Uint8Array(32).fill(key), 'HKDF', false, ['deriveBits']),
    }),
    onEvent: event => events.push(event),
  })

let db: Awaited<ReturnType<typeof openWith>>
let opening: Promise<string>

/** Returns the id of the peer. */
export function start(setup: Setup = {}): Promise<string> {
  opening = openWith(setup).then(opened => {
    db = opened
    return db.cluster.status().self
  })
  return opening
}
export const startLater = (setup?: Setup): void => void start(setup).catch(() => {})
export const started = (): Promise<string> => opening
export const tryStart = (setup?: Setup) => outcomeOf(() => start(setup))

export const put = async (key: string, value: unknown) => void (await db.put(key, value))
export const tryPut = (timeoutMs?: number) => outcomeOf(() => db.put('tried', 1, { timeoutMs }))
export const get = (key: string) => db.get(key)
export const canPeek = (key: string): boolean => db.peek(key) !== undefined
export const status = () => db.cluster.status()
export const members = () => db.cluster.members().map(({ id }) => id)
export const connectedMembers = () => db.cluster.members().filter(({ state }) => state === 'connected').length
export const tryJoin = (room: string, secret: string, timeoutMs?: number) =>
  outcomeOf(() => db.cluster.join({ room, secret, timeoutMs }))
export const share = (via: string, witness?: boolean) => db.cluster.share({ via, witness })
export const join = (link: string) => db.cluster.join(link)
export const setWitness = (isWanted: boolean) => db.cluster.setWitness(isWanted)
/** Returns the keys of the conflicts. */
export const merge = async (link: string) =>
  (await db.cluster.join(link, { onConflict: 'merge' })).conflicts.map(({ key }) => `${key}`)
export const leave = () => db.cluster.leave()
export const close = () => db.close()
export const tryDelete = (name = 'notes') => outcomeOf(() => deleteDatabase(name))
export const list = () => listDatabases()

/** Does not wait between the calls. An opening with collections loads one more script. */
export function callAtOnce(calls: readonly ('open' | 'delete' | 'list')[]): Promise<string[]> {
  const call = {
    open: () =>
      outcomeOf(async () => {
        db = (await openDatabase({ name: 'notes', collections: {}, onEvent: event => events.push(event) })) as never
      }),
    delete: tryDelete,
    list: async () => `${(await list()).length} listed`,
  }
  return Promise.all(calls.map(name => call[name]()))
}

/** This listener runs before those of the database, so the page freezes amid a transaction. */
export function draftWhenFrozen(): void {
  addEventListener('freeze', () => void keepDraft().catch(() => {}), { capture: true })
}

export const needingSeparate = (secret: string) =>
  Promise.all([
    outcomeOf(() => db.cluster.adopt('ab'.repeat(16), {})),
    outcomeOf(() =>
      db.cluster.join({ room: 'own', secret, signaling: { connect: async () => ({ send() {}, close() {} }) } }),
    ),
  ])

export const draft = async () => void (await db.mutate.count(undefined).committed)
export const keepDraft = () => db.mutate.count(undefined).kept
export const draftCount = (): number => db.drafts.current!.length
/** Resolves when this tab has the turn to send, and keeps it until `releaseDraft`. */
export async function holdDraft(): Promise<void> {
  gate = new Promise(resolve => {
    releaseGate = resolve
  })
  const before = atGate
  await keepDraft()
  while (atGate === before) await sleep(10)
}
let releaseGate = (): void => {}
export const releaseDraft = (): void => releaseGate()

/** The values of `total`, as a watch and a live result report them. */
const seen = { watched: [] as number[], live: 0 }
export const totalsSeen = () => seen
export async function followTotal(): Promise<void> {
  const live = db.live(['total'], state => state.get<number>('total'))
  live.subscribe(total => {
    seen.live = total ?? 0
  })
  const watch = db.watch({ prefix: 'total' })
  void (async () => {
    for await (const { resync, events } of watch) seen.watched.push(resync ? -1 : Number(events[0]?.value))
  })().catch(() => {})
  await live.ready
}

const callers = 64
const work = { acknowledged: Array.from({ length: callers }, () => 0), errors: [] as string[], isOver: false }
let running: Promise<unknown> | undefined

/** Each caller counts up a key of its own. The first one also counts up `total`. */
export function startCallers(label: string): void {
  const call = async (caller: number): Promise<void> => {
    while (!work.isOver) {
      try {
        await db.transaction(
          async tx => {
            for (const key of caller === 0 ? [[label, caller], ['total']] : [[label, caller]])
              tx.put(key, ((await tx.get<number>(key)) ?? 0) + 1)
          },
          // Two tabs write `total`, so one of them can lose many times in a row.
          { timeoutMs: 60_000, retries: 1000 },
        )
        work.acknowledged[caller]!++
        // A client's attempt takes longer than the holder's, and wins only if that one leaves gaps.
        if (caller === 0) await sleep(Math.random() * 500)
      } catch (error) {
        return void work.errors.push(shown(error))
      }
    }
  }
  running = Promise.all(work.acknowledged.map((_, caller) => call(caller)))
}

export const progress = () => ({ acknowledged: work.acknowledged, errors: work.errors })

export async function stopCallers() {
  work.isOver = true
  await running
  return progress()
}

export async function counters(label: string): Promise<number[]> {
  const found = await db.getMany<number>(work.acknowledged.map((_, caller) => [label, caller]))
  return found.map(value => value ?? 0)
}

/** The names of all that this origin stores. */
export async function stored(): Promise<string[]> {
  const names = (await indexedDB.databases()).map(({ name = '' }) => name)
  const root = await navigator.storage.getDirectory()
  const ours = await root.getDirectoryHandle('harmonydb').catch(() => undefined)
  const entriesOf = (folder: unknown) => (folder ?? []) as AsyncIterable<[string, FileSystemHandle]>
  for await (const [name, folder] of entriesOf(ours)) {
    names.push(`opfs/${name}`)
    for await (const [slot] of entriesOf(folder)) names.push(`harmonydb/${name}/${slot}`)
  }
  return [...names, ...Object.keys(localStorage), ...Object.keys(sessionStorage)].sort()
}

/** As a script without the key: hears the notices, and all channels whose names they contain. */
export function eavesdrop(): void {
  const notices = new BroadcastChannel('harmonydb:tabs:notes')
  notices.onmessage = ({ data }) => {
    heard.push(JSON.stringify(data))
    if (data.type !== 'knock') return
    notices.postMessage(data)
    for (const name of [data.client, data.proof])
      new BroadcastChannel(`harmonydb:client:${name}`).onmessage = () => heard.push('a call')
  }
}
const heard: string[] = []
export const overheard = () => heard

/** To this tab, its holder is silent from now on: nothing that it posts to it arrives. */
export function loseMessages(): void {
  const { postMessage } = BroadcastChannel.prototype
  BroadcastChannel.prototype.postMessage = function (message) {
    if (!this.name.startsWith('harmonydb:client:')) postMessage.call(this, message)
  }
}

export function seekAsNewerBuild(): void {
  new BroadcastChannel('harmonydb:tabs:notes').postMessage({
    type: 'seeking',
    protocol: 17,
    level: buildLevel + 2,
    oldest: buildLevel + 1,
  })
}

/** No engine lets its driver choose which tab is visible. */
export function pretend(visibilityState: DocumentVisibilityState): void {
  Object.defineProperty(document, 'visibilityState', { value: visibilityState, configurable: true })
  document.dispatchEvent(new Event('visibilitychange'))
}

/** Stops the deletion for good after this many removals, as the end of its tab would. */
export function deleteUpTo(removals: number): Promise<void> {
  const remove = indexedDB.deleteDatabase.bind(indexedDB)
  return new Promise((stopped, fail) => {
    // WebKit may collect the object `indexedDB`, and with it a property of its own.
    IDBFactory.prototype.deleteDatabase = name => {
      if (removals-- > 0) return remove(name)
      stopped()
      return {} as IDBOpenDBRequest
    }
    deleteDatabase('notes').then(() => fail(new Error('the deletion was not stopped')), fail)
  })
}

/**
 * Holds a lock until the page freezes. The browser then grants it to the database of this page,
 * which waits for it, before that hears of the freeze.
 */
export function grantWhenFrozen(name: string): Promise<void> {
  const frozen = new Promise(resolve => addEventListener('freeze', resolve, { capture: true }))
  const stall = (): void => {
    const untilMs = performance.now() + 300
    while (performance.now() < untilMs);
  }
  addEventListener('freeze', stall, { capture: true })
  return new Promise(held => void navigator.locks.request(name, () => Promise.all([held(), frozen])))
}

export const waitersFor = async (name: string): Promise<number> =>
  (await navigator.locks.query()).pending!.filter(lock => lock.name === name).length

const busyAtFirstConnection = `
  const { open } = IDBFactory.prototype
  IDBFactory.prototype.open = function (...given) {
    IDBFactory.prototype.open = open
    const request = open.apply(this, given)
    const untilMs = performance.now() + 500
    new BroadcastChannel('busy worker').postMessage('busy')
    while (performance.now() < untilMs);
    return request
  }`

/** Ends an opening whose worker has not yet taken the connection that IndexedDB has made for it. */
export async function deleteAmidRequest(): Promise<string[]> {
  const worker = () => patchedWorker(busyAtFirstConnection)
  const channel = new BroadcastChannel('busy worker')
  const opened = outcomeOf(() => openDatabase({ name: 'notes', worker }))
  await new Promise(resolve => channel.addEventListener('message', resolve))
  channel.close()
  await sleep(100)
  return Promise.all([opened, tryDelete()])
}
