/** Members with a login, with replicas on disk, over real sockets. */
import { once } from 'node:events'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { type AddressInfo, connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import {
  deleteDatabase,
  listDatabases,
  openDatabase,
  startSignalingServer,
  testRules,
} from '../../../platform/node/entry.ts'
import type { Access, Database, DatabaseEvent, OpenOptions, Transaction } from '../../../src/api/types.ts'
import { collection } from '../../../src/app/collections/define.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { withAnyArgs } from '../../support/open-rules.ts'
import { patiently } from '../../support/patiently.ts'
import { secret } from '../../support/room-secret.ts'
import { sleep } from '../../support/waiting.ts'
import { runHere } from '../cli-kit.ts'
import { startHost, type TestHost } from '../guests/guest-kit.ts'

const mutators = {
  add: async (tx: Transaction, by: number) => tx.put('sum', ((await tx.get<number>('sum')) ?? 0) + by),
  sign: (tx: Transaction) => tx.put('signed', tx.who.id),
  leave: (tx: Transaction) => tx.delete(['role', tx.who.id]),
}
type App = Database<object & Record<never, never>, { add: number; sign: undefined; leave: undefined }>

const access: Extract<Rules['access'], (...given: never) => unknown> = async (who, read) =>
  (await read.get<Access>(['role', who.id])) ?? false
const rules: Rules = {
  version: 1,
  strict: true,
  members: { write: 'allow' },
  authenticate: async token => ({ sub: token.split(' ')[0]!, expiresMs: Date.now() + 3_600_000 }),
  access,
  read: () => [['public']],
  write: { roles: { prefix: ['role'], allow: () => 'ask the owner' } },
  calls: withAnyArgs(mutators),
}

let host: TestHost
let root: string
let events: DatabaseEvent[]
const opened: { close(): Promise<void> }[] = []
const local = { consistency: 'local' } as const
const eventually = (check: () => unknown) => vi.waitFor(check, patiently)
const role = (user: string, access: Access) => host.db.put(['role', `token:${user}`], access)
const accesses = () => events.flatMap(event => (event.type === 'access' ? [event.access] : []))

async function start(more: Partial<Rules> = {}): Promise<void> {
  host = await startHost({ ...rules, ...more })
  await role('ada', 'member')
}

async function enter(token: string | (() => string), more: Partial<OpenOptions> = {}, cluster = {}): Promise<App> {
  const db = await openDatabase({
    name: 'board',
    storage: { dir: join(root, 'board') },
    cacheBytes: 1024 * 1024,
    cluster: { guest: host.address, token: typeof token === 'string' ? () => token : token, ...cluster },
    mutators,
    onEvent: (event: DatabaseEvent) => events.push(event),
    ...more,
  } as OpenOptions)
  opened.push(db)
  return db as unknown as App
}

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'harmonydb-members-'))
  events = []
})
afterEach(async () => {
  await Promise.all(opened.splice(0).map(db => db.close()))
  await host?.close()
  rmSync(root, { recursive: true, force: true })
})

describe('USER1 a member', () => {
  beforeEach(() => start())

  it('has the rows and versions of the host, also the longest key and several pages', async () => {
    const rows = Array.from({ length: 600 }, (_, i) => ({
      type: 'put' as const,
      key: ['k', i],
      value: 'x'.repeat(999),
    }))
    await host.db.batch([...rows, { type: 'put', key: 'z'.repeat(2046), value: null }])
    const db = await enter('ada')
    host.stop()
    expect(await db.scan({}, local).toArray()).toEqual(await host.db.scan().toArray())
    expect(db.cluster.status().access).toBe('member')
    expect(db.peek(['k', 7])).toEqual(await host.db.getEntry(['k', 7]))
  })

  it('exports its replica', async () => {
    await host.db.put('note', 1)
    const db = await enter('ada')
    const other = await openDatabase({ name: 'other', storage: 'memory' })
    opened.push(other)
    await other.import(db.export())
    expect(await other.get('note')).toBe(1)
  })

  it('REPL4 sees its own writes at once, and those of others in a linearizable read', async () => {
    const db = await enter('ada')
    for (let i = 0; i < 20; i++) {
      await db.put('own', i)
      expect(await db.get('own', local)).toBe(i)
      await host.db.put('other', i)
      // A refused write takes a version, too, and leaves no commit to wait for.
      await host.db.put('other', -1, { ifVersion: null }).catch(() => {})
      expect(await db.get('other')).toBe(i)
    }
  })

  it('opens without its host, shows its drafts, and sends them once', async () => {
    await host.db.put('sum', 1)
    await (await enter('ada')).close()
    host.stop()
    const first = await enter('ada')
    await first.mutate.add(10).kept
    await expect(first.get('sum', { timeoutMs: 20 })).rejects.toMatchObject({ code: 'TIMEOUT' })
    await first.close()
    let isOffline = true
    const db = await enter(
      () => {
        if (isOffline) throw new Error('no network')
        return 'ada'
      },
      {},
      { user: 'token:ada' },
    )
    const shown: unknown[] = []
    db.live(['sum'], state => state.get('sum')).subscribe(sum => void (sum !== undefined && shown.push(sum)))
    await eventually(() => expect(shown).toEqual([11]))
    isOffline = false
    await host.restart()
    await db.drafts.current![0]!.committed
    expect([shown, await host.db.get('sum'), await db.get('sum', local)]).toEqual([[11], 11, 11])
  })

  it('goes on from its version, so that a watch misses nothing', async () => {
    const first = await enter('ada')
    const { version: since } = await first.put(['k', 0], 0)
    await first.close()
    const versions = [await host.db.put(['k', 1], 1), await host.db.delete(['k', 0])].map(({ version }) => version)
    const db = await enter('ada')
    const watch = db.watch({ prefix: 'k' }, { since })
    const commits = [(await watch.next()).value, (await watch.next()).value]
    expect(commits.map(({ version, resync }) => [version, resync === true])).toEqual(versions.map(one => [one, false]))
  })

  it('gets a new replica from other data at the same address, and its old versions mean nothing', async () => {
    await host.db.put('old', 1)
    await (await enter('ada')).close()
    await host.close()
    await start()
    await host.db.put('new', 2)
    const db = await enter('ada')
    expect(await db.getMany(['old', 'new'])).toEqual([undefined, 2])
    expect(await db.scan({}, local).toArray()).toEqual(await host.db.scan().toArray())
  })

  it('is encrypted, listed and deleted like any database', async () => {
    await host.db.put('note', 'a plain secret')
    const encryptionKey = await crypto.subtle.importKey('raw', new Uint8Array(32), 'HKDF', false, ['deriveBits'])
    const db = await enter('ada', { encryptionKey, mutators: undefined })
    const files = readdirSync(root, { recursive: true, withFileTypes: true }).filter(one => one.isFile())
    const stored = files.map(one => readFileSync(join(one.parentPath, one.name), 'latin1')).join()
    expect([stored.length > 0, /plain secret|token:ada/.test(stored)]).toEqual([true, false])
    expect(await listDatabases({ storage: { dir: root } })).toMatchObject([{ name: 'board' }])
    await deleteDatabase({ name: 'board', storage: { dir: join(root, 'board') } })
    await expect(db.get('note', local)).rejects.toMatchObject({ code: 'CLOSED' })
    expect(readdirSync(root)).toEqual([])
  })

  it('does not overwrite what the device has under this name, unless it is told to', async () => {
    const storage = { dir: join(root, 'board') }
    const own = await openDatabase({ name: 'board', storage })
    await own.put('mine', 1)
    await own.close()
    await expect(enter('ada')).rejects.toMatchObject({ code: 'ROOM_CONFLICT' })
    const again = await openDatabase({ name: 'board', storage })
    expect(await again.scan().toArray()).toMatchObject([{ key: ['mine'] }])
    await again.close()
    const db = await enter('ada', {}, { onConflict: 'discard-local' })
    expect(await db.scan().toArray()).toEqual(await host.db.scan().toArray())
  })
})

describe('REPL5 the store of a replica', () => {
  let signaling: Awaited<ReturnType<typeof startSignalingServer>>
  beforeEach(async () => {
    await start()
    signaling = await startSignalingServer({ host: '127.0.0.1', port: 0 })
    return () => signaling.close()
  })
  const plain = () => openDatabase({ name: 'board', storage: { dir: join(root, 'board') } })

  it('joins no room, and founds none', async () => {
    await (await enter('ada')).close()
    await using db = await plain()
    const refusal = { code: 'ROOM_CONFLICT', message: expect.stringContaining('copy') }
    const room = { room: 'other', secret, signaling: signaling.url, bootstrap: true }
    await expect(db.cluster.join(room)).rejects.toMatchObject(refusal)
    await expect(db.cluster.share({ via: signaling.url })).rejects.toMatchObject(refusal)
    expect(db.cluster.status().health).toBe('solo')
  })

  it('warns that a backup lacks the replica', async () => {
    await (await enter('ada')).close()
    const { err } = await runHere(['backup', join(root, 'board.jsonl'), '--dir', join(root, 'board')])
    expect(err).toContain('has the copy of a hosted room')
  })

  it('is not one that returns to the room of a link', async () => {
    const shared = await plain()
    await shared.cluster.share({ via: signaling.url })
    await shared.close()
    await expect(enter('ada')).rejects.toMatchObject({ code: 'ROOM_CONFLICT' })
  })
})

describe('REPL3 another user of the device', () => {
  beforeEach(() => start())

  it('gets neither the replica nor the drafts', async () => {
    await host.db.put('note', 'for members')
    await role('bob', 'guest')
    const ada = await enter('ada')
    host.stop()
    await ada.mutate.sign(undefined).kept
    await ada.close()

    let isOpen = false
    const waiting = enter('bob').finally(() => {
      isOpen = true
    })
    await sleep(200)
    expect(isOpen).toBe(false)
    await host.restart()
    const bob = await waiting
    await expect(bob.get('note', local)).rejects.toMatchObject({ code: 'FORBIDDEN' })
    expect([bob.drafts.current, await host.db.get('signed')]).toEqual([[], undefined])
    await bob.close()
    await expect(enter('eve')).rejects.toMatchObject({ code: 'FORBIDDEN' })

    await enter('ada with a new token')
    await eventually(async () => expect(await host.db.get('signed')).toBe('token:ada'))
  })

  it('does not have the drafts of the former one refused', async () => {
    let user = 'ada'
    const db = await enter(() => user)
    host.stop()
    await eventually(() => expect(db.cluster.status().health).toBe('no-quorum'))
    const draft = db.mutate.sign(undefined)
    user = 'eve'
    await host.restart()
    await eventually(() => expect(events).toContainEqual({ type: 'error', error: expect.anything() }))
    await expect(db.get('role', local)).rejects.toMatchObject({ code: 'FORBIDDEN' })
    user = 'ada'
    await draft.committed
    expect(await host.db.get('signed')).toBe('token:ada')
  })
})

describe('CLI3 the option user', () => {
  beforeEach(() => start())

  it.each([7, '', 'ada', 'app:', `app:${undefined}`, `app:${null}`, 'visitor:1'])('is refused as %j', async user => {
    const refusal = { code: 'VALIDATION', message: expect.stringContaining('user must') }
    await expect(enter('ada', {}, { user })).rejects.toMatchObject(refusal)
  })

  it('is advised once to a member whose token is a promise, if its copy is stored', async () => {
    const warn = vi.spyOn(console, 'warn').mockImplementation(() => {})
    onTestFinished(() => warn.mockRestore())
    await role('bob', 'guest')
    const token = async () => 'ada'
    for (const cluster of [{}, { token: 'ada' }, { token, user: 'token:ada' }, { token: async () => 'bob' }])
      await (await enter('ada', {}, cluster)).close()
    await (await enter('ada', { storage: 'memory' }, { token })).close()
    expect(warn).not.toHaveBeenCalled()
    const db = await enter('ada', {}, { token, user: null })
    host.stop()
    await eventually(() => expect(db.cluster.status().health).toBe('no-quorum'))
    await host.restart()
    await eventually(() => expect(db.cluster.status().health).toBe('ok'))
    expect(warn.mock.calls).toEqual([[expect.stringContaining('cluster.user, here "token:ada"')]])
  })

  it('opens an encrypted copy while the login fails', async () => {
    await host.db.put('note', 'private')
    const encryptionKey = await crypto.subtle.importKey('raw', new Uint8Array(32), 'HKDF', false, ['deriveBits'])
    await (await enter('ada', { encryptionKey })).close()
    const token = () => Promise.reject(new Error('no session'))
    await expect(enter('', { encryptionKey }, { token })).rejects.toThrow(/no session; this device has a copy/)
    expect(await (await enter('', { encryptionKey }, { token, user: 'token:ada' })).get('note', local)).toBe('private')
  })
})

describe('USER2 the door', () => {
  it('opens to members what no rule covers, and keeps the rules', async () => {
    await start()
    await role('bob', 'guest')
    const [ada, bob] = [
      await enter('ada'),
      await enter('bob', { mutators: undefined, storage: { dir: join(root, 'b') } }),
    ]
    await ada.put('free', 1)
    await expect(bob.put('free', 2)).rejects.toMatchObject({ code: 'FORBIDDEN' })
    await expect(ada.put(['role', 'token:bob'], 'member')).rejects.toThrow('ask the owner')
    expect(existsSync(join(root, 'b'))).toBe(false)
    expect(host.db.cluster.guests().map(({ id }) => id)).toEqual(['token:ada', 'token:bob'])

    const write = { type: 'put', key: 'free', value: 1 } as const
    const state = [[['role', 'ada'], 'member'] as const, [['role', 'bob'], 'guest'] as const]
    const tried = await Promise.all(['ada', 'bob', 'eve'].map(who => testRules(rules, { who, state, write })))
    expect(tried).toMatchObject([{ allowed: true }, { allowed: false }, { allowed: false, rule: 'access' }])
  })

  it('has limits of their own for members', async () => {
    await start({ members: { write: 'allow', limits: { writesBurst: 30, writesPerSecond: 0.01 } } })
    const db = await enter('ada')
    await db.put('large', new Uint8Array(400_000))
    await expect(db.put('large', new Uint8Array(600_000))).rejects.toThrow('limit valueBytes')
    await expect(db.put('large', new Uint8Array(1_100_000))).rejects.toThrow('limit messageBytes')
    for (let i = 2; i < 30; i++) await db.put('small', i)
    await expect(db.put('small', 0)).rejects.toThrow('limit writesPerSecond')
  })

  it('tells a member which limits a photo needs, and takes it with those', async () => {
    await start({ members: { write: 'allow', limits: { valueBytes: 4e6, messageBytes: 5e6 } } })
    const db = await enter('ada')
    const put = (bytes: number) => db.put('photo', new Blob([new Uint8Array(bytes)]))
    await expect(put(6e6)).rejects.toThrow(/of a member .*messageBytes and valueBytes in members\.limits/)
    await expect(put(4.5e6)).rejects.toThrow(/limit valueBytes.*members\.limits/)
    await put(3e6)
    expect(await db.get('photo')).toMatchObject({ size: 3e6 })
  })

  it('USER4 lets all rules read collections, and members use references', async () => {
    const collections = {
      people: collection({ schema: z.object({ id: z.string(), role: z.string() }), key: 'id' }),
      notes: collection({
        schema: z.object({ id: z.string(), by: z.string() }),
        key: 'id',
        references: { by: 'people' },
      }),
    }
    await start({
      collections,
      access: async (who, read) =>
        (await read.collections.people!.get(who.id))?.role === 'owner' ? 'member' : 'guest',
      read: async (_, read) => ((await read.collections.people!.count()) > 0 ? [['public']] : []),
      write: {
        notes: {
          collection: 'notes',
          allow: async (_, { type }, read) => type === 'delete' || (await read.collections.notes!.find()).length === 0,
        },
      },
    })
    const { people } = (host.db as unknown as Database<typeof collections>).collections
    const db = (await enter('ada', { collections })) as unknown as Database<typeof collections>
    await expect(db.get('public')).rejects.toMatchObject({ code: 'FORBIDDEN' })
    await people.put({ id: 'token:ada', role: 'reader' })
    expect(await db.get('public')).toBeUndefined()
    await people.update('token:ada', { role: 'owner' })
    await eventually(() => expect(accesses()).toEqual(['member']))
    await eventually(() => db.collections.notes.put({ id: 'a', by: 'token:ada' }))
    await expect(db.collections.notes.insert({ id: 'b', by: 'token:ada' })).rejects.toThrow('rule "notes"')
    await expect(db.collections.people.delete('token:ada')).rejects.toMatchObject({ code: 'REFERENCED' })
  })
})

describe('USER3 a user who is removed', () => {
  it('gets each commit before that one, and none after it, also after a restart', async () => {
    await start({
      async access(who, read) {
        await sleep(20)
        return access(who, read)
      },
    })
    const db = await enter('ada')
    const ada = ['role', 'token:ada']
    await Promise.all([host.db.put('before', 1), host.db.delete(ada), host.db.put('after', 1)])
    await eventually(() => expect(accesses()).toEqual([false]))
    const assertRemoved = async (removed: App): Promise<void> => {
      expect(await removed.getMany(['before', ada, 'after'], local)).toEqual([1, 'member', undefined])
      expect(removed.cluster.status()).toMatchObject({ access: false, health: 'left' })
      await expect(removed.get('before')).rejects.toMatchObject({ code: 'FORBIDDEN' })
      await expect(removed.put('x', 1)).rejects.toMatchObject({ code: 'FORBIDDEN' })
      await expect(removed.mutate.add(1).committed).rejects.toThrow('no access')
      await removed.close()
    }
    await assertRemoved(db)
    const again = await enter('ada again')
    await eventually(() => expect(accesses()).toEqual([false, false]))
    await assertRemoved(again)
  })

  it('gets the last commit also on a line that delivers in bursts', async () => {
    await start()
    const address = new URL(host.address)
    const port = Number(address.port)
    const line = createServer(member => {
      pipeline(member, connect(port, '127.0.0.1'), member, () => clearInterval(bursts))
      const bursts = setInterval(() => {
        member.uncork()
        member.cork()
      }, 100)
    }).listen(0, '127.0.0.1')
    await once(line, 'listening')
    address.port = `${(line.address() as AddressInfo).port}`
    const db = await enter('ada', {}, { guest: address.href }).finally(() => line.close())
    await Promise.all([host.db.put('before', 1), role('ada', false)])
    await eventually(() => expect(accesses()).toEqual([false]))
    expect(await db.get('before', local)).toBe(1)
  })

  it('gets a state, and no commit of the time between, if it is invited again', async () => {
    await start()
    const db = await enter('ada')
    const watch = db.watch({ prefix: 'k' })
    const next = watch.next()
    host.stop()
    await role('ada', false)
    await host.db.put('k', 'secret')
    await host.db.put('k', 'open')
    await role('ada', 'member')
    await host.restart()
    expect((await next).value).toMatchObject({ resync: true, events: [] })
    expect(await db.get('k', local)).toBe('open')
  })

  it('hears that its own call to leave was committed', async () => {
    await start()
    const db = await enter('ada')
    const [left, later] = [db.mutate.leave(undefined), db.mutate.add(1)]
    await left.committed
    await expect(later.committed).rejects.toThrow('no access')
    expect(await host.db.get('sum')).toBeUndefined()
  })

  it('cannot write on a right that is taken away while the rules run', async () => {
    const allow = async (): Promise<boolean> => {
      await role('ada', false)
      return true
    }
    await start({ write: { slow: { prefix: ['k'], allow } } })
    await expect((await enter('ada')).put('k', 1)).rejects.toMatchObject({ code: 'FORBIDDEN' })
    expect(await host.db.get('k')).toBeUndefined()
  })

  it('is not one whose rule has failed', async () => {
    let isBroken = false
    await start({ access: () => (isBroken ? (undefined as never) : 'member') })
    const db = await enter('ada')
    isBroken = true
    const draft = db.mutate.add(1)
    await eventually(() => expect(`${host.reports[0]}`).toContain('the rule "access" has failed'))
    isBroken = false
    await draft.committed
    expect(accesses()).toEqual([])
  })

  it('keeps its live results when it changes between guest and member', async () => {
    await start()
    await role('ada', 'guest')
    const db = await enter('ada')
    const [open, closed] = ['public', 'private'].map(key => db.live([key], state => state.get(key)))
    for (const live of [open!, closed!]) live.subscribe(() => {})
    for (const [i, access] of (['member', 'guest', 'member'] as const).entries()) {
      await role('ada', access)
      await host.db.batch(['public', 'private'].map(key => ({ type: 'put', key, value: i })))
      await eventually(() => {
        expect([accesses().at(-1), open!.current]).toEqual([access, i])
        if (access === 'member') expect(closed!.current).toBe(i)
        else expect(closed!.error).toMatchObject({ code: 'FORBIDDEN' })
      })
    }
  })
})
