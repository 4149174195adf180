/** Runs the conformance suites on a browser's storage and clock, in a worker or on a page. */
import { browserClock, browserRandom } from '../../../platform/browser/worker/host.ts'
import { browserSite } from '../../../platform/browser/worker/storage/browser-site.ts'
import { openDirectory } from '../../../platform/browser/worker/storage/indexeddb/directory.ts'
import type { Directory, Result } from '../../../src/platform.ts'
import { type ClockHarness, clockRules } from '../../conformance/clock-suite.ts'
import { directoryRules } from '../../conformance/directory-suite.ts'
import { logFileRules } from '../../conformance/log-file-suite.ts'
import { pageFileRules } from '../../conformance/page-file-suite.ts'
import { answer, pollUntil, type RuleOutcome, runRules } from '../../conformance/rule.ts'
import { type StorageHarness, success } from '../../conformance/storage-harness.ts'

const waiting = { until: pollUntil, dispose: async () => {} }

export type StorageKind = 'indexeddb' | 'opfs'

export async function openStorage(name: string, kind: StorageKind = 'indexeddb'): Promise<Result<Directory>> {
  if (kind === 'indexeddb') return answer(waiting, 'open directory', done => openDirectory(name, done))
  const folder = await (await browserSite.opfs())!.create(name.split('/'))
  return { ok: true, value: folder.open() }
}

const closing = (directory: Directory): Promise<void> => new Promise(done => directory.close(() => done()))

/** Aborts the next transaction that writes, as the browser does if its storage fails. */
function abortNextWrite(): void {
  const prototype = IDBDatabase.prototype
  const { transaction } = prototype
  prototype.transaction = function (this: IDBDatabase, ...args: Parameters<IDBDatabase['transaction']>) {
    const made = transaction.apply(this, args)
    if (made.mode === 'readwrite') {
      prototype.transaction = transaction
      // After the transaction's requests have been made.
      setTimeout(() => {
        try {
          made.abort()
        } catch {
          // The transaction has already ended, and the rule will report that nothing failed.
        }
      })
      // Keeps the transaction open until the abort.
      const keep = (): void => {
        try {
          made.objectStore(made.objectStoreNames[0]!).count().onsuccess = keep
        } catch {
          // Aborted.
        }
      }
      keep()
    }
    return made
  }
}

/** Makes the next flush of a file fail. */
function failNextFlush(): void {
  // Exists in workers, but not in the types that this file is compiled with.
  const { prototype } = (globalThis as unknown as { FileSystemSyncAccessHandle: { prototype: { flush(): void } } })
    .FileSystemSyncAccessHandle
  const { flush } = prototype
  prototype.flush = () => {
    prototype.flush = flush
    throw new DOMException('the disk is gone', 'InvalidStateError')
  }
}

let names = 0

/** @param full The origin has almost no space until the test calls `lift`. */
async function storage(kind: StorageKind, full?: { lift(): Promise<void> }): Promise<StorageHarness> {
  const name = `conformance/${names++}`
  let current: Directory | undefined
  const open = async () => {
    current = await success(openStorage(name, kind))
    return current
  }
  return {
    open,
    async reopen(directory) {
      await closing(directory)
      await full?.lift()
      return open()
    },
    failNextSync: kind === 'opfs' ? failNextFlush : abortNextWrite,
    // Chromium notices a reduced quota only after half a minute, so it is small from the start.
    ...(full === undefined ? {} : { fillUp: () => {} }),
    until: pollUntil,
    async dispose() {
      if (current !== undefined) await closing(current)
      if (kind === 'indexeddb') indexedDB.deleteDatabase(name)
      else {
        // Missing if the harness skipped the rule.
        const root = await navigator.storage.getDirectory()
        await root.removeEntry('conformance', { recursive: true }).catch(() => {})
      }
    },
  }
}

async function clocks(): Promise<ClockHarness> {
  return {
    clock: browserClock,
    random: browserRandom,
    asHostWork(run) {
      const { port1, port2 } = new MessageChannel()
      port1.onmessage = () => {
        port1.close()
        run()
      }
      port2.postMessage(undefined)
    },
    ...waiting,
  }
}

const storageRules = [...logFileRules, ...pageFileRules, ...directoryRules]

export async function runAll(kind: StorageKind): Promise<RuleOutcome[]> {
  return [...(await runRules(storageRules, () => storage(kind))), ...(await runRules(clockRules, clocks))]
}

/** The rules about a full disk, on an origin with almost no space until `lift`. */
export function runFull(id: string, lift: () => Promise<void>): Promise<RuleOutcome[]> {
  const rules = storageRules.filter(rule => rule.id === id && rule.needs?.includes('fillUp'))
  return runRules(rules, () => storage('indexeddb', { lift }))
}
