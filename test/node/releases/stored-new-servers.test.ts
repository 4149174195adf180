/** The directory of a `serve` that has never reached its cluster (WHOLE5). */

import { cpSync, existsSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { type Files, putFiles, readFixture } from '../../released/fixture.ts'
import { secret } from '../../support/room-secret.ts'
import { bundle, eventOf, initRoom, run, runHere, startServe, temporaryFolder } from '../cli-kit.ts'

const folder = temporaryFolder()
const room = ['--room', 'shop', '--secret', secret]
const refusal = 'has not received the data of its room'
let copies = 0

const serve = async (dir: string, ...flags: string[]) => startServe((await bundle()).cli, ['--dir', dir, ...flags])
const backUp = (dir: string, ...flags: string[]) => runHere(['backup', `${dir}.jsonl`, '--dir', dir, ...flags])

function killedServer(): string {
  const dir = folder.in(`copy-${++copies}`)
  cpSync(folder.in('killed'), dir, { recursive: true })
  return dir
}

beforeAll(async () => {
  await (await serve(folder.in('killed'), ...room, '--no-bootstrap')).stop('SIGKILL')
}, 120_000)
afterAll(() => folder.remove())

describe('WHOLE5 a server that has never reached its cluster', { timeout: 120_000 }, () => {
  test('has no backup after a kill', async () => {
    const dir = killedServer()
    expect((await backUp(dir)).err).toContain(refusal)
    expect((await backUp(dir, '--consistency', 'local')).err).toContain(refusal)
    expect(existsSync(`${dir}.jsonl`)).toBe(false)
  })

  test('has none after a stop, until it is served without a room', async () => {
    const dir = folder.in('stopped')
    await (await serve(dir, ...room)).stop()
    expect((await backUp(dir)).err).toContain(refusal)
    await (await serve(dir)).stop()
    expect(await backUp(dir)).toMatchObject({ status: 0 })
  })

  test('has one after a restore', async () => {
    const [source, dir] = [folder.in('source'), killedServer()]
    await runHere(['put', 'last', '500', '--dir', source])
    await backUp(source)
    expect(await runHere(['restore', `${source}.jsonl`, '--dir', dir])).toMatchObject({ status: 0 })
    expect(await backUp(dir)).toMatchObject({ status: 0 })
  })

  describe('has one after it', () => {
    test('has founded the room', async () => {
      const dir = killedServer()
      await initRoom(dir, 'shop')
      const server = await serve(dir, ...room)
      onTestFinished(() => void server.process.kill('SIGKILL'))
      await server.line(line => eventOf(line, 'joined'), 'joined', 60_000)
      await server.stop('SIGKILL')
      expect(await backUp(dir)).toMatchObject({ status: 0 })
    })

    test('was killed with a write in its log', async () => {
      const dir = killedServer()
      const server = await serve(dir)
      await run((await bundle()).cli, ['put', 'a', '1', '--dir', dir]).finally(() => server.stop('SIGKILL'))
      expect(await backUp(dir)).toMatchObject({ status: 0 })
    })

    test.each([
      ['has written to a space', ['put a 1 --space other']],
      ['has written a key and deleted it', ['put a 1', 'delete a']],
    ])('%s', async (_, commands) => {
      const dir = killedServer()
      for (const command of commands)
        expect(await run((await bundle()).cli, [...command.split(' '), '--dir', dir])).toMatchObject({ status: 0 })
      expect(await backUp(dir)).toMatchObject({ status: 0 })
    })
  })

  // Each directory began as that of `killedServer`. Then 0.6 ran on it.
  test.each([
    ['has founded the room', 'founded'],
    ['was killed with a write in its log', 'killed'],
    ['has written to a space', 'space'],
    ['has written a key and deleted it', 'deleted'],
  ])('has one after 0.6 %s', async (_, name) => {
    const copy = folder.in(`copy-${++copies}`)
    putFiles(copy, readFixture<Files>('0.6', 'new-servers'))
    expect(await backUp(join(copy, name))).toMatchObject({ status: 0 })
  })
})
