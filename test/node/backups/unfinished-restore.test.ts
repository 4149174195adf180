/**
 * `serve` and `status` warn of a restore that the last release has left unfinished, until it is
 * finished.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { openDatabase } from '../../../platform/node/entry.ts'
import { secret } from '../../support/room-secret.ts'
import { load } from '../any-build.ts'
import { bundle, eventOf, initRoom, runHere, startServe, temporaryFolder, type Watched } from '../cli-kit.ts'

const folder = temporaryFolder()
afterAll(() => folder.remove())
const whole = folder.in('shop.backup')

beforeAll(async () => {
  await using db = await openDatabase({ name: 'shop', storage: { dir: folder.in('shop') } })
  for (let at = 0; at < 4; at++)
    await db.batch(Array.from({ length: 1000 }, (_, n) => ({ type: 'put', key: [at, n], value: 'x'.repeat(1000) })))
  await db.put('sold', 4000)
  writeFileSync(whole, Buffer.from(await new Response(db.export()).arrayBuffer()))
})

/** Only releases up to 0.10 leave a part of a cut file behind. */
async function restorePart(name: string, space?: string): Promise<void> {
  const bytes = readFileSync(whole)
  const db = await (await load('0.10')).openDatabase({ name, storage: { dir: folder.in(name) } })
  const importing = (space === undefined ? db : db.space(space)).import(
    new Blob([bytes.subarray(0, bytes.length * 0.7)]),
  )
  await expect(importing).rejects.toMatchObject({ code: 'CORRUPT' })
  await db.close()
}

const inDir = (name: string, ...args: string[]) => runHere([...args, '--dir', folder.in(name)])
const warningIn = async (name: string): Promise<unknown> =>
  JSON.parse((await inDir(name, 'status', '--json')).out).warning

test.each([[[]], [['--space', 'hall']]])(
  'status warns until the restore with %j is finished',
  async (space: string[]) => {
    const name = `alone-${space.length}`
    await restorePart(name, space[1])
    const refused = await inDir(name, 'get', '[0,0]', '--timeout-ms', '100', ...space)
    expect(refused.err).toContain('the same file again')
    expect((await inDir(name, 'status')).out).toMatch(/^warning +a restore is unfinished.*"harmonydb restore" again/m)
    expect((await inDir(name, 'restore', whole, ...space)).status).toBe(0)
    expect(await warningIn(name)).toBeUndefined()
  },
)

test('each server of the room warns once, and the restore resumes through one of them', async () => {
  const { cli } = await bundle()
  async function serve(name: string, ...args: string[]) {
    const flags = ['--dir', folder.in(name), '--room', 'shop', ...args]
    const server = await startServe(cli, flags, { env: { HARMONYDB_SECRET: secret } })
    onTestFinished(async () => void (await server.stop()))
    await server.line(line => eventOf(line, 'joined'), 'the join', 60_000)
    await server.line(line => eventOf(line, 'restore'), 'the warning')
    return server
  }
  await restorePart('first')
  await initRoom(folder.in('first'), 'shop')
  const first = await serve('first')
  const second = await serve('second', '--signaling', first.signal)
  expect(await warningIn('second')).toContain('a restore is unfinished')

  expect((await inDir('first', 'restore', whole)).status).toBe(0)
  expect((await inDir('second', 'get', 'sold')).out.trim()).toBe('4000')
  expect([await warningIn('first'), await warningIn('second')]).toEqual([undefined, undefined])
  const warningsOf = ({ lines }: Watched) => lines.filter(line => eventOf(line, 'restore')).length
  expect([first, second].map(warningsOf)).toEqual([1, 1])
})
