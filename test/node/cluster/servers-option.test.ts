/** `servers` and `--servers`: what they refuse, and a server that starts before the others. */
import { writeFileSync } from 'node:fs'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { collection, generateSecret, openDatabase, startSignalingServer } from '../../../platform/node/entry.ts'
import { bundle, eventOf, initRoom, runHere, startServe, temporaryFolder } from '../cli-kit.ts'

const folder = temporaryFolder()
const secret = generateSecret()
const signal = await startSignalingServer({ host: '127.0.0.1', port: 0, witness: { dir: folder.in('witness') } })
const roomOf = (room: string) => ({ room, secret, signaling: `ws://127.0.0.1:${new URL(signal.url).port}/signal` })
afterAll(async () => {
  await signal.close()
  folder.remove()
})

test.for([
  ['--servers 4 --room shop', 'must be 3 or 5'],
  ['--servers 3', '--servers needs --room'],
  ['--servers 3 --link-file link.txt', 'in place of --link-file'],
  ['--servers 3 --room shop --role learner', 'with --role learner'],
  ['--servers 3 --room shop --voters everyone', 'with --voters everyone'],
] as const)('serve refuses %s', async ([flags, why]) => {
  const ended = await runHere(['serve', '--port', '0', '--dir', folder.in('refused'), ...flags.split(' ')])
  expect(ended).toMatchObject({ status: 2, err: expect.stringContaining(why) })
})

/** Returns a function that asks the process for `/ready`. */
async function serve(dir: string, ...flags: string[]) {
  const options = { cwd: folder.path, env: { HARMONYDB_SECRET: secret } }
  const server = await startServe((await bundle()).cli, ['--dir', dir, '--room', 'shop', ...flags], options)
  onTestFinished(async () => {
    expect(await server.stop()).toBe(0)
    // A new server gives up a cluster of its own, but has left none.
    expect(server.lines.filter(line => eventOf(line, 'member')?.change === 'left')).toEqual([])
  })
  return () => fetch(`${server.url}ready`).then(async answer => `${answer.status} ${await answer.text()}`)
}

test('without the flag, there is no /ready', async () => {
  const ready = await serve('plain')
  expect(await ready()).toMatch(/^404 /)
})

test('under --rules, /ready answers 503 until all three run', async () => {
  writeFileSync(folder.in('rules.mjs'), "export default { version: 1, strict: true, access: 'guest' }")
  const flags = ['--servers', '3', '--rules', 'rules.mjs', '--signaling', roomOf('shop').signaling]
  await initRoom(folder.in('a'), 'shop')
  const early = await Promise.all([serve('a', ...flags), serve('b', ...flags)])
  for (const ready of early) expect(await ready()).toBe('503 {"ready":false}')
  for (const ready of [...early, await serve('c', ...flags)])
    await expect.poll(ready, { timeout: 60_000 }).toBe('200 {"ready":true}')
})

test('status and the log give one reason, /ready gives none, and recover says to stop the server', async () => {
  const dir = folder.in('lone')
  const flags = ['--dir', dir, '--room', 'lone', '--servers', '3']
  const server = await startServe((await bundle()).cli, flags, { env: { HARMONYDB_SECRET: secret } })
  onTestFinished(async () => expect(await server.stop()).toBe(0))
  const advising = (line: string) => (line.includes('harmonydb init') ? eventOf(line, 'unready') : undefined)
  const { reason, time } = await server.line(advising, 'the reason')
  expect(reason).toContain('only 1 of 3 servers are connected')
  expect(new Date(time as string).toISOString()).toBe(time)
  expect(await (await fetch(`${server.url}ready`)).json()).toEqual({ ready: false })
  const { out } = await runHere(['status', '--dir', dir])
  expect(out).toContain('servers    3 declared, this one is not ready\n')
  expect(out).toContain(`${reason}\n`)
  const { servers } = JSON.parse((await runHere(['status', '--dir', dir, '--json'])).out)
  expect(servers).toEqual({ declared: 3, ready: false, reason, vacant: 0 })
  const { status, err } = await runHere(['recover', dir, '--yes'])
  expect([status, err]).toEqual([5, expect.stringContaining('stop it first')])
  expect(err).not.toContain('Vitest')
})

const collections = { seats: collection({ schema: z.object({ id: z.string() }), key: 'id' }) }

test.concurrent.for([
  ['no data', {}, undefined],
  ['data', {}, 500],
  ['collections', { collections }, undefined],
  ['drafts', { collections, offline: true }, undefined],
  ['data and new collections', { collections, offline: true }, 500],
] as const)('a server with %s opens alone, and writes once all run', async ([name, options, last], context) => {
  const placeOf = (server: string) => ({ name, storage: { dir: folder.in(`${name} ${server}`) } })
  const open = async (server: string) => {
    const db = await openDatabase({ ...placeOf(server), ...options, cluster: { ...roomOf(name), servers: 3 } })
    context.onTestFinished(() => db.close())
    return db
  }
  if (last !== undefined) {
    const before = await openDatabase(placeOf('a'))
    await before.put('last', last)
    await before.close()
  }
  await initRoom(placeOf('a').storage.dir, name)
  const first = await open('a')
  await context.expect(first.put('last', 1)).rejects.toMatchObject({ code: 'NO_QUORUM' })
  const all = [first, await open('b'), await open('c')]
  const healths = () => all.map(db => db.cluster.status().health)
  await context.expect.poll(healths, { timeout: 60_000 }).toEqual(['ok', 'ok', 'ok'])
  for (const db of all) context.expect(await db.get('last')).toBe(last)
  await first.put('last', 501)
})

test('a server cannot join a room with a witness', async () => {
  const device = await openDatabase({ name: 'device', storage: 'memory' })
  const server = await openDatabase({ name: 'server', storage: 'memory' })
  for (const db of [device, server]) onTestFinished(() => db.close())
  await device.cluster.join({ ...roomOf('witnessed'), bootstrap: true })
  await device.cluster.setWitness(true)
  await expect(server.cluster.join({ ...roomOf('witnessed'), servers: 3 })).rejects.toMatchObject({
    code: 'VALIDATION',
    message: expect.stringContaining('a room with a witness'),
  })
  await device.put('last', 1)
})
