/**
 * WIT8: a witness with a heap of 256 MiB refuses what exceeds its limits, and serves other rooms.
 */
import { afterEach, expect, it } from 'vitest'
import { openDatabase } from '../../../platform/node/entry.ts'
import { createNodeRendezvous } from '../../../platform/node/signaling/client.ts'
import { Channel } from '../../../src/engine/witness/channel.ts'
import { answerCodec, type Request, requestCodec } from '../../../src/engine/witness/wire.ts'
import type { WitnessOffer } from '../../../src/platform.ts'
import { appendOf, deviceId, helloTo, logId, pointOf, uploadOf } from '../../simulation/witnesses/witness-wire.ts'
import { until } from '../../support/waiting.ts'
import { bundle, eventOf, temporaryFolder, Watched } from '../cli-kit.ts'
import { closeAll, toClose } from '../network/signaling-kit.ts'
import { clock, random } from '../network-kit.ts'

afterEach(closeAll)

const mib = 2 ** 20
/** All clients share the bytes of a large request. */
const encoded = new WeakMap<Request, Uint8Array>()
const encode = (request: Request) =>
  encoded.get(request) ?? encoded.set(request, requestCodec.encode(request)).get(request)!

/** Creates a room. The result sends requests, and tells what ended the wait for an answer. */
async function client(url: string, room: number) {
  const offer = await new Promise<WitnessOffer>(resolve => {
    const session = createNodeRendezvous({ url, clock, random }).connect(`r${room}`, deviceId, {
      onMessage() {},
      onState() {},
      onWitness: (_, made) => resolve(made!),
    })
    toClose.push(session.close)
  })
  let heard: (what: string) => void
  const channel = new Channel(
    offer.open(),
    answerCodec,
    { ...requestCodec, encode },
    {
      onMessage: ({ type }) => heard(type),
      onFragment() {},
      onClose: () => heard('closed'),
    },
  )
  const ask = (wanted: string, ...requests: readonly Request[]) =>
    new Promise<string>(resolve => {
      heard = what => [wanted, 'refused', 'closed'].includes(what) && resolve(what)
      for (const request of requests) channel.send(request)
    })
  channel.listen()
  await ask('state', helloTo(room, offer.challenge))
  expect(await ask('raft', ...uploadOf(1, 10), appendOf(1, []))).toBe('raft')
  return ask
}

it('outlasts floods of empty entries, and large ones from many rooms', { timeout: 240_000 }, async () => {
  const folder = temporaryFolder()
  toClose.push(folder.remove)
  const args = ['signal', '--json', '--port=0', '--witness-dir', folder.in('w'), '--witness-room-bytes-max=12MB']
  const child = new Watched((await bundle()).cli, args, { env: { NODE_OPTIONS: '--max-old-space-size=256' } })
  toClose.push(() => child.stop('SIGKILL'))
  const via = String((await child.line(line => eventOf(line, 'listening'), 'listening'))['signal'])
  const db = await openDatabase({ name: 'device', storage: 'memory' })
  toClose.push(() => db.close())
  await db.cluster.share({ via, witness: true })
  await until(() => db.cluster.status().witness === 'ok', 'the witness', 20_000)

  let rooms = 0
  async function crowd(length: number, run: (ask: Awaited<ReturnType<typeof client>>) => Promise<string>) {
    const clients = await Promise.all(Array.from({ length }, () => client(via, rooms++)))
    const [ends] = await Promise.all([Promise.all(clients.map(run)), db.put('rooms', rooms, { timeoutMs: 60_000 })])
    return [...new Set(ends)].sort()
  }
  const one = appendOf(2, [new Uint8Array(0)])
  const entry = { ...pointOf(3), kind: 'command', data: new Uint8Array(0) }
  const empties = (count: number) => ({ ...one, message: { ...one.message, entries: Array(count).fill(entry) } })
  const pull = { type: 'pull', serial: 1, commit: pointOf(1), after: pointOf(1), wantsEntries: true } as const
  const [large, tooLarge] = [8, 20].map(size => appendOf(1, [new Uint8Array(size * mib)]))
  const flood = Array(30).fill(empties(16_384))

  expect(await crowd(1, ask => ask('raft', empties(5_000_000)))).toEqual(['closed'])
  expect(
    await crowd(4, ask =>
      ask('declined', { ...uploadOf(2, 0)[0]!, log: deviceId, replaces: logId, bytes: 2 ** 40 } as Request),
    ),
  ).toEqual(['declined'])
  expect(await crowd(8, ask => ask('pulled', ...flood, pull))).not.toContain('refused')
  expect(await crowd(12, ask => ask('raft', tooLarge!))).not.toContain('raft')
  expect(await crowd(10, ask => ask('pulled', large!, pull))).toContain('pulled')
  expect(await db.get('rooms')).toBe(rooms)
  expect(await (await fetch(new URL('/', via.replace('ws', 'http')))).json()).toMatchObject({ witness: { errors: 0 } })
})
