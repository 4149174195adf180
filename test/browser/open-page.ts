/** Runs in the page: the functions that `open.spec.ts` calls there, through the public entry. */

import { isHarmonyError, openDatabase } from '../../platform/browser/page/entry.ts'
import { openSharedOutbox } from '../../platform/browser/page/shared-outbox.ts'
import type { Database, DatabaseEvent, OpenOptions, Signaling } from '../../src/api/types.ts'
import { secret } from '../support/room-secret.ts'
import { sleep } from '../support/waiting.ts'
import { patchedWorker } from './patched-worker.ts'

const databases: Database[] = []
const workers: Worker[] = []
export const events: DatabaseEvent[] = []

/** The test's own worker, so that the test can end it. */
const ownWorker = () => {
  const worker = new Worker(new URL('../../platform/browser/worker/entry.ts', import.meta.url), { type: 'module' })
  workers.push(worker)
  return worker
}

/** `patch`: source that changes the worker's browser. `older`: OPFS has no synchronous access. */
export type Choice = 'auto' | 'page' | 'own' | 'older' | 'missing' | 'nothing' | 'silent' | { readonly patch: string }

const olderPatch = 'delete FileSystemFileHandle.prototype.createSyncAccessHandle'

export async function start(options: Omit<OpenOptions, 'worker'>, choice: Choice = 'auto'): Promise<string> {
  const workers = {
    auto: 'auto' as const,
    page: false as const,
    own: ownWorker,
    older: () => patchedWorker(olderPatch),
    missing: () => new Worker(new URL('/no-such-worker.js', location.href), { type: 'module' }),
    nothing: () => undefined,
    silent: () => new Worker(URL.createObjectURL(new Blob([''], { type: 'text/javascript' }))),
  }
  const worker = typeof choice === 'object' ? () => patchedWorker(choice.patch) : workers[choice]
  const db = await openDatabase({ tabs: 'separate', ...options, worker, onEvent: event => events.push(event) })
  databases.push(db)
  return db.cluster.status().self
}

/** As `start`, but returns the error's code and message. */
export async function startFailing(options: Omit<OpenOptions, 'worker'>, choice: Choice = 'auto') {
  try {
    await start(options, choice)
  } catch (error) {
    return isHarmonyError(error) ? `${error.code}: ${error.message}` : `? ${error}`
  }
  return 'opened'
}

/** As an effect in React's strict mode, whose first database is closed as soon as it is open. */
export async function startTwice(options: Omit<OpenOptions, 'worker'>, patch: string): Promise<string> {
  const first = openDatabase({ tabs: 'separate', ...options, worker: () => patchedWorker(patch) }).then(db =>
    db.close(),
  )
  const self = await start(options)
  await first
  return self
}

export function closeAndStart(options: Omit<OpenOptions, 'worker'>): Promise<string> {
  void database(-1).close()
  return start(options)
}

/** Goes to another page while the database opens. Returns the code of the error. */
export const leaveWhileOpening = (options: Omit<OpenOptions, 'worker'>, patch: string): Promise<string> =>
  codeOf(
    openUntilWorkerSpeaks(options, patch, () =>
      dispatchEvent(new PageTransitionEvent('pagehide', { persisted: true })),
    ),
  )

const database = (at = 0) => databases.at(at)!

export const put = async (key: string, value: unknown, at?: number) => void (await database(at).put(key, value))
/** Returns false if the key exists. */
export const putNew = (key: string, value: unknown) =>
  database()
    .put(key, value, { ifVersion: null })
    .then(
      () => true,
      error => {
        if (!isHarmonyError(error, 'CONFLICT')) throw error
        return false
      },
    )
export const get = (key: string, at?: number) => database(at).get(key)
export const getLocally = (key: string) => database().get(key, { consistency: 'local' })
export const putFailing = (key: string, value: unknown) =>
  database()
    .put(key, value)
    .then(() => 'done', codeOfError)
/** Returns the code of the first failure. */
export async function putUntilFailing(): Promise<string> {
  for (let i = 0; ; i++) {
    const code = await putFailing(`big ${i}`, crypto.getRandomValues(new Uint8Array(60_000)))
    if (code !== 'done') return code
  }
}
/** Puts values of 60 kB that cannot be compressed. */
export async function putMuch(count: number): Promise<void> {
  for (let i = 0; i < count; i++) await put(`much ${i}`, crypto.getRandomValues(new Uint8Array(60_000)))
}
/** The same in one batch. */
export async function putAtOnce(count: number): Promise<void> {
  const value = () => crypto.getRandomValues(new Uint8Array(60_000))
  await database().batch(Array.from({ length: count }, (_, i) => ({ type: 'put', key: `much ${i}`, value: value() })))
}
export const moves = () => events.flatMap(event => (event.type === 'moved' ? [`${event.from} to ${event.to}`] : []))

export const errorCodes = () => events.flatMap(event => (event.type === 'error' ? [event.error.code] : []))
const codeOfError = (error: unknown): string => (isHarmonyError(error) ? error.code : `? ${error}`)

/** Uses up the quota of this origin to the last bytes, as other data of the site would. */
export async function fillOrigin(): Promise<void> {
  const root = await navigator.storage.getDirectory()
  let files = 0
  for (const bytes of [1e6, 1e5, 1e4, 1e3, 100, 10]) {
    for (let i = 0; i < 20; i++) {
      try {
        const file = await root.getFileHandle(`other ${files++}`, { create: true })
        const writer = await file.createWritable()
        await writer.write(new Uint8Array(bytes))
        await writer.close()
      } catch {
        break // Nothing of this size fits any more.
      }
    }
  }
}

export const close = (at?: number) => database(at).close()
export const compact = async () => void (await database().compact())
export const slots = (name: string) => JSON.parse(sessionStorage.getItem(`harmonydb/${name}/slots`) ?? '[]') as number[]

export const kind = (at?: number) => database(at).status().storage.kind
/** 1 means that the log was never truncated. */
export const logBegins = (at?: number) => database(at).status().log.firstIndex
export const checkpoints = (at?: number) => database(at).status().storage.checkpoints
export const databaseNames = async () => (await indexedDB.databases()).map(({ name }) => name).sort()

/** Files in the origin private file system; empty if there is no such directory. */
export async function filesAt(...path: string[]): Promise<string[]> {
  const names: string[] = []
  try {
    let directory = await navigator.storage.getDirectory()
    for (const name of path) directory = await directory.getDirectoryHandle(name)
    for await (const name of directory.keys()) names.push(name)
  } catch (error) {
    if ((error as Error).name !== 'NotFoundError') throw error
  }
  return names.sort()
}

/** Sets the count in this closed file to the age at which names are old (`name-age.ts`). */
export async function makeOld(...path: string[]): Promise<void> {
  let directory = await navigator.storage.getDirectory()
  for (const name of path.slice(0, -1)) directory = await directory.getDirectoryHandle(name)
  const writer = await (await directory.getFileHandle(path.at(-1)!)).createWritable()
  await writer.write({ type: 'write', position: 64, data: Uint8Array.of(60) })
  await writer.close()
}

/** Enough data for a checkpoint on close. */
export async function fill(count: number): Promise<void> {
  for (let from = 0; from < count; from += 100) {
    const ops = Array.from({ length: Math.min(100, count - from) }, (_, i) => ({
      type: 'put' as const,
      key: ['row', from + i],
      value: { n: from + i, text: 'x'.repeat(1000) },
    }))
    await database(-1).batch(ops)
  }
}

export async function filled(): Promise<number> {
  const rows = await database(-1).scan<{ n: number; text: string }>({ prefix: 'row' }).toArray()
  for (const [i, { value }] of rows.entries()) {
    if (value.n !== i || value.text.length !== 1000) throw new Error(`row ${i} is another one`)
  }
  return rows.length
}

/** Begins to open, and ends the worker after a while, at whatever point it has reached. */
export async function startAndKill(options: Omit<OpenOptions, 'worker'>, afterMs: number): Promise<void> {
  // Before the worker's first message, the page notices its end only after half a minute.
  openDatabase({ tabs: 'separate', ...options, worker: ownWorker }).then(
    db => db.close(),
    () => {},
  )
  await sleep(afterMs)
  workers.pop()?.terminate()
}

/** Ends the worker while the database opens. */
export const openAndKill = (options: Omit<OpenOptions, 'worker'>, patch: string): Promise<void> =>
  new Promise(resolve => {
    const kill = (worker: Worker) => {
      worker.terminate()
      resolve()
    }
    openUntilWorkerSpeaks(options, patch, kill).catch(() => {})
  })

/** The first message comes before the database is open. */
function openUntilWorkerSpeaks(
  options: Omit<OpenOptions, 'worker'>,
  patch: string,
  then: (worker: Worker) => void,
): Promise<Database> {
  const worker = patchedWorker(patch)
  worker.addEventListener('message', () => then(worker), { once: true })
  return openDatabase({ tabs: 'separate', ...options, worker: () => worker })
}

/**
 * Writes, and ends the worker this long after the first acknowledgment. Returns the number of
 * acknowledged writes.
 */
export async function putUntilKilled(afterMs: number): Promise<number> {
  const db = database(-1)
  let acknowledged = 0
  let alive = true
  const write = async () => {
    await db.put(['row', acknowledged], { n: acknowledged, text: 'x'.repeat(1000) })
    acknowledged++
  }
  await write()
  const writer = (async () => {
    while (alive) {
      try {
        await write()
      } catch {
        return
      }
    }
  })()
  await sleep(afterMs)
  workers.pop()?.terminate()
  await writer
  alive = false
  return acknowledged
}

/** An application's own signaling: here, another BroadcastChannel. */
const ownSignaling: Signaling = {
  connect: async (room, self, on) => {
    const channel = new BroadcastChannel(`own ${room}`)
    channel.onmessage = ({ data: { to, from, message } }) => {
      if (to === self || (to === '*' && from !== self)) on(from, message)
    }
    return {
      send: (to, message) => channel.postMessage({ to, from: self, message }),
      close: () => channel.close(),
    }
  },
}

export async function join(room: string, own: boolean) {
  await database().cluster.join({ room, secret, ...(own && { signaling: ownSignaling, bootstrap: true }) })
  return database().cluster.status()
}

/** Links the first two databases of this page only over a connection of the page's own. */
export async function joinByOwnConnection(room: string): Promise<number> {
  const silent: Signaling = { connect: async () => ({ send() {}, close() {} }) }
  const [first, second] = [new RTCPeerConnection(), new RTCPeerConnection()]
  first.onicecandidate = ({ candidate }) => void second.addIceCandidate(candidate ?? undefined)
  second.onicecandidate = ({ candidate }) => void first.addIceCandidate(candidate ?? undefined)
  first.createDataChannel("the application's own")
  await first.setLocalDescription()
  await second.setRemoteDescription(first.localDescription!)
  await second.setLocalDescription()
  await first.setRemoteDescription(second.localDescription!)
  const [a, b] = [database(0).cluster, database(1).cluster]
  await a.adopt(b.status().self, first)
  const early = await codeOf(a.adopt(b.status().self, first))
  const options = { room, secret, signaling: silent }
  await a.join({ ...options, bootstrap: true })
  const joining = b.join({ ...options, bootstrap: false })
  await b.adopt(a.status().self, second)
  await joining
  const again = [early, await codeOf(b.adopt(a.status().self, second))]
  if (again.some(code => code !== 'VALIDATION')) throw new Error(`adopted twice: ${again}`)
  return b.members().length
}

/** Returns the error's code. */
export const adoptNothing = () => codeOf(database(0).cluster.adopt('a'.repeat(32), { close: 1 }))

export const adopted = () => [...database().status().adopted].sort()
/** The events without what cannot be cloned. */
export const told = () => events.map(event => (event.type === 'error' ? { type: event.type } : event))

/** Steals the lock. Returns the distinct outcomes of writes until they fail for good. */
export async function stealLock(name: string): Promise<string[]> {
  const stolen = new Promise<void>(resolve => {
    navigator.locks.request(name, { steal: true }, () => {
      resolve()
      return new Promise(() => {})
    })
  })
  await stolen
  const codes = new Set<string>()
  while (!codes.has('STORAGE_LOST')) codes.add(await codeOf(database().put('lamp', 4)))
  return [...codes, await codeOf(database().get('lamp', { consistency: 'local' }))]
}

export const members = () => database().cluster.members()
export const status = () => database().cluster.status()

/** Returns a failed call's error code, and whether the call may have taken effect. */
const codeOf = (call: Promise<unknown>) =>
  call.then(
    () => 'done',
    error => (isHarmonyError(error) ? `${error.code}${error.maybeCommitted ? ' maybe' : ''}` : `? ${error}`),
  )

export async function killWorker(at?: number) {
  const db = database(at)
  const pending = [codeOf(db.put('late', 1)), codeOf(db.get('late'))]
  workers[0]?.terminate()
  return { pending: await Promise.all(pending), later: [await codeOf(db.put('k', 1)), await codeOf(db.get('k'))] }
}

/** Returns whether this tab has become the sender of drafts, which it stays. */
export async function becomeSender(): Promise<boolean> {
  const outbox = await openSharedOutbox('drafts')
  return new Promise(resolve => {
    setTimeout(resolve, 500, false)
    void outbox.exclusively(() => {
      resolve(true)
      return new Promise(() => {})
    })
  })
}

export async function leavePage() {
  dispatchEvent(new PageTransitionEvent('pagehide', { persisted: true }))
  return [await codeOf(database().get('k'))]
}

export const peek = (key: string, at?: number) => database(at).peek(key)

/**
 * Peeks at a counter while the worker increments it, and at keys that are added and removed beside
 * it, until it has seen the counter five times as often. Returns every error in it.
 */
export async function peekWhileWriting(puts: number) {
  const db = database()
  const found = { peeks: 0, undefineds: 0, puts: 0, wrong: [] as string[] }
  const isSeen = () => found.peeks - found.undefineds > 5 * puts
  const long = 'long '.repeat(5000)
  let acknowledged = 0
  await db.put('counter', { n: 0, text: '' })
  const write = async () => {
    for (let n = 1; n <= puts || !isSeen(); n++) {
      await db.batch([
        { type: 'put', key: 'counter', value: { n, text: n % 3 === 0 ? long : 'x'.repeat(n % 200) } },
        { type: n % 2 === 0 ? 'put' : 'delete', key: ['beside', n % 300], value: n },
      ])
      acknowledged = n
      found.puts = n
    }
  }
  const read = async () => {
    let newest = 0
    while (found.puts < puts || !isSeen()) {
      for (let i = 0; i < 200; i++) {
        const least = acknowledged
        const entry = db.peek<{ n: number; text: string }>('counter')
        found.peeks++
        if (entry === undefined) {
          found.undefineds++
          continue
        }
        if (entry === null) found.wrong.push('it is absent')
        else {
          const { n, text } = entry.value
          if (n < least || n < newest) found.wrong.push(`${n} was seen after ${newest}, ${least} was acknowledged`)
          if (n > 0 && text !== (n % 3 === 0 ? long : 'x'.repeat(n % 200))) found.wrong.push(`the text of ${n} is torn`)
          newest = n
        }
      }
      await new Promise(resolve => setTimeout(resolve))
    }
  }
  await Promise.all([write(), read()])
  return found
}

/** Writes more than the smallest cache holds. Returns what `peek` finds of it. */
export async function peekAtMuch(count: number) {
  const db = database()
  for (let from = 0; from < count; from += 500) {
    const ops = Array.from({ length: 500 }, (_, i) => ({
      type: 'put' as const,
      key: ['much', from + i],
      value: crypto.getRandomValues(new Uint8Array(900)).fill((from + i) & 0xff, 0, 10),
    }))
    await db.batch(ops)
  }
  const found = { right: 0, undefineds: 0, wrong: 0 }
  for (let i = 0; i < count; i++) {
    const entry = db.peek<Uint8Array>(['much', i])
    if (entry === undefined) found.undefineds++
    else if (entry?.value[0] === (i & 0xff) && entry.value.length === 900) found.right++
    else found.wrong++
  }
  return found
}

export const locksHeld = async () =>
  ((await navigator.locks.query()).held ?? []).flatMap(({ name = '' }) => (name.startsWith('harmonydb/') ? [name] : []))

/** Loaded only by pages that run it: it is longer than all else here. */
export const suite = async (...given: Parameters<typeof import('./api/suites.ts').suite>) =>
  (await import('./api/suites.ts')).suite(...given)
