/** Links and merges with real directories, sockets and processes. */

import { existsSync, readdirSync, writeFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { deleteDatabase, type MergeConflict, openDatabase, startSignalingServer } from '../../../platform/node/entry.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { buildOf } from '../../released/builds.ts'
import { type Files, lastRelease, putFiles, readFixture } from '../../released/fixture.ts'
import { secret } from '../../support/room-secret.ts'
import { firstSeed, isDeep } from '../../support/seeds.ts'
import { sleep } from '../../support/waiting.ts'
import { bundle, eventOf, runHere, startServe, type TemporaryFolder, temporaryFolder, Watched } from '../cli-kit.ts'

let folder: TemporaryFolder
let via: string

beforeEach(async () => {
  folder = temporaryFolder()
  const server = await startSignalingServer({ port: 0 })
  via = `${server.url}/signal`
  return () => server.close()
})

afterEach(() => folder.remove())

const device = (name: string) => ({ name, storage: { dir: folder.in(name) } })

test('a store with a link and conflicts rejoins by itself, opens in the last release, and is deleted whole', async () => {
  await using laptop = await openDatabase(device('laptop'))
  await laptop.put('title', 'Groceries')
  const link = await laptop.cluster.share({ via })
  {
    await using phone = await openDatabase(device('phone'))
    await phone.put('title', 'Shopping')
    const { conflicts } = await phone.cluster.join(link, { onConflict: 'merge' })
    expect(conflicts).toMatchObject([{ key: ['title'], value: 'Shopping', code: 'EXISTS' }])
  }
  {
    await using released = await (await buildOf(lastRelease)).openDatabase(device('phone'))
    expect(await released.scan({}, { consistency: 'local' }).toArray()).toMatchObject([{ value: 'Groceries' }])
  }
  {
    await using phone = await openDatabase(device('phone'))
    await phone.put('milk', 2)
    expect([await laptop.get('milk'), await phone.cluster.share()]).toEqual([2, link])
    expect((await phone.cluster.conflicts().next()).value).toMatchObject({ value: 'Shopping' })
  }
  expect(readdirSync(folder.in('phone')).join()).toMatch(/link\..*merge-2\./)
  await deleteDatabase(device('phone'))
  expect(existsSync(folder.in('phone'))).toBe(false)
})

test.each(['listener', 'console'])('deleting the only voter warns its %s', async where => {
  const told: string[] = []
  using warn = vi.spyOn(console, 'warn').mockImplementation(() => {})
  const onEvent = where === 'listener' ? ({ type }: { type: string }) => void told.push(type) : undefined
  const laptop = await openDatabase({ ...device('laptop'), onEvent })
  const phone = await openDatabase(device('phone'))
  await phone.cluster.join(await laptop.cluster.share({ via }))
  await phone.close()
  await expect.poll(() => laptop.cluster.members().some(({ state }) => state === 'connected')).toBe(false)
  await deleteDatabase(device('laptop'))
  expect([told.includes('quorumLost'), warn.mock.calls.length]).toEqual(where === 'listener' ? [true, 0] : [false, 1])
})

test('a merge heals a second room that 0.2 has made', async () => {
  const room = { room: 'list', secret, bootstrap: true }
  // The phone has founded that room alone, and has written the key `milk`.
  putFiles(folder.path, readFixture<Files>('0.2', 'second-room'))
  await using laptop = await openDatabase({ ...device('laptop'), cluster: { ...room, signaling: via } })
  await laptop.put('tea', 1)
  await using phone = await openDatabase(device('phone'))
  const merged = await phone.cluster.join({ room: 'list', secret, signaling: via, onConflict: 'merge' })
  expect(merged).toEqual({ conflicts: [], hasMore: false })
  for (const db of [laptop, phone]) expect(await db.getMany(['milk', 'tea'])).toEqual([2, 1])
})

test('serve joins by a link as a server, returns there by itself, and prints no secret', async () => {
  await using laptop = await openDatabase(device('laptop'))
  await laptop.put('title', 'Groceries')
  const link = await laptop.cluster.share({ via })
  writeFileSync(folder.in('link'), `https://app.example/#${link}\n`)
  const serve = await startServe((await bundle()).cli, ['--dir', folder.in('serve'), '--link-file', folder.in('link')])
  onTestFinished(() => void serve.process.kill('SIGKILL'))
  expect(await serve.line(line => eventOf(line, 'joined'), 'joined')).toMatchObject({ members: 2 })
  expect(laptop.cluster.members().filter(({ server }) => server)).toMatchObject([{ id: serve.peer }])
  await serve.stop()
  const again = await startServe((await bundle()).cli, ['--dir', folder.in('serve')])
  onTestFinished(() => void again.process.kill('SIGKILL'))
  expect(await again.line(line => eventOf(line, 'joined'), 'joined', 30_000)).toMatchObject({ members: 2 })
  await laptop.close()
  await again.stop()
  expect([...serve.lines, serve.err, ...again.lines, again.err].join()).not.toMatch(/hl1_|hs1_/)
})

test('serve reports a move, and follows it with the new link', async () => {
  await using laptop = await openDatabase(device('laptop'))
  await laptop.put('title', 'Groceries')
  const serveBy = async (link: string) => {
    writeFileSync(folder.in('link'), link)
    const serve = await startServe((await bundle()).cli, [
      '--dir',
      folder.in('serve'),
      '--link-file',
      folder.in('link'),
    ])
    onTestFinished(() => void serve.process.kill('SIGKILL'))
    expect(await serve.line(line => eventOf(line, 'joined'), 'joined', 30_000)).toMatchObject({ members: 2 })
    return serve
  }
  const before = await serveBy(await laptop.cluster.share({ via }))
  const link = await laptop.cluster.move()
  await before.line(line => eventOf(line, 'roomMoved'), 'roomMoved')
  await before.stop()
  const after = await serveBy(link)
  expect(laptop.cluster.members().filter(({ server }) => server)).toHaveLength(1)
  expect(await laptop.get('title')).toBe('Groceries')
  await laptop.close()
  await after.stop()
})

test('a room moves to another witness, and needs the first one no more', async () => {
  const start = (dir: string) => startSignalingServer({ host: '127.0.0.1', port: 0, witness: { dir: folder.in(dir) } })
  const [first, second] = [await start('first'), await start('second')]
  onTestFinished(() => second.close())
  await using laptop = await openDatabase(device('laptop'))
  await using phone = await openDatabase(device('phone'))
  await laptop.put('title', 'Groceries')
  await phone.cluster.join(await laptop.cluster.share({ via: first.url }))
  await laptop.cluster.setWitness(true)
  const link = await laptop.cluster.move({ via: second.url })
  await first.close()
  await laptop.cluster.setWitness(true)
  await laptop.put('new', 1)
  await laptop.close()
  await phone.cluster.join(link)
  expect(await phone.getMany(['title', 'new'])).toEqual(['Groceries', 1])
})

test('a removed device stays out, although its app passes the link at each opening', async () => {
  await using laptop = await openDatabase(device('laptop'))
  const app = { ...device('phone'), cluster: await laptop.cluster.share({ via }) }
  const first = await openDatabase(app)
  await first.cluster.join(app.cluster)
  const { self } = first.cluster.status()
  await first.close()
  await laptop.cluster.remove(self)
  await laptop.put('new', 1)
  for (let opening = 0; opening < 2; opening++) {
    await using phone = await openDatabase(app)
    await expect.poll(() => phone.cluster.status().health, { timeout: 30_000 }).toBe('left')
    expect(await phone.get('new', { consistency: 'local' })).toBeUndefined()
  }
})

test('serve is a server also in the directory of a device that has joined by a link', async () => {
  await using laptop = await openDatabase(device('laptop'))
  {
    await using phone = await openDatabase(device('phone'))
    await phone.cluster.join(await laptop.cluster.share({ via }))
  }
  const serve = await startServe((await bundle()).cli, ['--dir', folder.in('phone')])
  onTestFinished(() => void serve.process.kill('SIGKILL'))
  const voters = () => laptop.cluster.members().flatMap(({ id, role }) => (role === 'voter' ? id : []))
  await expect.poll(voters).toEqual([serve.peer])
  await laptop.close()
  await serve.stop()
})

test('serve with data of its own is refused by the room of a link', async () => {
  await using laptop = await openDatabase(device('laptop'))
  await laptop.put('title', 'Groceries')
  writeFileSync(folder.in('link'), await laptop.cluster.share({ via }))
  const own = device('serve')
  {
    await using db = await openDatabase(own)
    await db.put('title', 'Tools')
  }
  const place = ['--name', own.name, '--dir', own.storage.dir]
  const serve = await startServe((await bundle()).cli, [...place, '--link-file', folder.in('link')])
  onTestFinished(() => void serve.process.kill('SIGKILL'))
  expect(await serve.ended()).toBe(7)
  expect(serve.err).toContain('ROOM_CONFLICT')
})

test.runIf(isDeep)(
  'kill -9, 100 times during merges, loses nothing and doubles nothing',
  async () => {
    const random = seededRandom(`merge ${firstSeed}`)
    const count = 20_000
    const script = folder.in('phone.mjs')
    writeFileSync(
      script,
      `import { openDatabase } from ${JSON.stringify(pathToFileURL((await bundle()).index).href)}
      const [dir, link] = process.argv.slice(2)
      const db = await openDatabase({ name: 'phone', storage: { dir } })
      db.cluster.subscribe(({ merge }) => merge && console.log(merge))
      await db.cluster.join(link, { onConflict: 'merge' })
      console.log('done')`,
    )
    for (let round = 0, kills = 0; kills < 100; round++) {
      const [laptopIn, phoneIn] = [device(`laptop ${round}`), device(`phone ${round}`)]
      const numbers = Array.from({ length: count }, (_, n) => n)
      {
        await using phone = await openDatabase(phoneIn)
        for (let from = 0; from < count; from += 5000)
          await phone.batch(numbers.slice(from, from + 5000).map(n => ({ type: 'put', key: ['k', n], value: n })))
      }
      await using laptop = await openDatabase(laptopIn)
      const differing = numbers.filter(n => n % 1000 === 500)
      const { version } = await laptop.batch(differing.map(n => ({ type: 'put', key: ['k', n], value: 'other' })))
      const link = await laptop.cluster.share({ via })
      const added: number[] = []
      const watching = (async () => {
        for await (const { events } of laptop.watch<number>({ prefix: 'k' }, { since: version }))
          for (const event of events) if (event.type === 'put') added.push(event.value)
      })().catch(() => {})
      const deleted = new Set<number>()
      for (let life = 0, isDone = false; !isDone; life++) {
        const phone = new Watched(script, [phoneIn.storage.dir, link])
        const awaited = life < 8 ? /waiting|adding|done/ : /adding|done/
        await phone.line(line => awaited.test(line) || undefined, 'the merge')
        await sleep(random.below(life < 4 ? 60 : 300))
        await phone.stop('SIGKILL')
        isDone = phone.lines.includes('done')
        if (!isDone) kills++
        const last = added.at(-1)
        if (last !== undefined) await laptop.delete(['k', last]).then(() => deleted.add(last))
      }
      const own = numbers.filter(n => n % 1000 !== 500)
      await expect.poll(() => added.length).toBeGreaterThanOrEqual(own.length)
      expect(added).toEqual(own)
      const found = (await laptop.scan({ prefix: 'k' }).toArray()).map(({ value }) => value)
      expect(found.filter(value => value !== 'other')).toEqual(own.filter(n => !deleted.has(n)))
      await using phone = await openDatabase(phoneIn)
      const conflicts: MergeConflict[] = []
      for await (const conflict of phone.cluster.conflicts()) conflicts.push(conflict)
      expect(conflicts.map(({ value }) => value)).toEqual(differing)
      await laptop.close()
      await watching
    }
  },
  1_800_000,
)

test('INVITE8 the command line writes to the store of a member, and not to one that waits for its room', async () => {
  const laptop = await openDatabase(device('laptop'))
  const link = await laptop.cluster.share({ via })
  await laptop.close()
  await (await openDatabase({ ...device('phone'), cluster: link })).close()
  const buy = (name: string) => runHere(['put', 'seat', '"sold"', '--dir', folder.in(name)])
  expect(await buy('phone')).toMatchObject({ err: expect.stringContaining('NOT_MEMBER') })
  expect(await buy('laptop')).toMatchObject({ status: 0 })
})
