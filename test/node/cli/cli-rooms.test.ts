/** The commands of an operator, against a host that runs in an app's own process. */

import { once } from 'node:events'
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import http from 'node:http'
import type { AddressInfo } from 'node:net'
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { connectControl } from '../../../platform/node/control/client.ts'
import { levelHeader } from '../../../platform/node/control/port.ts'
import { defineRules, generateSecret } from '../../../platform/node/entry.ts'
import { createHost, type Host, type HostOptions } from '../../../platform/node/hosting/entry.ts'
import { buildLevel } from '../../../src/base/levels.ts'
import { createDatabase } from '../../../src/index.ts'
import { until } from '../../support/waiting.ts'
import { linesOf, runHere, type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'

const key = generateSecret()
const rules = defineRules({
  version: 1,
  strict: true,
  access: 'guest',
  claims: z.object({ team: z.string().optional() }),
  setUp: (tx, who) => {
    if (who.id === 'login:nobody') throw new Error('nobody has no rooms')
    tx.put('owner', [who.id, who.claims])
  },
})

let folder: TemporaryFolder
let dir: string
let host: Host | undefined

beforeEach(() => {
  folder = temporaryFolder()
  dir = folder.in('rooms')
})
afterEach(async () => {
  await host?.close()
  folder.remove()
})

const start = async (options: Partial<HostOptions> = {}): Promise<Host> =>
  (host = await createHost({ dir, key, rules, onError: () => {}, ...options }))
const harmonydb = (...args: readonly string[]) => runHere([...args, '--dir', dir])
async function out(...args: readonly string[]): Promise<string> {
  const { status, out, err } = await harmonydb(...args)
  expect(status, err).toBe(0)
  return out
}
const json = async (...args: readonly string[]) => linesOf(await out(...args, '--json')).map(line => JSON.parse(line))
const refusal = (status: number, text: string) => ({ status, out: '', err: expect.stringContaining(text) })
const addressOf = () => JSON.parse(readFileSync(`${dir}/.host.json`, 'utf8')) as { url: string; token: string }

test('rooms are created, listed, changed and deleted', async () => {
  const { rooms, use } = await start({ roomLimits: { links: 7 } })
  const user = ['--user', 'login:ada', '--claims', '{"team":"acme"}']
  await out('rooms', 'create', 'acme.hall', ...user, '--bytes', '1.5MB', '--links', 'none', '--label', 'plan=a=b')
  await out('rooms', 'create', 'bolt.yard')
  expect(await use('acme.hall', db => db.get('owner'))).toEqual(['login:ada', { team: 'acme' }])
  const limits = { bytes: 1_500_000, links: Number.POSITIVE_INFINITY }
  expect(await rooms.get('acme.hall')).toMatchObject({ limits, labels: { plan: 'a=b' } })
  expect(await out('rooms', 'list')).toMatch(
    /^acme.hall\tawake\t\S+Z\tplan=a=b\t\d{4,} bytes\nbolt.yard\tawake\t\S+Z\t\d{4,} bytes\n$/,
  )
  expect(await json('rooms', 'list', '--prefix', 'b')).toMatchObject([{ name: 'bolt.yard', state: 'ready' }])
  expect(await json('rooms', 'list', '--limit', '1')).toMatchObject([{ name: 'acme.hall' }])
  expect(await out('rooms', 'get', 'acme.hall')).toContain('bytes 1500000, links none')

  const changes = ['--links', 'default', '--timers', '3', '--remove-label', 'plan', '--label', 'zone=eu']
  const [changed] = await json('rooms', 'update', 'acme.hall', ...changes)
  expect(changed).toMatchObject({ limits: { bytes: 1_500_000, links: 7, timers: 3 } })
  expect(changed.labels).toEqual({ zone: 'eu' })
  expect(await json('rooms', 'delete', 'acme.hall')).toEqual([{ deleted: 'acme.hall' }])
  expect(await json('status')).toMatchObject([{ host: { rooms: 1, creations: 2, deletions: 1 } }])
})

test('each refusal has its status, and creates nothing', async () => {
  const { rooms } = await start()
  await rooms.create('hall')
  for (const args of [
    ['rooms', 'get'],
    ['rooms', 'delete'],
    ['rooms', 'update', '--bytes', '1'],
    ['put', 'a', '1', '--room'],
  ])
    expect(await harmonydb(...args, 'typo')).toEqual(refusal(3, 'typo'))
  expect(await harmonydb('rooms', 'create', 'hall')).toEqual(refusal(7, 'EXISTS'))
  expect(await harmonydb('rooms', 'create', '../up')).toEqual(refusal(2, '../up'))
  expect(await harmonydb('rooms', 'create', 'x', '--user', 'login:nobody')).toEqual(refusal(8, 'nobody has no rooms'))
  expect(await harmonydb('rooms', 'create', 'x', '--bytes', '5 apples')).toEqual(refusal(2, '50MB'))
  expect(await harmonydb('rooms', 'take-over-backup')).toEqual(refusal(2, '--backup'))
  expect(await harmonydb('rooms', 'update', 'hall')).toEqual(refusal(2, 'name a limit or a label'))
  expect(await harmonydb('put', 'a', '1')).toEqual(refusal(2, 'name one of its rooms with --room'))
  expect(await harmonydb('serve', '--port', '0')).toEqual(refusal(2, 'harmonydb host'))
  expect(await harmonydb('history', 'a', '--room', 'hall')).toEqual(refusal(2, 'harmonydb rooms restore'))
  expect(await runHere(['verify', dir])).toEqual(refusal(2, 'the directory of a host'))
  expect(existsSync(`${dir}/harmonydb`)).toBe(false)
  expect((await rooms.list()).map(({ name }) => name)).toEqual(['hall'])
})

test('commands on data wake their room, work in it alone, and let it sleep again', async () => {
  const { rooms, use, stats } = await start({ sleepAfterMs: 0 })
  await Promise.all([rooms.create('a'), rooms.create('b')])
  await until(() => stats().awake === 0, 'sleep')
  await out('put', 'seat', '12', '--room', 'a')
  expect(await out('get', 'seat', '--room', 'a')).toBe('12\n')
  expect((await harmonydb('get', 'seat', '--room', 'b')).status).toBe(3)
  await out('backup', folder.in('a.backup'), '--room', 'a')
  await out('restore', folder.in('a.backup'), '--replace', '--room', 'b')
  writeFileSync(folder.in('more.jsonl'), '{"key":["more"],"value":1}\n')
  await out('import', folder.in('more.jsonl'), '--room', 'b')
  const inItsRoom = `export default { version: 1, strict: true, access: 'guest',
    write: { all: { prefix: [], allow: who => "in " + who.room } } }`
  writeFileSync(folder.in('rules.mjs'), inItsRoom)
  const explain = ['rules', 'explain', folder.in('rules.mjs'), 'delete', 'seat', '--as', 'login:ada']
  expect((await harmonydb(...explain, '--room', 'b')).out).toContain('in b')
  expect(await out('compact', '--room', 'b')).toMatch(/^\d+ bytes, \d+ (fewer|more) than before/)
  expect(await out('status', '--room', 'b')).toContain('room b')
  await until(() => stats().awake === 0, 'sleep')
  expect(linesOf(await out('scan', '--keys-only', '--room', 'b'))).toEqual(['["more"]', '["owner"]', '["seat"]'])
  expect(await use('a', db => db.get('more'))).toBeUndefined()
})

test('a command keeps its room awake, and ends when the room is deleted', async () => {
  const { rooms, stats } = await start({ sleepAfterMs: 0 })
  await rooms.create('a')
  const { url, token } = addressOf()
  const db = createDatabase((await connectControl({ url: `${url}?room=a`, token }))!)
  await rooms.create('b')
  await until(() => stats().awake === 1, 'the sleep of the other room')
  expect(await rooms.get('a')).toMatchObject({ isAwake: true })
  await db.put('seat', 1)
  await rooms.delete('a')
  await expect(db.get('seat')).rejects.toMatchObject({ code: 'CLOSED' })
})

test('timers are listed, retried, deleted, and resumed from both kinds of pause', async () => {
  const { rooms, use } = await start()
  await rooms.create('a')
  await rooms.update('a', { timersPaused: true })
  await out('timers', 'pause', '--room', 'a')
  await use('a', db =>
    db.transaction(tx => {
      for (const id of ['one', 'two']) tx.schedule('release', { seat: 1n }, { id, afterMs: 3_600_000 })
    }),
  )
  const listed = await harmonydb('timers', '--room', 'a')
  expect(listed.out).toMatch(/^one\trelease\twaiting\t\S+Z\t{"seat":{"\$bigint":"1"}}$/m)
  expect(listed.err).toContain('paused')
  await out('timers', 'delete', 'one', '--room', 'a')
  expect(await harmonydb('timers', 'retry', 'one', '--room', 'a')).toEqual(refusal(3, 'no such timer'))
  await out('timers', 'retry', 'two', '--room', 'a')
  const [left, ...others] = await json('timers', 'list', '--room', 'a')
  expect([left.id, left.atMs <= Date.now(), others]).toEqual(['two', true, []])
  await out('timers', 'resume', '--room', 'a')
  expect([(await rooms.get('a'))?.timersPaused, await use('a', db => db.timers.isPaused())]).toEqual([false, false])
})

test('a room is restored under another name, and the lag of the backup is a metric', async () => {
  const { rooms, use, stats, metrics } = await start({ backup: folder.in('saved') })
  await rooms.create('a')
  await use('a', db => db.put('seat', 1))
  await until(() => stats().backup?.unsentRooms === 0, 'the upload')
  expect(metrics()).toContain('\nharmonydb_backup_lag_seconds 0\n')
  expect(await harmonydb('rooms', 'restore', 'a')).toEqual(refusal(7, 'EXISTS'))
  expect(await harmonydb('rooms', 'restore', 'a', '--at', 'yesterday', '--as', 'b')).toEqual(refusal(2, 'yesterday'))
  const { out, err } = await harmonydb('rooms', 'restore', 'a', '--at', new Date().toISOString(), '--as', 'b')
  expect([out, err]).toEqual([
    expect.stringContaining('timers paused'),
    expect.stringContaining('timers resume --room b'),
  ])
  expect(await use('b', db => db.get('seat'))).toBe(1)
  await use('a', db => db.put('seat', 2))
  expect((await harmonydb('rooms', 'restore', 'b', '--as', 'a', '--replace')).status).toBe(0)
  expect(await use('a', db => db.get('seat'))).toBe(1)
})

test('a former host is fenced off from its backup folder, says so, and takes it over on command', async () => {
  const backup = folder.in('saved')
  const restored = (name: string) => start({ backup, dir: folder.in(name), restore: true })
  const first = await start({ backup })
  await first.rooms.create('a')
  await first.close()
  const second = await restored('second')
  await second.use('a', db => db.put('by', 'second'))
  await second.close()
  const errors: unknown[] = []
  const former = await start({ backup, onError: error => errors.push(error) })
  await former.use('a', db => db.put('by', 'former'))
  await until(() => errors.length > 0, 'the report')
  expect(errors).toMatchObject([{ code: 'LOCKED' }])
  expect(former.metrics()).toContain('\nharmonydb_backup_fenced 1\n')
  expect(await out('status')).toMatch(/fenced/)
  expect(await json('rooms', 'take-over-backup')).toEqual([{ takenOver: true }])
  await until(() => former.stats().backup?.unsentRooms === 0, 'the upload')
  expect(former.metrics()).toContain('\nharmonydb_backup_fenced 0\n')
  await former.close()
  expect(await (await restored('third')).use('a', db => db.get('by'))).toBe('former')
})

test('the control channel is on loopback, and needs the token that only the owner can read', async () => {
  const { rooms } = await start()
  await rooms.create('a')
  const { url, token } = addressOf()
  expect(new URL(url).hostname).toBe('127.0.0.1')
  if (process.platform !== 'win32') expect(statSync(`${dir}/.host.json`).mode & 0o777).toBe(0o600)
  const post = async (name: string, headers: Record<string, string>) =>
    (await fetch(`${url.replace('ws', 'http')}/${name}`, { method: 'POST', headers, body: 'no value' })).status
  const authorization = `Bearer ${token}`
  expect(await post('list', {})).toBe(401)
  expect(await post('list', { authorization, origin: 'https://app.example' })).toBe(401)
  const good = { authorization, [levelHeader]: `${buildLevel}` }
  expect([await post('list', good), await post('constructor', good)]).toEqual([409, 409])
  expect(await connectControl({ url: `${url}?room=a`, token: '0'.repeat(64) })).toBeUndefined()
})

test('without a running host, a command says so at once, and opens nothing', async () => {
  expect(await harmonydb('rooms', 'list')).toEqual(refusal(2, `no host in ${dir}`))
  await start()
  const left = readFileSync(`${dir}/.host.json`, 'utf8')
  await host?.close()
  expect(readdirSync(dir).sort()).toEqual(['.reserve', 'local', 'register', 'rooms.summary'])
  const stopped = refusal(4, 'start it with `harmonydb host`')
  expect(await harmonydb('rooms', 'list')).toEqual(stopped)
  // A host that was killed leaves its file, and another program may get its port.
  const other = http.createServer((_, response) => response.end('hello')).listen(0, '127.0.0.1')
  onTestFinished(() => void other.close())
  await once(other, 'listening')
  writeFileSync(`${dir}/.host.json`, left.replace(/:\d+\//, `:${(other.address() as AddressInfo).port}/`))
  expect(await harmonydb('rooms', 'list')).toEqual(stopped)
  expect(await harmonydb('get', 'seat', '--room', 'a')).toEqual(stopped)
})

test('control: false opens no channel, and a channel that fails releases the directory', async () => {
  await start({ control: false })
  expect(existsSync(`${dir}/.host.json`)).toBe(false)
  await host?.close()
  mkdirSync(`${dir}/.host.json/in-the-way`, { recursive: true })
  await expect(start()).rejects.toThrow()
  await start({ control: false })
})

test('metrics are described sums on a port of their own, and name no room', async () => {
  const {
    rooms,
    use,
    metricsUrl = '',
  } = await start({ metrics: { port: 0, token: 'scraper' }, limits: { awakeMax: 9 } })
  await rooms.create('private.name', { limits: { bytes: 1000 } })
  await expect(use('private.name', db => db.put('big', 'x'.repeat(2000)))).rejects.toMatchObject({ code: 'QUOTA' })
  expect((await fetch(metricsUrl)).status).toBe(401)
  const text = await (await fetch(metricsUrl, { headers: { authorization: 'Bearer scraper' } })).text()
  const wanted = ['rooms 1', 'rooms_awake 1', 'rooms_awake_max 9', 'refusals_total{limit="bytes"} 1']
  expect(linesOf(text)).toEqual(expect.arrayContaining(wanted.map(line => `harmonydb_${line}`)))
  expect(text).not.toContain('private')
  for (const line of linesOf(text).filter(line => !line.startsWith('#'))) {
    const [, name] = /^(\w+_duration_seconds|\w+)\w*(?:{.*})? [\d.e-]+$/.exec(line) ?? []
    expect(text, line).toMatch(new RegExp(`# HELP ${name} .+\n# TYPE ${name} (gauge|counter|histogram)\n`))
  }

  const second = { dir: folder.in('second'), key }
  const port = Number(new URL(metricsUrl).port)
  await expect(createHost({ ...second, metrics: { port } })).rejects.toThrow('metrics.port')
  await expect(createHost({ ...second, metrics: { token: '' } })).rejects.toMatchObject({ code: 'VALIDATION' })
  await (await createHost(second)).close()
})
