/** Runs in the page: an app that begins with `harmonydb/local`, and later changes its import. */
import * as main from '../../../platform/browser/page/entry.ts'
import * as local from '../../../platform/browser/page/local-entry.ts'
import { hasDrafts } from '../../../platform/browser/tabs/list.ts'
import type { Database, DatabaseEvent, Mutator, OpenOptions } from '../../../src/api/types.ts'
import { sleep } from '../../support/waiting.ts'

export type Entry = 'local' | 'main' | 'released'

export interface Setup extends Pick<OpenOptions, 'storage' | 'cluster' | 'tabs'> {
  readonly worker?: false | 'own' | undefined
}

const ownWorker = () =>
  new Worker(new URL('../../../platform/browser/worker/entry.ts', import.meta.url), { type: 'module' })

/** The host of the tests lets its members write this key. */
const drafted = ['k', 'drafted']
export const draftCount = () => db.get(drafted)

/** While it is set, the draft that is being sent does not return. */
let gate: (() => Promise<never>) | undefined
const count: Mutator<undefined> = async tx => {
  const counted = (await tx.get<number>(drafted)) ?? 0
  await gate?.()
  if (await tx.get('closed')) throw new Error('the count is closed')
  tx.put(drafted, counted + 1)
}

const events: DatabaseEvent[] = []
export const dismissRefused = () => events.findLast(event => event.type === 'refused')!.draft.dismiss()
export const hasLeftDrafts = () => hasDrafts('harmonydb/notes/0')
export const storage = () => events.findLast(event => event.type === 'opened')?.storage
export const eventTypes = (): string[] => events.map(({ type }) => type)

const shown = (error: unknown): string =>
  local.isHarmonyError(error) ? `${error.code}: ${error.message}` : `? ${error}`
const outcomeOf = (work: () => unknown): Promise<string> => (async () => work())().then(() => 'done', shown)

let db: Database<object, { count: undefined }>

/** A later call leaves the earlier handle open. */
export async function start(entry: Entry, { worker, ...given }: Setup = {}): Promise<void> {
  const { openDatabase } =
    entry === 'released' ? await import(`${location.origin}/released/index.js`) : { local, main }[entry]
  const onEvent = (event: DatabaseEvent) => events.push(event)
  db = await openDatabase({
    ...given,
    name: 'notes',
    worker: worker === 'own' ? ownWorker : worker,
    mutators: { count },
    onEvent,
  })
}

export const tryStart = (entry: Entry, setup?: Setup) => outcomeOf(() => start(entry, setup))
export const tryPut = (key: string, value: unknown) => outcomeOf(() => db.put(key, value))
export const get = (key: string) => db.get(key)
export const health = () => db.cluster.status().health
export const tryShare = () => outcomeOf(() => db.cluster.share({ via: [] }))
export const close = () => db.close()
export const draft = async () => void (await db.mutate.count(undefined).committed)
export const list = async () => (await local.listDatabases()).map(({ name }) => name)
export const remove = () => local.deleteDatabase('notes')

let resumed: Promise<string>
/** The write waits for the tab's next holder. */
export function putWhenResumed(key: string, value: unknown): void {
  resumed = new Promise(resolve => document.addEventListener('resume', () => resolve(tryPut(key, value))))
}
export const resumedPut = () => resumed

/** Resolves when this tab has the turn to send. It never gives that up by itself. */
export async function holdDraft(): Promise<void> {
  const isSending = new Promise<void>(resolve => {
    gate = () => new Promise(() => resolve())
  })
  await Promise.all([db.mutate.count(undefined).kept, isSending])
}

const work = { acknowledged: 0, errors: [] as string[], isOver: false }
let running: Promise<unknown> | undefined

/** Each addition shows in the sum, so one that is lost or repeated does too. */
export function startAdding(): void {
  const add = async (): Promise<void> => {
    while (!work.isOver) {
      await db.add('sum', 1, { timeoutMs: 60_000 })
      work.acknowledged++
      await sleep(1)
    }
  }
  running = Promise.all(Array.from({ length: 8 }, () => add().catch(error => work.errors.push(shown(error)))))
}

export const added = (): number => work.acknowledged

export async function stopAdding() {
  work.isOver = true
  await running
  return { acknowledged: work.acknowledged, errors: work.errors }
}

export async function lockCount(): Promise<number> {
  const { held = [], pending = [] } = await navigator.locks.query()
  return [...held, ...pending].filter(({ name }) => name?.startsWith('harmonydb/notes/')).length
}

/** The exports of the local entry that are not the main entry's own objects. */
export function differentNames(): string[] {
  const ofMain = new Map(Object.entries(main))
  return Object.entries(local).flatMap(([name, value]) => (ofMain.get(name) === value ? [] : name))
}

/** A digest of each file in the origin private file system. */
export async function files(): Promise<Record<string, string>> {
  const found: Record<string, string> = {}
  const visit = async (path: string, folder: FileSystemDirectoryHandle): Promise<void> => {
    for await (const [name, entry] of folder as unknown as AsyncIterable<[string, FileSystemHandle]>) {
      if (entry instanceof FileSystemDirectoryHandle) await visit(`${path}/${name}`, entry)
      else {
        const bytes = await (await (entry as FileSystemFileHandle).getFile()).arrayBuffer()
        found[`${path}/${name}`] = new Uint32Array(await crypto.subtle.digest('SHA-256', bytes)).join()
      }
    }
  }
  await visit('', await navigator.storage.getDirectory())
  return found
}
