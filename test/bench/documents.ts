/**
 * The suite `documents`: the documents and indexes of the suite `app` in Node, beside
 * better-sqlite3. Engines take turns, and each turn runs in a new process.
 */
import { type ChildProcess, fork } from 'node:child_process'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { withOtherOffline, withoutOffline } from './app/offline.ts'
import type { DocumentsEnding, DocumentsTask } from './documents-child.ts'
import { type Report, rotated, type SuiteOptions } from './suite-options.ts'
import { shownMs, type Timed, timeLines, timeTable } from './times.ts'

export const documentCaseNames: readonly string[] = [
  'insert-1000',
  'insert-one',
  'update-one',
  'get',
  'page-50',
  'read-all',
  'filter-all',
  'sort-20',
  'page-named',
  'page-planned',
]
export const documentEngineNames: readonly string[] = ['harmonydb', 'harmonydb-offline', 'better-sqlite3']

let running: ChildProcess | undefined
export const endDocuments = (): void => void running?.kill('SIGKILL')

export async function reportDocuments(options: SuiteOptions, sizes: readonly number[]): Promise<Report> {
  const { progress, rounds } = options
  const engines = withOtherOffline(options.engines)
  const lines: object[] = []
  const tables: string[] = []
  const absent = new Set<string>()
  let failures = 0
  for (const records of sizes) {
    const results: Timed[] = []
    for (let round = 1; round <= rounds; round++) {
      for (const engine of rotated(engines, round).filter(name => !absent.has(name))) {
        progress(`round ${round} of ${rounds}, ${records} documents: ${engine}`)
        const ending = await takeTurn({ ...options, records }, engine)
        if ('times' in ending) {
          for (const [name, ms] of Object.entries(ending.times)) {
            results.push({ case: name, engine, ms })
            progress(`  ${engine} ${name}: ${shownMs(ms)}`)
          }
          continue
        }
        if (ending.notInstalled) absent.add(engine)
        if (!ending.notInstalled || options.isChosen || engine.startsWith('harmonydb')) failures++
        progress(ending.notInstalled ? `skipping ${engine}: ${ending.message}` : `${engine} failed: ${ending.message}`)
      }
    }
    const found = timeLines(documentCaseNames, engines, results)
    lines.push(...found.map(line => ({ suite: 'documents', records, ...line })))
    const title = `${records} documents in Node, medians of ${rounds} rounds`
    tables.push(`${title}; at a ratio above 1, HarmonyDB is faster\n\n${timeTable(found)}`)
  }
  return { lines, text: tables.join('\n\n'), failures }
}

function takeTurn(options: SuiteOptions, engine: string): Promise<DocumentsEnding> {
  const { root, cases, records, otherModulePath = '' } = options
  const modulePath = withoutOffline(engine) === 'harmonydb-other' ? otherModulePath : options.modulePath
  const task: DocumentsTask = { engine, root, modulePath, dir: join(options.dir, engine), cases, records }
  const script = join(options.childScript, '..', 'documents-child.mjs')
  return new Promise(resolve => {
    let ending: DocumentsEnding | undefined
    running = fork(script, [JSON.stringify(task)], { stdio: ['ignore', 2, 2, 'ipc'] })
    running.on('message', message => (ending = message as DocumentsEnding))
    running.on('close', (status, signal) => {
      running = undefined
      rmSync(task.dir, { recursive: true, force: true })
      resolve(ending ?? { message: `its process ended with ${signal ?? `status ${status}`}`, notInstalled: false })
    })
  })
}
