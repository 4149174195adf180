/**
 * `harmonydb serve` as users run it: processes, ports, rooms, and commands that use a running peer.
 */

import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import http from 'node:http'
import net from 'node:net'
import { text } from 'node:stream/consumers'
import { afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import { levelHeader } from '../../../platform/node/control/port.ts'
import { openDatabase, startSignalingServer } from '../../../platform/node/entry.ts'
import { buildLevel } from '../../../src/base/levels.ts'
import { secret } from '../../support/room-secret.ts'
import { sleep } from '../../support/waiting.ts'
import {
  type Bundle,
  bundle,
  type Ended,
  eventOf,
  initRoom,
  type Listening,
  type RunOptions,
  run,
  runHere,
  startServe,
  type TemporaryFolder,
  temporaryFolder,
  Watched,
} from '../cli-kit.ts'

const testMsMax = 90_000

let built: Bundle
let folder: TemporaryFolder
const running: Watched[] = []

beforeAll(async () => {
  built = await bundle()
})
beforeEach(() => {
  folder = temporaryFolder()
})
afterEach(async () => {
  for (const one of running.splice(0)) one.process.kill('SIGKILL')
  folder.remove()
})

const spawned = (args: readonly string[], options: RunOptions = {}): Promise<Ended> =>
  run(built.cli, args, { cwd: folder.path, ...options })

const harmonydb = runHere

async function serve(name: string, ...args: readonly string[]): Promise<Watched & Listening> {
  const env = args.includes('--room') ? { HARMONYDB_SECRET: secret } : {}
  const started = await startServe(built.cli, ['--dir', folder.in(name), ...args], { env })
  running.push(started)
  return started
}

/** Serves a new room. */
async function serveFirst(name: string, room: string, ...args: readonly string[]): Promise<Watched & Listening> {
  await initRoom(folder.in(name), room)
  return serve(name, '--room', room, ...args)
}

const joined = (peer: Watched): Promise<unknown> => peer.line(line => eventOf(line, 'joined'), 'joined', 60_000)

/** Polls a peer's status until it satisfies `wanted`. */
async function statusOf(name: string, wanted: (status: Status) => boolean): Promise<Status> {
  const deadline = performance.now() + 60_000
  for (;;) {
    const { out, err } = await harmonydb(['status', '--json', '--dir', folder.in(name)])
    const status = out === '' ? undefined : (JSON.parse(out) as Status)
    if (status !== undefined && wanted(status)) return status
    if (performance.now() > deadline) throw new Error(`${name} did not come to that: ${out}${err}`)
    await sleep(250)
  }
}

interface Status {
  readonly through: string
  readonly cluster: { readonly self: string; readonly health: string; readonly leader?: string; readonly room?: string }
  readonly members: readonly { readonly id: string; readonly role: string; readonly state: string }[]
}

const votersOf = ({ members }: Status): number => members.filter(member => member.role === 'voter').length

test('status shows the witness, and that the room waits for it', { timeout: testMsMax }, async () => {
  const server = await startSignalingServer({ port: 0, witness: { dir: folder.in('witness') } })
  const status = () =>
    expect.poll(async () => (await harmonydb(['status', '--dir', folder.in('db')])).out, { timeout: 40_000 })
  try {
    const laptop = await openDatabase({ name: 'laptop', storage: 'memory' })
    writeFileSync(folder.in('link'), await laptop.cluster.share({ via: server.url }))
    await laptop.cluster.setWitness(true)
    await laptop.close()
    await joined(await serve('db', '--link-file', folder.in('link')))
    await status().toMatch(/only the witness votes\nwitness +ok: .*leader, learner, no vote, self/s)
  } finally {
    await server.close()
  }
  await status().toMatch(/witness +unreachable: .*waits for +the witness, not seen/s)
})

describe('serve alone', () => {
  test('Ctrl-C under npm, which sends the signal twice, ends it in order', async () => {
    const peer = await serve('db')
    peer.process.kill('SIGINT')
    peer.process.kill('SIGTERM')
    expect(await peer.ended()).toBe(0)
    expect(existsSync(folder.in('db/.serve.json'))).toBe(false)
  })

  test('/health answers clients that offer HTTP/2', async () => {
    const peer = await serve('db')
    const signaling = await startSignalingServer({ port: 0 })
    try {
      for (const url of [new URL('health', peer.url), signaling.url.replace('ws:', 'http:')]) {
        const headers = { connection: 'Upgrade, HTTP2-Settings', upgrade: 'h2c', 'http2-settings': 'AAMAAABkAAQAoAAA' }
        const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
          http.get(url, { headers }, resolve).on('error', reject)
        })
        expect(response.statusCode).toBe(200)
        expect(JSON.parse(await text(response))).toHaveProperty('service')
      }
    } finally {
      await signaling.close()
    }
  })

  test(
    'commands go through the running peer, which ends in order at SIGTERM',
    async () => {
      await using made = await openDatabase({ name: 'db', storage: { dir: folder.in('db') } })
      const tx = await made.begin()
      tx.put('prepared', 'before')
      await tx.prepare({ id: 'before it ran' })
      await made.close()
      const peer = await serve('db', '--metrics-port', '0')
      const at = ['--dir', folder.in('db')]
      const waiting = JSON.parse((await harmonydb(['prepared', '--json', ...at])).out)
      expect(waiting).toMatchObject({ id: 'before it ran', keys: 1, holdMs: 60_000 })
      expect((await harmonydb(['prepared', 'commit', 'before it ran', ...at])).status).toBe(0)
      expect((await harmonydb(['prepared', 'rollback', 'before it ran', ...at])).status).toBe(7)
      expect((await harmonydb(['delete', 'prepared', ...at])).status).toBe(0)
      expect(await harmonydb(['put', '["user",1]', '{"name":"Ada"}', ...at])).toMatchObject({ status: 0, err: '' })
      expect((await harmonydb(['put', 'a', '1', '--if-absent', ...at])).status).toBe(0)
      expect(await harmonydb(['put', 'a', '2', '--if-absent', ...at])).toMatchObject({
        status: 7,
        err: expect.stringMatching(/^harmonydb: CONFLICT: /),
      })
      expect((await harmonydb(['get', '["user",1]', ...at])).out).toBe('{"name":"Ada"}\n')
      expect((await harmonydb(['get', 'nobody', ...at])).status).toBe(3)
      const stdin = Array.from({ length: 3_000 }, (_, n) => JSON.stringify({ key: ['n', n], value: n })).join('\n')
      expect((await spawned(['import', '-', ...at], { stdin })).status).toBe(0)
      const scanned = await harmonydb(['scan', '--prefix', 'n', '--keys-only', ...at])
      expect(scanned.out.trim().split('\n')).toHaveLength(3_000)
      expect((await harmonydb(['delete', 'a', ...at])).status).toBe(0)
      expect((await harmonydb(['put', 'x', '1', '--space', 'room', ...at])).status).toBe(0)
      const file = folder.in('backup')
      expect((await harmonydb(['backup', file, ...at])).status).toBe(0)
      expect((await harmonydb(['put', 'a', '1', ...at])).status).toBe(0)
      expect((await harmonydb(['restore', file, ...at])).status).toBe(7)
      expect((await harmonydb(['restore', file, '--replace', ...at])).status).toBe(0)
      expect((await harmonydb(['get', 'x', '--space', 'room', ...at])).out).toBe('1\n')

      const status = await statusOf('db', () => true)
      expect(status).toMatchObject({ through: 'peer', cluster: { self: peer.peer, health: 'solo' } })
      for (const path of ['', 'health'])
        expect(await (await fetch(new URL(path, peer.url))).json()).toEqual({ service: 'harmonydb', up: true })
      expect((await fetch(new URL('metrics', peer.url))).status).toBe(404)
      const metrics = await (await fetch((peer as Listening & { metrics?: string }).metrics!)).text()
      for (const line of metrics.trimEnd().split('\n'))
        expect(line).toMatch(/^(# (HELP|TYPE) harmonydb_[a-z_]+ .+|harmonydb_[a-z_]+ [\d.e+-]+)$/)
      expect(metrics).toMatch(/^harmonydb_storage_keys \d+$/m)
      expect(metrics).toContain('harmonydb_cluster_up 1\n')
      expect((await fetch(new URL('nothing', peer.url))).status).toBe(404)

      const stopped = peer.stop('SIGTERM')
      // Monitors ask until the port is closed.
      const answers = new Set<number>()
      while (
        await fetch(new URL('health', peer.url)).then(
          ({ status }) => answers.add(status),
          () => false,
        )
      );
      for (const answer of answers) expect([200, 503]).toContain(answer)
      expect(await stopped).toBe(0)
      expect(peer.err).toBe('')
      expect(existsSync(folder.in('db/.serve.json'))).toBe(false)
      await using db = await openDatabase({ name: 'db', storage: { dir: folder.in('db') } })
      expect(await db.scan({}, { keysOnly: true }).toArray()).toHaveLength(3_001)
    },
    testMsMax,
  )

  test(
    'after kill -9, commands and the next serve find every acknowledged write',
    async () => {
      const peer = await serve('db')
      const at = ['--dir', folder.in('db')]
      expect((await harmonydb(['put', 'kept', '1', ...at])).status).toBe(0)
      await peer.stop('SIGKILL')
      expect(existsSync(folder.in('db/.serve.json'))).toBe(true)
      expect(await harmonydb(['get', 'kept', ...at])).toEqual({ status: 0, out: '1\n', err: '' })
      const next = await serve('db')
      expect(next.peer).toBe(peer.peer)
      expect(await harmonydb(['get', 'kept', ...at])).toEqual({ status: 0, out: '1\n', err: '' })
    },
    testMsMax,
  )

  test(
    'a second serve on the directory or port fails with LOCKED, status 5, and releases everything',
    async () => {
      const peer = await serve('db')
      const port = new URL(peer.url).port
      const again = await spawned(['serve', '--dir', folder.in('db'), '--port', '0'])
      expect(again).toMatchObject({ status: 5, err: expect.stringMatching(/^harmonydb: LOCKED: /) })
      const taken = await spawned(['serve', '--dir', folder.in('other'), '--port', port])
      expect(taken).toMatchObject({ status: 5, err: expect.stringContaining(port) })
      expect((await harmonydb(['put', 'a', '1', '--dir', folder.in('other')])).status).toBe(0)
      expect((await spawned(['signal', '--port', port])).status).toBe(5)
      expect(await peer.stop('SIGINT')).toBe(0)
    },
    testMsMax,
  )

  test(
    'the control endpoint needs a token that only the owner can read',
    async () => {
      const peer = await serve('db', '--web', folder.path)
      const path = folder.in('db/.serve.json')
      expect(statSync(path).mode & 0o777).toBe(0o600)
      expect((await fetch(new URL('db/.serve.json', peer.url))).status).toBe(404)
      const { url, token, pid } = JSON.parse(readFileSync(path, 'utf8')) as { url: string; token: string; pid: number }
      expect(pid).toBe(peer.process.pid)
      const good = { authorization: `Bearer ${token}`, [levelHeader]: `${buildLevel}` }
      expect(await tried(url, {})).toBe('401')
      expect(await tried(url, { authorization: `Bearer ${'0'.repeat(64)}` })).toBe('401')
      expect(await tried(url, { ...good, origin: 'https://evil.example' })).toBe('401')
      for (const frame of [
        Uint8Array.of(),
        Uint8Array.of(255),
        Uint8Array.of(1, 0, 0, 1, 255, 255, 255, 255),
        'text',
      ]) {
        expect(await tried(url, good, frame)).toBe('4400')
      }
      expect(await tried(url, good, new Uint8Array(25 * 1024 * 1024))).toBe('1009')
      expect((await harmonydb(['put', 'a', '1', '--dir', folder.in('db')])).status).toBe(0)
    },
    testMsMax,
  )

  test.skipIf(process.platform === 'win32')(
    'pitfall 17: on a full disk it refuses writes with QUOTA and still reads; no acknowledged record is lost',
    async () => {
      const fileKibMax = 3_000 // too small for the log's third segment
      const dir = folder.in('db')
      const peer = await startServe(built.cli, ['--dir', dir], { fileKibMax })
      running.push(peer)
      const lines = Array.from({ length: 50_000 }, (_, n) => JSON.stringify({ key: ['n', n], value: 'x'.repeat(100) }))
      const { status, err } = await spawned(['import', '-', '--dir', dir], { stdin: lines.join('\n') })
      expect(status).toBe(1)
      const [, count = ''] = /^harmonydb: QUOTA: .*; (\d+) records were imported before that/m.exec(err) ?? []
      expect(Number(count), err).toBeGreaterThan(1_000)
      expect(await harmonydb(['put', 'more', '1', '--dir', dir])).toMatchObject({ status: 1, out: '' })
      const got = await harmonydb(['get', '["n",7]', '--dir', dir, '--consistency', 'local'])
      expect(got).toMatchObject({ status: 0, out: `"${'x'.repeat(100)}"\n` })
      expect(await peer.line(line => eventOf(line, 'paused'), 'a pause')).toMatchObject({ code: 'QUOTA' })
      await peer.stop()
      await using db = await openDatabase({ name: 'db', storage: { dir } })
      const kept = await db.scan({}, { keysOnly: true }).toArray()
      expect(kept.length).toBeGreaterThanOrEqual(Number(count))
      await db.put('more', 1)
    },
    testMsMax,
  )

  /**
   * The HTTP status that refuses the upgrade, or the code that closes the connection after `frame`.
   */
  function tried(url: string, headers: Record<string, string>, frame?: Uint8Array | string): Promise<string> {
    return new Promise(resolve => {
      const socket = new WebSocket(url, { headers })
      socket.on('unexpected-response', (_request, response) => {
        resolve(String(response.statusCode))
        socket.terminate()
      })
      socket.on('error', () => {})
      socket.on('open', () => (frame === undefined ? resolve('open') : socket.send(frame)))
      socket.on('close', code => resolve(String(code)))
    })
  }
})

describe('a peer that does not answer', () => {
  test(
    'fails the command with TIMEOUT, status 4',
    async () => {
      const silent = net.createServer(() => {})
      await new Promise<void>(resolve => silent.listen(0, '127.0.0.1', resolve))
      const mute = new WebSocketServer({ port: 0, host: '127.0.0.1' })
      mute.on('headers', headers => headers.push(`${levelHeader}: ${buildLevel}`))
      try {
        const ended = await Promise.all(
          [silent, mute].map(async (server, i) => {
            const name = `db${i}`
            await (await openDatabase({ name, storage: { dir: folder.in(name) } })).close()
            const { port } = server.address() as net.AddressInfo
            const url = `ws://127.0.0.1:${port}/control`
            writeFileSync(folder.in(`${name}/.serve.json`), JSON.stringify({ pid: 1, url, token: '0'.repeat(64) }))
            return harmonydb(['get', 'a', '--dir', folder.in(name)])
          }),
        )
        for (const { status, err } of ended) {
          expect(status).toBe(4)
          expect(err).toMatch(/^harmonydb: TIMEOUT: /)
        }
      } finally {
        silent.close()
        mute.close()
      }
    },
    testMsMax,
  )
})

describe('serves in one room', () => {
  test(
    'each peer reads what the other wrote, also after that one has left',
    async () => {
      const first = await serveFirst('a', 'shop')
      expect(await joined(first)).toMatchObject({ room: 'shop', members: 1 })
      const second = await serve('b', '--room', 'shop', '--signaling', new URL(first.signal).origin)
      expect(await joined(second)).toMatchObject({ room: 'shop', members: 2 })
      const both = ({ members }: Status): boolean => members.length === 2
      await statusOf('a', both)
      await statusOf('b', both)
      expect((await harmonydb(['put', 'x', '"from a"', '--dir', folder.in('a')])).status).toBe(0)
      expect((await harmonydb(['get', 'x', '--dir', folder.in('b')])).out).toBe('"from a"\n')
      expect((await harmonydb(['put', 'y', '"from b"', '--dir', folder.in('b')])).status).toBe(0)
      expect((await harmonydb(['get', 'y', '--dir', folder.in('a')])).out).toBe('"from b"\n')

      expect(await second.stop('SIGINT')).toBe(0)
      expect((await harmonydb(['put', 'z', '3', '--dir', folder.in('a')])).status).toBe(0)
      // A member's directory without its cluster answers local reads only.
      const alone = ['get', 'x', '--dir', folder.in('b')]
      expect((await harmonydb([...alone, '--consistency', 'local'])).out).toBe('"from a"\n')
      expect(await harmonydb(alone)).toMatchObject({ status: 4, err: expect.stringMatching(/^harmonydb: NO_QUORUM: /) })
    },
    testMsMax,
  )

  test(
    'a wrong secret fails with UNAUTHORIZED, status 8, and does not disturb the room',
    async () => {
      const first = await serveFirst('a', 'shop')
      await joined(first)
      const args = ['serve', '--dir', folder.in('b'), '--port', '0', '--room', 'shop']
      const stranger = await spawned([...args, '--signaling', new URL(first.signal).origin], {
        env: { HARMONYDB_SECRET: 'another secret altogether' },
      })
      expect(stranger.status).toBe(8)
      expect(stranger.err).toMatch(/^harmonydb: UNAUTHORIZED: /m)
      expect((await harmonydb(['put', 'x', '1', '--dir', folder.in('a')])).status).toBe(0)
    },
    testMsMax,
  )

  test(
    'two databases with data: ROOM_CONFLICT, status 7; --discard-local replaces the local data',
    async () => {
      for (const name of ['a', 'b']) {
        await using db = await openDatabase({ name, storage: { dir: folder.in(name) } })
        await db.put('who', name)
      }
      const first = await serveFirst('a', 'shop')
      await joined(first)
      const signaling = ['--signaling', new URL(first.signal).origin]
      const args = ['serve', '--dir', folder.in('b'), '--port', '0', '--room', 'shop', ...signaling]
      const refused = await spawned(args, { env: { HARMONYDB_SECRET: secret } })
      expect(refused).toMatchObject({ status: 7, err: expect.stringContaining('ROOM_CONFLICT') })
      expect((await harmonydb(['get', 'who', '--dir', folder.in('b')])).out).toBe('"b"\n')
      const second = await serve('b', '--room', 'shop', ...signaling, '--discard-local')
      await joined(second)
      expect((await harmonydb(['get', 'who', '--dir', folder.in('b')])).out).toBe('"a"\n')
    },
    testMsMax,
  )

  test(
    'without a majority: NO_QUORUM, status 4, and local reads; it recovers when the others return',
    async () => {
      const first = await serveFirst('a', 'shop')
      await joined(first)
      const signaling = ['--signaling', new URL(first.signal).origin]
      const others = [
        await serve('b', '--room', 'shop', ...signaling),
        await serve('c', '--room', 'shop', ...signaling),
      ]
      await Promise.all(others.map(joined))
      await statusOf('a', status => votersOf(status) === 3)
      expect((await harmonydb(['put', 'x', '1', '--dir', folder.in('a')])).status).toBe(0)
      for (const other of others) await other.stop('SIGKILL')
      await statusOf('a', ({ cluster }) => cluster.health === 'no-quorum')
      const write = await harmonydb(['put', 'x', '2', '--dir', folder.in('a')])
      expect(write).toMatchObject({ status: 4, err: expect.stringMatching(/^harmonydb: NO_QUORUM: /) })
      expect((await harmonydb(['get', 'x', '--dir', folder.in('a')])).status).toBe(4)
      expect((await harmonydb(['get', 'x', '--dir', folder.in('a'), '--consistency', 'local'])).out).toBe('1\n')
      expect((await harmonydb(['status', '--dir', folder.in('a')])).out).toMatch(/^reason +NO_QUORUM: 2 of 3 voters/m)
      await serve('b', '--room', 'shop', ...signaling)
      await statusOf('a', ({ cluster }) => cluster.health === 'ok')
      expect((await harmonydb(['put', 'x', '3', '--dir', folder.in('a')])).status).toBe(0)
      expect((await harmonydb(['get', 'x', '--dir', folder.in('b')])).out).toBe('3\n')
      const gone = (await statusOf('a', () => true)).members.find(({ state }) => !['self', 'connected'].includes(state))
      expect(await harmonydb(['members', 'remove', gone?.id ?? '', '--dir', folder.in('a')])).toMatchObject({
        status: 0,
      })
      const { out } = await harmonydb(['members', '--dir', folder.in('b')])
      expect(out).not.toContain(gone?.id)
      expect(out.trim().split('\n')).toHaveLength(2)
    },
    testMsMax,
  )
})

describe('serve --rules', () => {
  const generated = ['--secret', secret]

  test(
    'admits guests, also after a restart, and shows the public nothing of the cluster',
    async () => {
      const rules = folder.in('rules.mjs')
      writeFileSync(
        rules,
        `export default { version: 4, strict: true, access: 'guest', visitors: true,
          read: () => [['seat']], write: { all: { prefix: 'seat', allow: () => true } } }`,
      )
      expect((await harmonydb(['put', '["seat",1]', 'free', '--dir', folder.in('db')])).status).toBe(0)
      const args = ['--room', 'shop', ...generated, '--rules', rules]
      await initRoom(folder.in('db'), 'shop')
      const host = await serve('db', ...args)
      const address = (host as Listening & { guest?: string }).guest ?? ''
      expect(address).toMatch(/^ws:\/\/127\.0\.0\.1:\d+\/guest#hg1_/)
      await joined(host)
      const proxied = await fetch(new URL('guest.json', host.url), { headers: { 'x-forwarded-proto': 'https, http' } })
      expect(await proxied.json()).toEqual({ guest: address.replace('ws:', 'wss:') })
      const db = await openDatabase({ name: 'page', cluster: { guest: address } })
      expect(await db.get(['seat', 1])).toBe('free')
      await expect(db.get('phone')).rejects.toMatchObject({ code: 'FORBIDDEN' })
      expect(await (await fetch(new URL('health', host.url))).json()).toEqual({ service: 'harmonydb', up: true })
      expect((await fetch(new URL('metrics', host.url))).status).toBe(404)

      const env = { HARMONYDB_SECRET: generated[1] ?? '' }
      const { out } = await spawned(['invite', '--sub', 'ada', '--for', '2h', '--dir', folder.in('db')], { env })
      const ada = await openDatabase({ name: 'page', cluster: { guest: address, token: () => out.trim() } })
      await ada.put(['seat', 2], 'ada')
      expect(await db.get(['seat', 2])).toBe('ada')
      expect((await harmonydb(['revoke', 'invite:ada', '--dir', folder.in('db')])).status).toBe(0)
      await expect(ada.put(['seat', 2], 'eve')).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
      await ada.close()

      await host.stop('SIGINT')
      const reading = db.get(['seat', 1], { timeoutMs: 60_000 })
      await serve('db', ...args, '--port', new URL(host.url).port)
      expect(await reading).toBe('free')
      await db.close()
    },
    testMsMax,
  )

  test('explains which rule decides about a write', async () => {
    const rules = folder.in('explained.mjs')
    const allow = 'async (who, change, read) => (await read.get(change.key)) === null || "not free"'
    writeFileSync(
      rules,
      `export default { version: 1, strict: true, access: 'guest', write: { seats: { prefix: 'seat', allow: ${allow} } } }`,
    )
    const at = ['--dir', folder.in('db')]
    expect((await harmonydb(['put', '["seat",1]', 'null', ...at])).status).toBe(0)
    const explain = (key: string) => harmonydb(['rules', 'explain', rules, 'put', key, 'me', '--as', 'shop:ada', ...at])
    expect(await explain('["seat",1]')).toMatchObject({
      status: 0,
      out: expect.stringContaining('by the rule "seats"'),
    })
    expect(await explain('["seat",2]')).toMatchObject({ out: expect.stringContaining('not free') })
    expect((await explain('phone')).status).not.toBe(0)
    expect(await harmonydb(['get', '["seat",1]', ...at])).toMatchObject({ out: 'null\n' })
  })

  test('explains what is wrong with the rules or the secret', async () => {
    let files = 0
    const refused = async (text: string, ...args: readonly string[]): Promise<string> => {
      // Node loads each file once.
      const rules = folder.in(`rules-${files++}.mjs`)
      writeFileSync(rules, text)
      const place = ['--dir', folder.in('db'), '--port', '0', '--rules', rules]
      const { status, err } = await harmonydb(['serve', ...place, ...args])
      expect(status).not.toBe(0)
      return err
    }
    const room = ['--room', 'shop', ...generated]
    const valid = "export default { version: 1, strict: true, access: 'guest' }"
    expect(await refused(valid)).toContain('--rules needs --room')
    expect(await refused('export const rules = 1', ...room)).toContain('export default')
    expect(await refused('export default { version: 1, reads: 1 }', ...room)).toContain('did you mean "read"?')
    expect(await refused('export default { version: 1 }', ...room)).toContain('strict: true')
    expect(await refused('throw new Error("oops")', ...room)).toContain('oops')
    const phrase = ['--room', 'shop', '--secret', 'correct horse battery staple']
    expect(await refused(valid, ...phrase)).toContain('generated secret')
  })
})

describe('signal', () => {
  test(
    'introduces two peers, and ends in order',
    async () => {
      const signal = new Watched(built.cli, ['signal', '--port', '0', '--json'])
      running.push(signal)
      const listening = await signal.line(line => eventOf(line, 'listening'), 'listening')
      const signaling = ['--signaling', String(listening.signal)]
      const peers = [await serveFirst('a', 'r', ...signaling), await serve('b', '--room', 'r', ...signaling)]
      await Promise.all(peers.map(joined))
      await statusOf('a', ({ members }) => members.length === 2)
      await statusOf('b', ({ members }) => members.length === 2)
      expect((await harmonydb(['put', 'x', '1', '--dir', folder.in('b')])).status).toBe(0)
      expect((await harmonydb(['get', 'x', '--dir', folder.in('a')])).out).toBe('1\n')
      expect(await signal.stop('SIGTERM')).toBe(0)
    },
    testMsMax,
  )
})
