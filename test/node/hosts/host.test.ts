/** `createHost` on real files: its options, its directory, and its process. */
import fs from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { z } from 'zod'
import { collection, defineRules, generateSecret } from '../../../platform/node/entry.ts'
import { createHost, type Host, type HostOptions } from '../../../platform/node/hosting/entry.ts'
import { strict } from '../../support/open-rules.ts'
import { refusal } from '../../support/refusal.ts'
import { bundle, type TemporaryFolder, temporaryFolder, Watched } from '../cli-kit.ts'
import { post, startHosted } from './hosted-kit.ts'

const key = generateSecret()
let folder: TemporaryFolder
let hosts: Host[]
let reports: (string | undefined)[]

beforeEach(() => {
  folder = temporaryFolder()
  hosts = []
  reports = []
})
afterEach(async () => {
  for (const host of hosts) await host.close()
  folder.remove()
})

async function start(options: Partial<HostOptions> = {}): Promise<Host> {
  const host = await createHost({ dir: folder.path, key, onError: (_, room) => reports.push(room), ...options })
  hosts.push(host)
  return host
}

const pathOf = ({ id }: { readonly id: string }): string => join(folder.path, 'rooms', id.slice(0, 2), id)

test.each<[object, string]>([
  [{ key: undefined }, 'key is missing'],
  [{ key: [] }, 'key is missing'],
  [{ key: [key, 'my pass phrase'] }, 'not a generated secret'],
  [{ dir: '' }, 'dir must be'],
  [{ limits: { awakeMax: 0 } }, 'limits.awakeMax'],
  [{ limits: { awakemax: 1 } }, 'did you mean "awakeMax"'],
  [{ roomLimits: { bytes: '1 MB' } }, 'roomLimits.bytes'],
  [{ sleepAfterMs: -1 }, 'sleepAfterMs'],
  [{ rules: { ...strict, version: 1, setUp: true } }, 'setUp must be a function'],
  [{ rules: { ...strict, version: 1, collections: { seats: {} } } }, 'collections.seats'],
  [{ onError: 'log' }, 'onError'],
])('refuses wrong options before it touches the disk: %#', async (options, text) => {
  const error = await start(options).catch(error => error)
  expect(error).toMatchObject(refusal('VALIDATION', text))
  expect(error.message).not.toMatch(/hs1_|phrase/)
  expect(fs.readdirSync(folder.path)).toEqual([])
})

test('refuses names and options that a room cannot have', async () => {
  const { rooms } = await start()
  for (const name of ['', '..', '.a', 'a/b', 'a b', 'a\n', 'ä', 'a%2f', 'a'.repeat(129), 1, undefined])
    await expect(rooms.create(name as string), String(name)).rejects.toMatchObject(
      refusal('VALIDATION', 'name of a room'),
    )
  for (const options of [{ limits: { bytes: -1 } }, { labels: { plan: 1 } }, { label: {} }, { who: {} }])
    await expect(rooms.create('a', options as never)).rejects.toMatchObject({ code: 'VALIDATION' })
  await expect(rooms.list({ prefix: 1 as never })).rejects.toMatchObject({ code: 'VALIDATION' })
  expect(await rooms.list()).toEqual([])
})

test('keeps rooms, their limits and labels, and shows no secret', async () => {
  const host = await start({ roomLimits: { links: 5 } })
  const made = await host.rooms.create('Ada@acme:1', { limits: { bytes: 50e6 }, labels: { plan: 'free', old: '' } })
  await host.rooms.create('ada@acme:1')
  await expect(host.rooms.create(made.name)).rejects.toMatchObject({ code: 'EXISTS' })
  await host.rooms.update(made.name, { limits: { timers: 7 }, labels: { plan: 'paid', old: null } })
  await host.close()
  const again = await start({ key: `${generateSecret()}, ${key}\n` })
  const found = []
  for await (const room of again.rooms.list({ prefix: 'A' })) found.push(room)
  expect(found).toEqual([
    {
      name: made.name,
      id: made.id,
      state: 'ready',
      limits: { bytes: 50e6, links: 10_000, timers: 7, writesPerSecond: Infinity },
      labels: { plan: 'paid' },
      createdMs: made.createdMs,
      timersPaused: false,
      isAwake: false,
    },
  ])
  expect(again.stats()).toMatchObject({ rooms: 2, awake: 0, wakes: 0 })
})

test('a second host is locked out, and a failed start leaves no lock', async () => {
  const host = await start()
  await expect(start()).rejects.toMatchObject(refusal('LOCKED', 'another host'))
  await host.rooms.create('hall')
  await host.close()
  await expect(start({ key: generateSecret() })).rejects.toMatchObject(refusal('UNAUTHORIZED', 'wrong host key'))
  await start()
})

test('leaves a foreign folder alone that has the name of one of its own', async () => {
  const names = ['a.txt', 'b.txt', 'c.txt']
  fs.mkdirSync(folder.in('local'))
  for (const name of names) fs.writeFileSync(folder.in(`local/${name}`), '')
  await expect(start()).rejects.toMatchObject(refusal('CORRUPT', 'not a HarmonyDB directory'))
  expect(fs.readdirSync(folder.in('local'))).toEqual(names)
})

test('the database of a room has the collections of the rules, and stays with its host', async () => {
  const collections = {
    seats: collection({
      schema: z.object({ id: z.string(), row: z.number() }),
      key: 'id',
      indexes: { byRow: ['row'] },
    }),
  }
  const rules = defineRules({ ...strict, version: 1, collections })
  const host = await createHost({ dir: folder.path, key, rules })
  hosts.push(host)
  await host.rooms.create('hall')
  await host.use('hall', async db => {
    await expect(db.close()).rejects.toMatchObject(refusal('VALIDATION', 'hosted room'))
    await expect(db.cluster.join({ room: 'other', secret: key })).rejects.toMatchObject({ code: 'VALIDATION' })
    await db.put('k', 1)
    await db.collections.seats.insert({ id: 'a', row: 7 })
    // @ts-expect-error a row is a number
    await expect(db.collections.seats.insert({ id: 'b', row: '7' })).rejects.toMatchObject({ code: 'VALIDATION' })
  })
  // The marker of a room is no part of its data.
  await host.rooms.create('copy')
  await host.use('hall', from => host.use('copy', to => to.import(from.export(), { replace: true })))
  await host.close()
  expect(await (await start({ rules })).use('copy', db => db.get('k'))).toBe(1)
})

test('memoryBytes bounds the caches of all rooms together', async () => {
  const memoryBytes = 1024 * 1024
  const host = await start({ limits: { memoryBytes } })
  const names = ['a', 'b', 'c']
  const ops = Array.from({ length: 1_000 }, (_, key) => ({ type: 'put' as const, key, value: 'x'.repeat(1_000) }))
  for (const name of names) {
    await host.rooms.create(name)
    await host.use(name, db => db.batch(ops))
  }
  const bytes = await Promise.all(names.map(name => host.use(name, db => db.status().cache.bytes)))
  expect(bytes.reduce((sum, one) => sum + one)).toBeLessThanOrEqual(memoryBytes)
})

test('HOST6: a full room refuses data on each way in, and a guest can delete there', async () => {
  const rules = defineRules({
    ...strict,
    version: 1,
    collections: { notes: collection({ schema: z.object({ id: z.string() }), key: 'id' }) },
    read: () => [['k'], { notes: true }],
    write: { k: { prefix: ['k'], allow: () => true }, notes: { collection: 'notes', allow: () => true } },
    calls: {
      add: { args: null, run: tx => tx.put(['k', 'called'], 1) },
      remove: { args: null, run: tx => tx.delete(['k', 2]) },
    },
    guests: { limits: { writesPerSecond: 100 } },
  })
  await using hosted = await startHosted(rules)
  await hosted.host.rooms.create('hall', { limits: { bytes: 2_000 } })
  for (const n of [1, 2]) await hosted.host.use('hall', db => db.put(['k', n], 'x'.repeat(500)))
  await hosted.host.rooms.update('hall', { limits: { bytes: 0 } })
  // The first guest makes the host write the catalog and the row of the rules.
  const db = await hosted.guest('hall')
  const full = refusal('QUOTA', '(limit bytes)')
  await expect(db.put(['k', 3], 1)).rejects.toMatchObject(full)
  await expect(db.call['add']!()).rejects.toMatchObject(full)
  expect((await post(`${hosted.url}/rooms/hall/calls/add`)).body).toMatchObject(full)
  await db.delete(['k', 1])
  await db.call['remove']!()
  await hosted.host.rooms.update('hall', { limits: { bytes: null } })
  await db.put(['k', 3], 1)
  expect(await db.scan({ prefix: 'k' }).toArray()).toMatchObject([{ key: ['k', 3] }])
  expect(hosted.reports).toEqual([])
})

test.each<[string, (path: string) => void]>([
  ['is gone', path => fs.rmSync(path, { recursive: true })],
  ['was emptied', path => removeIn(path, /./)],
  ['lacks its pages', path => removeIn(path, /\.pages$/)],
  ['lacks its log', path => removeIn(path, /\.log$/)],
  ['has another mark', path => fs.writeFileSync(join(path, 'harmonydb'), 'x')],
])('HOST3: a room whose directory %s is refused, can be put back, and can be deleted', async (_, harm) => {
  const first = await start()
  const room = await first.rooms.create('hall')
  await first.use('hall', db => db.put('k', 1))
  await first.close()
  fs.cpSync(pathOf(room), folder.in('saved'), { recursive: true })
  harm(pathOf(room))
  const host = await start()
  await expect(host.use('hall', db => db.get('k'))).rejects.toMatchObject(refusal('CORRUPT', pathOf(room)))
  expect(reports).toEqual(['hall'])

  fs.rmSync(pathOf(room), { recursive: true, force: true })
  fs.cpSync(folder.in('saved'), pathOf(room), { recursive: true })
  expect(await host.use('hall', db => db.get('k'))).toBe(1)
  await host.close()
  harm(pathOf(room))
  expect(await (await start()).rooms.delete('hall')).toBe(true)
  expect(fs.existsSync(pathOf(room))).toBe(false)
})

function removeIn(path: string, form: RegExp): void {
  for (const name of fs.readdirSync(path)) if (form.test(name)) fs.rmSync(join(path, name))
}

test('an idle host keeps its process running until it is closed', async () => {
  const program = `
    import { createHost } from '${pathToFileURL((await bundle()).host)}'
    const host = await createHost({ dir: ${JSON.stringify(folder.path)}, key: '${key}', sleepAfterMs: 0 })
    await host.rooms.create('hall')
    await new Promise(resolve => setTimeout(resolve, 200).unref())
    await host.close()
    console.log('closed')`
  const child = new Watched('--input-type=module', ['-e', program])
  expect([await child.ended(), child.lines, child.err]).toEqual([0, ['closed'], ''])
})
