/** `harmonydb init`, on a stopped directory and through a running server. */
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { generateSecret, openDatabase, startSignalingServer } from '../../../platform/node/entry.ts'
import { secret } from '../../support/room-secret.ts'
import { bundle, eventOf, runHere, startServe, temporaryFolder, type Watched } from '../cli-kit.ts'

const folder = temporaryFolder()
afterAll(() => folder.remove())

const on = (dir: string, ...args: string[]) => runHere([...args, '--dir', folder.in(dir)])
const init = (dir: string, ...flags: string[]) => on(dir, 'init', '--room', 'shop', ...flags)
const refusal = (status: number, text: string) => ({ status, err: expect.stringContaining(text) })
const event = (server: Watched, name: string) => server.line(line => eventOf(line, name), name)

async function serve(dir: string, ...flags: string[]) {
  const args = ['--dir', folder.in(dir), '--room', 'shop', '--secret', secret, ...flags]
  const server = await startServe((await bundle()).cli, args)
  onTestFinished(async () => void (await server.stop('SIGKILL')))
  return server
}

describe('on a stopped directory', () => {
  test('it writes a secret that only its owner can read, once', async () => {
    const [file, other] = [folder.in('secret.txt'), folder.in('other.txt')]
    expect(await init('once', '--secret-file', file)).toMatchObject({ status: 0, out: '' })
    const written = readFileSync(file, 'utf8')
    expect(written).toMatch(/^hs1_\w+\n$/)
    if (process.platform !== 'win32') expect(statSync(file).mode & 0o777).toBe(0o600)
    expect(await init('once', '--secret-file', other)).toMatchObject(refusal(7, 'EXISTS'))
    expect(await on('once', 'init', '--room', 'another')).toMatchObject(refusal(7, 'EXISTS'))
    expect((await init('second', '--secret-file', file)).status).toBe(0)
    expect([readFileSync(file, 'utf8'), existsSync(other)]).toEqual([written, false])
  })

  test('a wrong argument creates no room', async () => {
    writeFileSync(folder.in('short.txt'), 'short\n')
    expect(await init('wrong', '--secret-file', folder.in('short.txt'))).toMatchObject(refusal(2, 'secret must be'))
    expect(await init('wrong', '--secret-file', folder.in('no/file'))).toMatchObject(refusal(2, 'cannot be written'))
    expect(await on('wrong', 'init', '--room', '')).toMatchObject(refusal(2, 'room must be'))
    expect((await init('wrong')).status).toBe(0)
  })

  test('restore names it, and an app then joins with the restored data', async () => {
    await on('source', 'put', 'ticket', '500')
    await on('source', 'backup', folder.in('shop.backup'))
    expect((await on('restored', 'restore', folder.in('shop.backup'))).err).toMatch(/harmonydb init .*\n$/)
    expect((await init('restored')).status).toBe(0)
    expect((await on('restored', 'restore', folder.in('shop.backup'), '--replace')).err).not.toContain('init')
    await using db = await openDatabase({ name: 'shop', storage: { dir: folder.in('restored') } })
    await db.cluster.join({ room: 'shop', secret, signaling: [] })
    expect(await db.get('ticket')).toBe(500)
  })

  test('a database that has shared its room, or holds the link of one, is in a room', async () => {
    const open = (dir: string, cluster?: string) =>
      openDatabase({ name: 'shop', storage: { dir: folder.in(dir) }, cluster, onEvent() {} })
    const shared = await open('shared')
    const link = await shared.cluster.share({ via: [] })
    await shared.close()
    await (await open('invited', link)).close()
    for (const dir of ['shared', 'invited']) expect(await init(dir)).toMatchObject(refusal(7, 'EXISTS'))
  })
})

describe('through a running server', { timeout: 120_000 }, () => {
  test('the server waits for it, and confirms nothing before, although it has data', async () => {
    await on('lone', 'put', 'ticket', '500')
    const server = await serve('lone')
    expect((await event(server, 'waiting')).message).toContain('harmonydb init')
    expect(await on('lone', 'add', 'ticket', '1')).toMatchObject({
      status: 4,
      err: expect.stringMatching(/NO_QUORUM.*harmonydb init/),
    })
    writeFileSync(folder.in('foreign.txt'), generateSecret())
    expect(await init('lone', '--secret-file', folder.in('foreign.txt'))).toMatchObject(refusal(2, 'another secret'))
    expect(await init('lone', '--secret-file', folder.in('new.txt'))).toMatchObject(refusal(2, 'no new secret'))
    expect(existsSync(folder.in('new.txt'))).toBe(false)
    expect(await on('lone', 'init', '--room', 'shpo')).toMatchObject(refusal(2, 'waits for the room "shop"'))

    expect((await init('lone')).status).toBe(0)
    await event(server, 'joined')
    expect(await on('lone', 'add', 'ticket', '1')).toMatchObject({ out: '501\n' })
    expect(await init('lone')).toMatchObject(refusal(7, 'EXISTS'))
  })

  test('among declared servers, it names the one with data, and succeeds only there', async () => {
    const signal = await startSignalingServer({ port: 0 })
    onTestFinished(() => signal.close())
    await on('b', 'put', 'ticket', '500')
    const start = (dir: string) => serve(dir, '--servers', '3', '--signaling', signal.url)
    const [a, b] = await Promise.all([start('a'), start('b')])
    await a.line(line => line.includes('2 of 3') || undefined, 'the link')
    expect(await init('a')).toMatchObject(refusal(7, `the server ${b.peer} has data and no room`))
    const c = await start('c')
    expect((await init('b')).status).toBe(0)
    for (const server of [a, b, c]) await event(server, 'joined')
    expect(await init('c')).toMatchObject(refusal(7, 'EXISTS'))
    expect(await on('c', 'get', 'ticket')).toMatchObject({ out: '500\n' })
  })
})
