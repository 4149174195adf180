/** `harmonydb host` as an operator runs it: with its key, its pages, signals and restarts. */
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { generateSecret, openDatabase } from '../../../platform/node/entry.ts'
import { systemFiles } from '../../../platform/node/storage/files.ts'
import { until } from '../../support/waiting.ts'
import { s3Keys, startS3Mock } from '../backups/s3-mock.ts'
import { bundle, eventOf, runHere, type TemporaryFolder, temporaryFolder, Watched } from '../cli-kit.ts'

const rules = `export default {
  version: 1,
  strict: true,
  access: 'guest',
  guests: { limits: { ruleMs: 60_000 } },
  read: (): string[][] => [['seat']],
  calls: {
    book: { args: null, run: (tx) => void tx.put('seat', tx.who.id) },
    stray: { args: null, run: () => void Promise.reject(new Error('forgotten')) },
  },
}`

let folder: TemporaryFolder
const stops: (() => Promise<unknown>)[] = []

beforeEach(() => {
  delete process.env.HARMONYDB_HOST_KEY
  folder = temporaryFolder()
  writeFileSync(folder.in('rules.ts'), rules)
})
afterEach(async () => {
  await Promise.all(stops.splice(0).map(stop => stop()))
  folder.remove()
})

async function start(args: readonly string[], env: Record<string, string>) {
  const all = ['host', '--rules', 'rules.ts', '--port', '0', '--json', ...args]
  const host = new Watched((await bundle()).cli, all, { cwd: folder.path, env })
  stops.push(() => host.stop('SIGKILL'))
  const { url } = await host.line(line => eventOf(line, 'listening'), 'listening')
  await host.line(line => eventOf(line, 'ready'), 'ready')
  return Object.assign(host, { url: url as string })
}

const harmonydb = (...args: readonly string[]) => runHere([...args, '--dir', folder.in('rooms')])

test('it serves rooms and pages, hides its files, survives its rules, and changes its key', async () => {
  const keyFile = folder.in('host.key')
  await runHere(['host-key', keyFile])
  if (process.platform !== 'win32') expect(statSync(keyFile).mode & 0o777).toBe(0o600)
  writeFileSync(folder.in('index.html'), 'the page')
  const args = ['--path', '/db/', '--web', '.', '--room-links', '5']
  const host = await start([...args, '--host-key-file', 'host.key'], { HARMONYDB_METRICS_TOKEN: 'scraper' })
  expect((await harmonydb('rooms', 'create', 'hall')).out).toContain('links 5')
  const token = (await harmonydb('invite', '--sub', 'ada', '--room', 'hall')).out.trim()
  await using db = await openDatabase({
    name: 'page',
    storage: 'memory',
    cluster: { host: host.url, room: 'hall', token },
  })
  await db.call.stray!(undefined)
  const { message } = await host.line(line => eventOf(line, 'error'), 'the stray rejection')
  expect(message).toContain('forgotten')
  await db.call.book!(undefined)

  const get = (path: string, headers = {}) => fetch(new URL(path, host.url), { headers })
  expect(await (await get('/')).text()).toBe('the page')
  const stored = readdirSync(folder.in('rooms'), { recursive: true, encoding: 'utf8' }).map(path => `/rooms/${path}`)
  for (const path of ['/host.key', '/control', '/db/control', '/health', ...stored])
    expect((await get(path)).status, path).toBe(404)
  expect([(await get('/db/ready')).status, (await get('/db/metrics')).status]).toEqual([200, 401])
  const metrics = await (await get('/db/metrics', { authorization: 'Bearer scraper' })).text()
  expect(metrics).toContain('\nharmonydb_guests_connections 1\n')

  // A caller would take status 404 for a deleted room.
  const statuses = new Set<number>()
  const askUntilGone = async (): Promise<never> => {
    for (;;) statuses.add((await fetch(new URL('/db/ready', host.url), { method: 'HEAD' })).status)
  }
  const asking = Promise.allSettled(Array.from({ length: 8 }, askUntilGone))
  expect(await host.stop('SIGTERM')).toBe(0)
  await asking
  expect([...statuses]).not.toContain(404)
  expect(await harmonydb('rooms', 'list')).toMatchObject({ status: 4 })
  const [before, after] = [readFileSync(keyFile, 'utf8').trim(), generateSecret()]
  const again = await start([...args, '--port', new URL(host.url).port], { HARMONYDB_HOST_KEY: `${after},${before}` })
  expect(await db.get('seat', { timeoutMs: 60_000 })).toBe('invite:ada')
  await again.stop('SIGKILL')
  const withOld = await harmonydb('host', '--rules', folder.in('rules.ts'), '--port', '0', '--host-key-file', keyFile)
  expect(withOld).toMatchObject({ status: 8, err: expect.stringContaining('wrong host key') })
})

/** Runs the command in this process, and resolves once commands reach it. */
async function startHere(...args: readonly string[]) {
  const [rules, key] = [folder.in('rules.mjs'), folder.in('host.key')]
  writeFileSync(rules, "export default { version: 1, strict: true, access: 'guest' }")
  await runHere(['host-key', key])
  let signal = (_: string): void => {}
  const stopped = new Promise<string>(resolve => (signal = resolve))
  const all = ['host', '--dir', folder.in('rooms'), '--rules', rules, '--host-key-file', key, '--port', '0', ...args]
  let hasEnded = false
  const ended = runHere(all, () => stopped).finally(() => (hasEnded = true))
  const stop = () => {
    signal('SIGTERM')
    return ended
  }
  stops.push(stop)
  await until(() => hasEnded || existsSync(folder.in('rooms/.host.json')), 'the start')
  return { ended, stop }
}

test('after the loss of its disk, it starts beside its backup only with --restore', async () => {
  const backup = ['--backup', folder.in('saved')]
  const first = await startHere(...backup)
  await harmonydb('rooms', 'create', 'hall')
  await harmonydb('put', 'seat', '1', '--room', 'hall')
  await expect.poll(async () => (await harmonydb('status')).out).toContain('unsentRooms 0')
  expect((await first.stop()).status).toBe(0)
  rmSync(folder.in('rooms'), { recursive: true })
  expect(await (await startHere(...backup)).stop()).toMatchObject({
    status: 7,
    err: expect.stringContaining('--restore'),
  })
  await startHere(...backup, '--restore', '--at', new Date().toISOString(), '--partial')
  expect((await harmonydb('get', 'seat', '--room', 'hall')).out).toBe('1\n')
})

test('it saves with the keys from a module, and verifies its backup', async () => {
  const s3 = await startS3Mock()
  onTestFinished(s3.close)
  vi.stubEnv('AWS_ENDPOINT_URL_S3', s3.endpoint)
  onTestFinished(() => void vi.unstubAllEnvs())
  const keys = folder.in('keys.mjs')
  writeFileSync(keys, `export default async () => (${JSON.stringify(s3Keys)})`)
  expect(await (await startHere('--backup-credentials', keys)).ended).toMatchObject({ status: 2 })
  await startHere('--backup', 's3://bucket/app', '--backup-credentials', keys, '--backup-interval', '3s')
  await harmonydb('rooms', 'create', 'hall')
  await harmonydb('put', 'seat', '1', '--room', 'hall')
  const verify = (...args: string[]) => harmonydb('rooms', 'verify-backup', ...args)
  expect(await verify()).toMatchObject({ status: 0, err: expect.stringContaining('compared 1 of 1 rooms') })
  expect(await verify('none')).toMatchObject({ status: 3 })
  for (const [name, bytes] of s3.objects) if (name.includes('rooms/')) bytes.fill(0, 30)
  // The first request is slow, so that the command has time to show progress.
  s3.faults.push(response => setTimeout(() => response.writeHead(503).end(), 2500))
  const { status, out, err } = await verify('hall', '--json')
  expect([status, JSON.parse(out)]).toMatchObject([1, { rooms: 1, problems: [{ room: 'hall', code: 'CORRUPT' }] }])
  expect(err).toContain('compared 0 of 1 rooms')
})

test('it ends when its registry has failed, so that it can be restarted', async () => {
  const { ended } = await startHere()
  const failure = Object.assign(new Error('the disk has failed'), { code: 'EIO' })
  const syncs = vi.spyOn(systemFiles, 'datasync').mockImplementation((_, done) => void setImmediate(done, failure))
  onTestFinished(() => syncs.mockRestore())
  expect((await harmonydb('rooms', 'create', 'hall')).status).not.toBe(0)
  expect(await ended).toMatchObject({ status: 6, err: expect.stringContaining('mend the disk') })
})

test('it names the remedy for what it cannot start with', async () => {
  const keyFile = folder.in('host.key')
  const refused = async (text: string, ...args: readonly string[]) => {
    const { status, err } = await harmonydb('host', '--rules', folder.in('rules.ts'), '--port', '0', ...args)
    expect({ status, err }).toEqual({ status: 2, err: expect.stringContaining(text) })
    return err
  }
  await refused('harmonydb host-key host.key')
  writeFileSync(keyFile, 'my password\n')
  expect(await refused('something else than keys', '--host-key-file', keyFile)).not.toContain('password')
  expect(await runHere(['host-key', keyFile])).toMatchObject({ status: 2, err: expect.stringContaining('exists') })
  expect(readFileSync(keyFile, 'utf8')).toBe('my password\n')
  writeFileSync(keyFile, (await runHere(['host-key'])).out)
  const key = ['--host-key-file', keyFile]
  await refused('--restore needs --backup', ...key, '--restore')
  await refused('begins with a slash', ...key, '--path', 'db')
  await refused('awakeMax', ...key, '--awake-max', '0')
  await harmonydb('put', 'a', '1')
  await refused('a directory of its own', ...key)
})
