/** Devices and a witness over real sockets and files: options, restarts, limits and commands. */

import { spawn as spawnProcess } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import fs, { cpSync, existsSync, readdirSync, readFileSync, rmSync, statSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import {
  type Database,
  deleteDatabase,
  openDatabase,
  type SignalingServerOptions,
  startSignalingServer,
} from '../../../platform/node/entry.ts'
import { createNodeRendezvous } from '../../../platform/node/signaling/client.ts'
import { systemFiles } from '../../../platform/node/storage/files.ts'
import type { WitnessOptions } from '../../../platform/node/witness/options.ts'
import { index, term } from '../../../src/base/ids.ts'
import { makeIdentity } from '../../../src/engine/mesh/identity.ts'
import { helloOf } from '../../../src/engine/witness/access.ts'
import { Channel } from '../../../src/engine/witness/channel.ts'
import { answerCodec, chunkBytes, requestCodec } from '../../../src/engine/witness/wire.ts'
import type { WitnessOffer } from '../../../src/platform.ts'
import { patiently } from '../../support/patiently.ts'
import { until } from '../../support/waiting.ts'
import { load } from '../any-build.ts'
import { bundle, eventOf, linesOf, runHere, temporaryFolder, Watched } from '../cli-kit.ts'
import { closeAll, member, open as opened, toClose } from '../network/signaling-kit.ts'
import { clock, idA, idB, random } from '../network-kit.ts'

let dir: string
beforeEach(() => {
  const folder = temporaryFolder()
  toClose.push(folder.remove)
  dir = folder.in('witness')
})
afterEach(closeAll)

async function start(witness: Partial<WitnessOptions> = {}, options: Partial<SignalingServerOptions> = {}) {
  const server = await startSignalingServer({ port: 0, witness: { dir, ...witness }, ...options })
  toClose.push(server.close)
  return server
}

async function spawn(command: string, ...args: string[]) {
  const child = new Watched((await bundle()).cli, [command, '--json', '--port=0', '--witness-dir', dir, ...args])
  toClose.push(() => child.stop('SIGKILL'))
  const { signal, metrics } = await child.line(line => eventOf(line, 'listening'), 'listening')
  return { child, url: String(signal), metrics: String(metrics) }
}

async function device(): Promise<Database> {
  const db = await openDatabase({ name: 'device', storage: 'memory' })
  toClose.push(() => db.close())
  return db
}

const reaches = (db: Database, state: string) => until(() => db.cluster.status().witness === state, state, 20_000)

async function room(via: string, state = 'ok') {
  const db = await device()
  await db.put('note', 'before the link')
  const link = await db.cluster.share({ via, witness: true })
  await reaches(db, state)
  return { db, link }
}

async function joined(link: string): Promise<Database> {
  const db = await device()
  await db.cluster.join(link)
  return db
}

/** A client of the witness's protocol, which can stop where a device would go on. */
async function channelTo(url: string) {
  const offer = await new Promise<WitnessOffer>(resolve => {
    const rendezvous = createNodeRendezvous({ url, clock, random })
    toClose.push(
      rendezvous.connect('r', idA, { onMessage() {}, onState() {}, onWitness: (_, one) => resolve(one!) }).close,
    )
  })
  const channel = new Channel(offer.open(), answerCodec, requestCodec, {
    onMessage() {},
    onFragment() {},
    onClose() {},
  })
  channel.send(helloOf(makeIdentity(new Uint8Array(32)), offer.challenge, idA))
  return channel
}

const files = () => readdirSync(dir).map(name => join(dir, name))
const witness = (...args: string[]) => runHere(['witness', ...args, '--dir', dir])
async function succeeds(...args: string[]) {
  const ended = await witness(...args)
  expect(ended.status, ended.err).toBe(0)
  return ended
}
const listed = async () => linesOf((await succeeds('list', '--json')).out).map(line => JSON.parse(line))

describe('startSignalingServer', () => {
  it('carries a write over its restart to a device that never meets the writer', async () => {
    const first = await start()
    const { db, link } = await room(first.url)
    await db.put('list', 'oat milk and lemons')
    await db.close()
    await first.close()
    for (const file of files()) expect(readFileSync(file).includes('oat milk'), file).toBe(false)
    const { port } = await start({}, { port: first.port })
    expect(await (await fetch(`http://127.0.0.1:${port}/`)).json()).toMatchObject({ witness: { rooms: 1, errors: 0 } })
    const phone = await joined(link)
    await phone.put('done', true)
    expect(await phone.getMany(['note', 'list', 'done'])).toEqual(['before the link', 'oat milk and lemons', true])
  })

  it.skipIf(process.platform === 'win32')('confirms no write once its directory is gone', async () => {
    const errors: unknown[] = []
    const server = await startSignalingServer({ port: 0, witness: { dir, onError: error => void errors.push(error) } })
    toClose.push(() => server.close().catch(() => {}))
    const { db } = await room(server.url)
    await db.put('list', 'lemons')
    rmSync(dir, { recursive: true })
    await expect(db.put('list', 'limes', { timeoutMs: 1_000 })).rejects.toThrow()
    await vi.waitFor(() => expect(errors[0]).toMatchObject({ code: 'STORAGE_LOST' }), patiently)
    await server.close()
    await start({}, { port: server.port })
  })

  it('leaves no file of a deleted device whose upload it has refused', async () => {
    const { url: via } = await start({ limits: { newRoomsPerHourMax: 0 } })
    const options = { name: 'device', storage: { dir: join(dir, '..', 'device') } }
    const db = await openDatabase(options)
    toClose.push(() => db.close())
    await db.put('note', 'refused')
    await db.cluster.share({ via, witness: true })
    await expect(db.cluster.setWitness(true)).rejects.toMatchObject({ code: 'QUOTA' })
    await db.close()
    expect(readdirSync(options.storage.dir)).toContainEqual(expect.stringMatching(/^spool\./))
    await deleteDatabase(options)
    expect(existsSync(options.storage.dir) ? readdirSync(options.storage.dir) : []).toEqual([])
    await using again = await openDatabase(options)
    expect(await again.get('note')).toBeUndefined()
  })

  it('locks its directory, and releases it when it fails to start', async () => {
    const { port } = await start({}, { witness: undefined })
    await expect(start({}, { port })).rejects.toMatchObject({ code: 'LOCKED' })
    await expect(start({}, { relay: false })).rejects.toThrow('always relays')
    await start()
    await expect(start()).rejects.toMatchObject({ code: 'LOCKED' })
    expect(await witness('list')).toMatchObject({ status: 0, out: '' })
  })

  it.each([
    { dir: '' },
    { dir: undefined },
    { alow() {} },
    { allow: true },
    { limits: 5 },
    { limits: { roomBytes: 1 } },
    { limits: { roomBytesMax: '1' } },
    { limits: { expireAfterDays: 0 } },
  ])('refuses %o, and creates nothing', async given => {
    await expect(start(given as never)).rejects.toMatchObject({ code: 'VALIDATION' })
    expect(existsSync(dir)).toBe(false)
  })

  it('refuses the directory of another database', async () => {
    await runHere(['put', 'a', '1', '--dir', dir])
    await expect(start()).rejects.toMatchObject({ code: 'VALIDATION' })
    expect((await witness('list')).status).toBe(2)
    expect(linesOf((await runHere(['scan', '--dir', dir])).out)).toHaveLength(1)
  })

  it('WIT8: asks `allow` once, and only for a connection that uses the witness', async () => {
    const allow = vi.fn<NonNullable<WitnessOptions['allow']>>(async ({ headers }) => headers.upgrade === 'websocket')
    const { url } = await start({ allow })
    await opened(member(url, 'plain', idA))
    expect(allow).not.toHaveBeenCalled()
    await (await room(url)).db.put('a', 1)
    expect(allow).toHaveBeenCalledTimes(1)
  })

  it.each([
    ['returns false', () => false, 0],
    ['returns no boolean', () => 'no', 0],
    ['throws', () => JSON.parse('{'), 1],
    ['rejects', () => Promise.reject(new Error('no session')), 1],
  ])('WIT8: stores nothing if `allow` %s', async (_, decide, errors) => {
    const allow = vi.fn(decide)
    const onError = vi.fn()
    const { url, stats } = await start({ allow, onError })
    await room(url, 'refused')
    expect(stats().witness).toMatchObject({ rooms: 0, bytes: 0 })
    // The device may have asked again meanwhile.
    expect(allow).toHaveBeenCalled()
    expect(onError).toHaveBeenCalledTimes(errors * allow.mock.calls.length)
  })

  it('WIT8: a full room refuses with QUOTA, tells the operator, and shrinks', async () => {
    const onLimit = vi.fn()
    const { db } = await room((await start({ limits: { roomBytesMax: 300_000 } }, { onLimit })).url)
    const fill = async () => {
      for (let i = 0; i < 30; i++) await db.put(['photo', i], randomBytes(20_000))
    }
    await expect(fill()).rejects.toMatchObject({ code: 'QUOTA' })
    await until(() => onLimit.mock.calls.length > 0, 'the notice')
    expect(onLimit.mock.calls).toEqual([[expect.stringContaining('roomBytesMax')]])
    for (let i = 0; i < 15; i++) await db.delete(['photo', i])
    await reaches(db, 'ok')
    await db.put('photo', randomBytes(20_000))
  })

  it('keeps its files small while a room overwrites its data', async () => {
    const { db } = await room((await start()).url)
    for (let i = 0; i < 400; i++) await db.put(['photo', i % 10], randomBytes(10_000))
    const bytes = () => files().reduce((sum, file) => sum + (statSync(file, { throwIfNoEntry: false })?.size ?? 0), 0)
    await expect.poll(bytes, { timeout: 20_000 }).toBeLessThan(3 * 100_000 + 2 * 2 ** 20)
  })
})

describe('the command line', () => {
  it('WIT3: a killed server has every write that it has acknowledged', async () => {
    const { child, url } = await spawn('signal')
    const { db, link } = await room(url)
    const acknowledged: number[] = []
    const writers = [0, 1, 2, 3].map(async first => {
      for (let i = first; ; i += 4) {
        await db.put(['n', i], randomBytes(4_000))
        if (acknowledged.push(i) === 300) child.process.kill('SIGKILL')
      }
    })
    await Promise.allSettled([...writers, child.ended().then(() => db.close())])
    expect(acknowledged.length).toBeGreaterThanOrEqual(300)
    expect(await listed()).toMatchObject([{ state: 'stored', connections: 0 }])
    expect((await runHere(['verify', dir])).status).toBe(0)
    await spawn('signal', '--port', new URL(url).port)
    expect(await (await joined(link)).getMany(acknowledged.map(i => ['n', i]))).not.toContain(undefined)
  })

  it.each(['signal', 'serve'])('%s has limits and metrics, and stops in order', async command => {
    const own = command === 'serve' ? ['--dir', `${dir}-peer`] : []
    const { child, url, metrics } = await spawn(
      command,
      ...own,
      '--metrics-port=0',
      '--witness-new-rooms-per-hour-max=1',
    )
    await room(url)
    await room(url, 'refused')
    const { message } = await child.line(line => eventOf(line, 'limit'), 'the notice')
    expect(message).toContain('--witness-new-rooms-per-hour-max')
    expect(await (await fetch(metrics)).text()).toContain('\nharmonydb_witness_rooms 1\n')
    expect(await child.stop()).toBe(0)
    expect(existsSync(join(dir, '.witness.json'))).toBe(false)
  })

  it.each(['running', 'stopped'])('lists and deletes the rooms of a %s server', async state => {
    const server = await start()
    const { db } = await room(server.url)
    const [{ name }] = await listed()
    const other = await room(server.url)
    if (state === 'stopped') await server.close()
    expect(await witness('delete', name)).toMatchObject({ status: 0, out: `deleted ${name}\n` })
    expect((await witness('delete', name)).status).toBe(3)
    expect((await witness('list')).out).toContain(`${name}\tdeleted\t0\t`)
    if (state === 'stopped') await start({}, { port: server.port })
    await reaches(db, 'lost')
    await reaches(other.db, 'ok')
    await other.db.put('a', 1)
  })

  it.each(['running', 'stopped'])('backs up a %s server, and a device refills what the restore lacks', async state => {
    let server = await start()
    const { port } = server
    const { db } = await room(server.url)
    const photo = new Uint8Array(randomBytes(700_000))
    await db.put('photo', photo)
    if (state === 'stopped') await server.close()
    expect(await witness('backup', `${dir}.backup`)).toMatchObject({ status: 0 })
    if (state === 'stopped') {
      await reaches(db, 'unreachable')
      server = await start({}, { port })
      await reaches(db, 'ok')
    }
    await db.delete('note')
    await server.close()
    expect((await witness('restore', `${dir}.backup`)).status).toBe(2)
    rmSync(dir, { recursive: true })
    expect(await witness('restore', `${dir}.backup`)).toMatchObject({ status: 0 })
    await reaches(db, 'unreachable')
    await start({}, { port })
    await reaches(db, 'ok')
    expect([await db.get('note'), Buffer.compare((await db.get<Uint8Array>('photo'))!, photo)]).toEqual([undefined, 0])
  })

  it('BASE3: a restored room does not use the versions of its lost commits again', async () => {
    const server = await start()
    const { db, link } = await room(server.url)
    expect(await witness('backup', `${dir}.backup`)).toMatchObject({ status: 0 })
    for (let n = 0; n < 5; n++) await db.put('order', n)
    const { version: since } = await db.put('order', 'lost')
    await db.close()
    await server.close()
    rmSync(dir, { recursive: true })
    expect(await witness('restore', `${dir}.backup`)).toMatchObject({ status: 0 })
    await start({}, { port: server.port })
    const newcomer = await joined(link)
    for (let n = 0; n < 20; n++) await newcomer.put('order', n)
    expect((await newcomer.watch({ prefix: 'order' }, { since }).next()).value?.resync).toBe(true)
  })

  it('restores no foreign or damaged file, and serves no unfinished restore', async () => {
    const [other, file] = [`${dir}-other`, `${dir}.backup`]
    await using source = await openDatabase({ name: 'other', storage: { dir: other } })
    for (let n = 0; n < 20; n++) await source.put(['chunk', n], randomBytes(200_000))
    await source.close()
    await runHere(['backup', file, '--dir', other])
    expect(await witness('restore', file)).toMatchObject({ status: 2, err: expect.stringContaining('no backup of a') })
    truncateSync(file, 3_500_000)
    expect((await witness('restore', file)).err).toContain('CORRUPT')
    expect(files()).toEqual([])
    const half = await (await load('0.10')).openDatabase({ name: 'witness', storage: { dir } })
    await expect(half.import(new Blob([readFileSync(file)]).stream())).rejects.toMatchObject({ code: 'CORRUPT' })
    await half.close()
    await expect(start()).rejects.toThrow('unfinished restore')

    rmSync(dir, { recursive: true })
    const killed = spawnProcess(process.execPath, [(await bundle()).cli, 'witness', 'restore', '-', '--dir', dir])
    // The pipe is smaller than the file, so the import has begun when this write ends.
    await new Promise(resolve => killed.stdin.write(readFileSync(file), resolve))
    killed.kill('SIGKILL')
    await once(killed, 'close')
    await expect(start()).rejects.toThrow('unfinished restore')
  })

  it.each(['running', 'stopped'])('lists, saves and deletes on the full disk of a %s server', async state => {
    const errors: unknown[] = []
    const server = await startSignalingServer({ port: 0, witness: { dir, onError: error => void errors.push(error) } })
    // It may report that the disk is full.
    toClose.push(() => server.close().catch(() => {}))
    const { db } = await room(server.url)
    for (let n = 0; n < 12; n++) await db.put(n, randomBytes(200_000))
    const reserve = join(dir, '.delete-reserve')
    const { write } = systemFiles
    const full = vi.spyOn(systemFiles, 'write').mockImplementation((file, bytes, at) => {
      const grows = at + bytes.length > systemFiles.size(file)
      if (grows && existsSync(reserve)) throw Object.assign(new Error('no space'), { code: 'ENOSPC' })
      write(file, bytes, at)
    })
    const free = () => ({ bsize: 4096, bavail: existsSync(reserve) ? 0 : 4096 })
    vi.spyOn(fs, 'statfsSync').mockImplementation(free as never)
    toClose.push(() => void vi.restoreAllMocks())
    for (let n = 0; n < 30; n++) db.put(['more', n], randomBytes(200_000)).catch(() => {})
    await until(() => errors.length > 0, 'the full disk', 20_000)
    if (state === 'stopped') await server.close().catch(() => {})
    const [{ name }] = await listed()
    expect((await succeeds('backup', `${dir}.backup`)).err).toContain('wrote')
    await succeeds('delete', name)
    full.mockRestore()
    expect(await listed()).toMatchObject([{ state: 'deleted' }])
    expect([existsSync(reserve), statSync(join(dir, 'pages.pages')).size < 2 ** 20]).toEqual([true, true])
  })

  describe('on a full disk that refuses the first checkpoint after a start', () => {
    async function fill(rows: number): Promise<string> {
      const server = await start()
      await (await room(server.url)).db.close()
      await server.close()
      const [{ name }] = await listed()
      const db = await openDatabase({ name: 'witness', storage: { dir } })
      for (let n = 0; n < rows; n++) await db.put(['old', n], randomBytes(200_000))
      await db.compact()
      for (let n = 0; n < 4; n++) await db.put(['new', n], randomBytes(200_000))
      const reserve = join(dir, '.delete-reserve')
      fs.writeFileSync(reserve, '')
      const { write } = systemFiles
      // Only the log has space left. If the probe fitted, the store would resume after a second.
      const isRefused = (file: number): boolean =>
        ['pages.pages', 'probe.pages'].some(
          one => statSync(join(dir, one), { throwIfNoEntry: false })?.ino === fs.fstatSync(file).ino,
        )
      vi.spyOn(systemFiles, 'write').mockImplementation((file, bytes, at) => {
        const grows = isRefused(file) && at + bytes.length > systemFiles.size(file)
        if (grows && existsSync(reserve)) throw Object.assign(new Error('no space'), { code: 'ENOSPC' })
        write(file, bytes, at)
      })
      vi.spyOn(fs, 'statfsSync').mockReturnValue({ bsize: 4096, bavail: 0 } as never)
      toClose.push(() => void vi.restoreAllMocks())
      await db.close().catch(() => {})
      return name
    }

    it.each([12, 120])('saves %i rows to standard output, where it cannot start again', async rows => {
      await fill(rows)
      expect((await succeeds('backup', '-')).out.length).toBeGreaterThan(rows * 150_000)
    })

    it('lists and deletes', async () => {
      const name = await fill(12)
      expect(await listed()).toMatchObject([{ name, state: 'stored' }])
      await succeeds('delete', name)
      expect(await listed()).toMatchObject([{ state: 'deleted' }])
    })
  })

  it('reaches a running server only with its token, and not through a copy of its directory', async () => {
    const { url, stats } = await start()
    await room(url)
    const [{ name }] = await listed()
    const control = JSON.parse(readFileSync(join(dir, '.witness.json'), 'utf8')).url
    const post = async (at: string) => (await fetch(`${at.replace('ws', 'http')}/delete`, { method: 'POST' })).status
    expect([await post(control), await post(`${url}/control`)]).toEqual([401, 404])
    cpSync(dir, `${dir}-copy`, { recursive: true, filter: file => !/(lock|\.new)$/.test(file) })
    expect((await runHere(['witness', 'delete', name, '--dir', `${dir}-copy`])).status).toBe(0)
    expect(stats().witness?.rooms).toBe(1)
  })

  it('deletes a room whose first upload was abandoned', async () => {
    const server = await start()
    const channel = await channelTo(server.url)
    const [snapshot, base] = [idB, { index: index(1), term: term(1) }]
    channel.send({
      type: 'upload',
      snapshot,
      log: idB,
      replaces: undefined,
      base,
      bytes: 1e6,
      manifest: randomBytes(9),
    })
    await until(() => server.stats().witness!.bytes > 0, 'the upload')
    channel.send({ type: 'chunk', snapshot, number: 0, data: randomBytes(chunkBytes) })
    await expect.poll(listed, { timeout: 20_000 }).toMatchObject([{ state: 'uploading', bytes: chunkBytes }])
    expect((await witness('delete', (await listed())[0].name)).status).toBe(0)
    await until(() => server.stats().witness!.bytes === 0, 'the free space')
  })

  it.skipIf(process.platform === 'win32')('exits with the error when its storage is lost', async () => {
    const { child, url } = await spawn('signal')
    const { db } = await room(url)
    rmSync(dir, { recursive: true })
    db.put('photo', randomBytes(500_000)).catch(() => {})
    expect(await child.ended(20_000)).toBe(6)
  })

  it('refuses wrong usage, and creates nothing', async () => {
    for (const args of [
      ['witness', 'list', '--dir', dir],
      ['signal', '--port=0', '--witness-room-bytes-max=1MB'],
      ['signal', '--port=0', '--witness-dir', dir, '--no-relay'],
      ['signal', '--port=0', '--witness-dir', dir, '--witness-expire-after-days=0'],
    ])
      expect((await runHere(args)).status, args.join(' ')).toBe(2)
    expect(existsSync(dir)).toBe(false)
  })
})
