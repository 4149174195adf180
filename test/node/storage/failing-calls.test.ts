/** Fails the n-th call of the file system, for each n. No failure may pass for missing data. */
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { deleteDatabase, listDatabases, openDatabase } from '../../../platform/node/entry.ts'
import { createHost } from '../../../platform/node/hosting/entry.ts'
import { strict } from '../../support/open-rules.ts'
import { secret } from '../../support/room-secret.ts'
import { startHosted } from '../hosts/hosted-kit.ts'

type Fails = 'once' | 'onward'
let fault: { left: number; readonly fails: Fails; call?: string } | undefined

const root = fs.mkdtempSync(join(tmpdir(), 'harmonydb-failing-'))
const newDir = (): string => fs.mkdtempSync(join(root, 'db-'))
/** Of files below `root`. Calls for other files never fail. */
const descriptors = new Set<unknown>()
const restores: (() => void)[] = []

function patch(module: object, names: string, fail: (error: Error, args: unknown[]) => unknown): void {
  for (const name of names.split(' ')) {
    const real = Reflect.get(module, name) as (...args: unknown[]) => unknown
    restores.push(() => Reflect.set(module, name, real))
    Reflect.set(module, name, (...args: unknown[]) => {
      const isOurs = descriptors.has(args[0]) || String(args[0]).startsWith(root)
      if (isOurs && fault !== undefined && (fault.fails === 'once' ? fault.left-- === 0 : fault.left-- <= 0)) {
        fault.call ??= `${name} ${args[0]}`
        return fail(Object.assign(new Error(`EIO: i/o error, ${name}`), { code: 'EIO', syscall: name }), args)
      }
      const result = real(...args)
      if (name === 'openSync') descriptors[isOurs ? 'add' : 'delete'](result)
      return result
    })
  }
}

beforeAll(() => {
  const calls = 'open read write stat fstat readdir readFile mkdir rename unlink rm rmdir ftruncate fsync fdatasync'
  patch(fs, calls.replace(/\w+/g, '$&Sync'), error => {
    throw error
  })
  patch(fs, 'existsSync', () => false)
  patch(fs, 'write fdatasync', (error, args) => setImmediate(args.at(-1) as (error: Error) => void, error))
  patch(fs.promises, 'open readFile writeFile readdir stat mkdir rename rm', error => Promise.reject(error))
  syncBuiltinESMExports()
})

afterAll(() => {
  for (const restore of restores) restore()
  syncBuiltinESMExports()
  fs.rmSync(root, { recursive: true })
})

/** Ends the fault before the close, whose calls are no part of an opening. */
async function readFrom<T extends { close(): Promise<void> }>(opened: T, read: (opened: T) => Promise<unknown>) {
  try {
    return await read(opened)
  } finally {
    fault = undefined
    await opened.close().catch(() => {})
  }
}

describe.each(['once', 'onward'] as const)('each call fails %s', { timeout: 300_000 }, fails => {
  /** `act` gives `expected`, or reports the failure. Without a `check`, it then works again. */
  async function sweep(act: () => Promise<unknown>, expected: unknown, check?: (isDone: boolean) => Promise<void>) {
    for (let n = 0; ; n++) {
      const armed: typeof fault = { left: n, fails }
      fault = armed
      const [outcome] = await Promise.allSettled([act()])
      fault = undefined
      const where = `call ${n}, ${armed.call}`
      if (outcome.status === 'fulfilled') expect(outcome.value, where).toEqual(expected)
      else expect(outcome.reason.code, `${where}: ${outcome.reason}`).toMatch(/^(STORAGE_LOST|COMMIT_UNKNOWN)$/)
      if (check === undefined) expect(await act(), `after ${where}`).toEqual(expected)
      else await check(outcome.status === 'fulfilled')
      if (armed.call === undefined) return expect([outcome.status, n > 3]).toEqual(['fulfilled', true])
    }
  }

  async function stored() {
    const options = { name: 'notes', storage: { dir: newDir() } }
    const write = async () => readFrom(await openDatabase(options), db => db.put('note', 'kept'))
    await write()
    return { options, write, read: async () => readFrom(await openDatabase(options), db => db.get('note')) }
  }

  it('while a database opens', async () => {
    await sweep((await stored()).read, 'kept')
  })

  it('while databases are listed', async () => {
    const { storage } = (await stored()).options
    await sweep(async () => (await listDatabases({ storage })).length, 1)
  })

  it('while a database is deleted', async () => {
    const { options, read, write } = await stored()
    const check = async (isDone: boolean): Promise<void> => {
      if (isDone) expect(await listDatabases({ storage: options.storage })).toEqual([])
      expect(isDone ? [undefined] : [undefined, 'kept']).toContain(await read())
      await write()
    }
    await sweep(() => deleteDatabase(options), undefined, check)
  })

  it('while a member opens, who stays the same visitor', async () => {
    const visitors = new Set<string>()
    await using hosted = await startHosted({
      ...strict,
      version: 1,
      setUp: tx => tx.put('note', 'kept'),
      access(who) {
        visitors.add(who.id)
        return 'member'
      },
    })
    await hosted.host.rooms.create('a')
    const options = { name: 'notes', storage: { dir: newDir() }, cluster: { host: hosted.url, room: 'a' } }
    const read = async () => readFrom(await openDatabase(options), db => db.get('note', { consistency: 'local' }))
    await read()
    await sweep(read, 'kept')
    expect(visitors.size).toBe(1)
  })

  it('while a host starts and wakes a room', async () => {
    const options = { dir: newDir(), key: secret, rules: { ...strict, version: 1 }, onError() {} }
    await readFrom(await createHost(options), async host => {
      await host.rooms.create('a')
      await host.use('a', db => db.put('note', 'kept'))
    })
    await sweep(async () => readFrom(await createHost(options), host => host.use('a', db => db.get('note'))), 'kept')
  })
})
