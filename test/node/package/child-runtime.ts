/**
 * The program of `runtimes.test.ts`, which other runtimes run: `child-runtime.mjs STEP ARGUMENT…`.
 * It prints the result of the step as JSON.
 */
import { createReadStream, createWriteStream, rmSync } from 'node:fs'
import { join } from 'node:path'
import process from 'node:process'
import { Writable } from 'node:stream'
import * as harmonydb from '../../../platform/node/entry.ts'
import { app, encryptionKey, room } from '../../released/app.ts'
import { appDifferences, changeDocuments, fillApp, pastDifferences } from '../../released/app-content.ts'
import { differences, fill, goOn } from '../../released/content.ts'

const { openDatabase } = harmonydb
const at = (dir: string) => ({ name: 'db', storage: { dir } })
const forEver = (): Promise<never> => new Promise(() => setInterval(() => {}, 1_000))

const steps: Readonly<Record<string, (...args: string[]) => Promise<unknown>>> = {
  /** Has the directory open until it is killed. */
  async hold(dir) {
    await fill(await openDatabase(at(dir)))
    console.log('"written"')
    return forEver()
  },

  async reopen(dir) {
    // Bun 1.3 crashes when a thread is terminated.
    const db = await openDatabase({ ...at(dir), readers: process.versions.bun?.startsWith('1.3.') ? 0 : 1 })
    const found = [...(await differences(db)), ...(await goOn(db))]
    const second = await openDatabase(at(dir)).catch(error => error.code)
    await db.close()
    await (await openDatabase(at(dir))).close()
    return { found, second }
  },

  async documents(dir) {
    const options = { ...at(join(dir, 'data')), history: {}, encryptionKey: await encryptionKey(), ...app }
    const first = await openDatabase(options)
    await fillApp(first)
    await first.mutate.book({ seat: 1 }).committed
    await first.close()
    const db = await openDatabase(options)
    await db.export().pipeTo(Writable.toWeb(createWriteStream(join(dir, 'backup'))))
    const copy = await openDatabase({ ...at(join(dir, 'copy')), ...app })
    await copy.import(createReadStream(join(dir, 'backup')), { replace: true })
    const found = [...(await pastDifferences(db)), ...(await appDifferences(copy)), ...(await changeDocuments(db))]
    await Promise.all([db.close(), copy.close()])
    return found
  },

  async mistakes(dir) {
    const db = await openDatabase(at(dir))
    await Promise.all([db.transaction(tx => tx.get('runs')), db.put('runs', 0)])
    const slip = await db
      .transaction(async tx => {
        tx.put('copy', await tx.get('runs'))
        await db.add('runs', 1)
      })
      .catch(error => error.code)
    const runs = await db.get('runs')
    rmSync(dir, { recursive: true })
    return [slip, runs, await db.put('runs', 0).catch(error => error.code)]
  },

  async member(dir, signaling) {
    const db = await openDatabase({ ...at(dir), cluster: { ...room, signaling, bootstrap: false } })
    await db.put(['notes', 'member'], ['written'])
    const members = db.cluster.members().length
    await db.close()
    return members
  },

  async guest(guest) {
    const db = await openDatabase({ name: 'guest', storage: 'memory', cluster: { guest }, ...app })
    await db.mutate.note({ list: 'member', text: 'called' }).committed
    const notes = await db.get(['notes', 'member'])
    await db.close()
    return notes
  },
}

const [step = '', ...args] = process.argv.slice(2)
console.log(JSON.stringify(await steps[step]!(...args).catch(error => error.code ?? error.stack)))
process.exit(0)
