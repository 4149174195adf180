/** A host with a small heap, and members that take all that their limits allow. */
import { expect, it, vi } from 'vitest'
import { ByteWriter } from '../../../src/base/byte-codec.ts'
import { concatBytes } from '../../../src/base/bytes.ts'
import type { Answer } from '../../../src/hosting/sync/protocol/answers.ts'
import { encodeRequest, type WriteRequest } from '../../../src/hosting/sync/protocol/requests.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import { secret } from '../../support/room-secret.ts'
import { bundle, temporaryFolder, Watched } from '../cli-kit.ts'
import { pipelined, RawGuest } from '../guests/raw-guest.ts'

/** An array of empty maps. Decoded, each of its bytes takes about a hundred. */
function swelling(bytes: number): Uint8Array {
  const maps = Math.floor(bytes / 2)
  const items = new Uint8Array(2 * maps).map((_, i) => (i % 2 === 0 ? 0x0f : 0))
  return concatBytes(new ByteWriter(8).u8(1).u8(0x0d).varint(maps).finish(), items)
}

const writeOf = (number: number, ...values: readonly Uint8Array[]): WriteRequest => ({
  type: 'write',
  number,
  serial: number,
  startVersion: 0,
  idempotencyKey: undefined,
  ops: values.map((value, i) => ({ type: 'put', key: encodeKey(['k', i]), value })),
  checks: [],
  ranges: [],
})

const limitIn = (answer: Answer | undefined): string | undefined =>
  answer?.type === 'error' ? (/\(limit (\w+)\)/.exec(answer.message)?.[1] ?? answer.code) : answer?.type

it('each limit of members refuses, and the host lives on, under a heap of 256 MiB', async () => {
  const folder = temporaryFolder()
  const program = `
    import { createServer } from 'node:http'
    const { createHost } = await import(${JSON.stringify((await bundle()).host)})
    const allow = async (who, { value }) => {
      await new Promise(resolve => setTimeout(resolve, 100))
      return value === undefined
    }
    const rules = {
      version: 1,
      strict: true,
      visitors: true,
      access: () => 'member',
      write: { slow: { prefix: ['k'], allow } },
      guests: { limits: { ruleMs: 60_000 } },
      members: { write: 'allow', limits: { requestsPerSecond: 0.01, bytesPerSecond: 0.01, busyMsBurst: 1e6 } },
    }
    const host = await createHost({ dir: ${JSON.stringify(folder.path)}, key: '${secret}', rules })
    await host.rooms.create('a')
    await host.use('a', db => db.put('large', new Uint8Array(4_000_000)))
    const server = createServer().listen(0, '127.0.0.1', () => console.log(server.address().port))
    host.attach(server, { path: '/db' })`
  const child = new Watched('--max-old-space-size=256', ['--input-type=module', '-e', program])
  const members: RawGuest[] = []
  try {
    await vi.waitFor(() => expect(child.lines, child.err).toHaveLength(1), { timeout: 60_000 })
    const member = async (): Promise<RawGuest> => {
      members.push(await RawGuest.in(`ws://127.0.0.1:${child.lines[0]}/db/rooms/a/guest`, 'admitted'))
      return members.at(-1)!
    }
    /** Sends one request after the other, until a limit refuses one. */
    const firstLimit = async (requestOf: (number: number) => Parameters<RawGuest['ask']>[0]) => {
      const one = await member()
      for (let number = 1; ; number++) {
        const answer = await one.ask(requestOf(number))
        one.received.length = 0
        if (answer === undefined || (answer.type === 'error' && answer.retryable)) return [number, limitIn(answer)]
      }
    }

    const half = swelling(500_000)
    const writers = [await member(), await member(), await member()]
    const answers = await Promise.all(writers.map(one => one.ask(writeOf(1, half, half))))
    for (const answer of answers) expect(answer, child.err).toMatchObject({ type: 'error' })

    const large = encodeValue(new Uint8Array(600_000))
    expect(limitIn(await (await member()).ask(writeOf(1, large)))).toBe('valueBytes')
    expect(await (await member()).ask(writeOf(1, large, large))).toBeUndefined()
    expect(await firstLimit(number => ({ type: 'rows', number, after: undefined }))).toEqual([10, 'bytesPerSecond'])
    const tooLarge = writeOf(1, large)
    const flood = await member()
    for (let number = 1; number <= 40; number++) {
      // A host disconnects a client that has over 3 MiB unanswered, which is five of these.
      if (number > 4) await flood.answerTo(number - 4)
      flood.send(encodeRequest(pipelined({ ...tooLarge, number })))
    }
    expect(limitIn(await flood.answerTo(40))).toBe('valueBytes')
    expect(await firstLimit(number => ({ type: 'latest', number }))).toEqual([2001, 'requestsPerSecond'])
    expect(limitIn(await (await member()).ask({ type: 'latest', number: 1 })), child.err).toBe('latest')
  } finally {
    for (const one of members) one.end()
    const ended = new Promise(resolve => child.process.once('close', resolve))
    if (child.process.kill('SIGKILL')) await ended
    folder.remove()
  }
})
