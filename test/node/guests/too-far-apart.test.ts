/** LEVEL9 between a page and its host, each against a partner that plays another release. */
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import { openDatabase } from '../../../platform/node/entry.ts'
import type { DatabaseEvent, Transaction } from '../../../src/api/types.ts'
import { ByteWriter } from '../../../src/base/byte-codec.ts'
import { concatBytes } from '../../../src/base/bytes.ts'
import { encodeText } from '../../../src/base/text.ts'
import {
  encodeGuestHello,
  encodeHostHello,
  guestTranscript,
  ownVersions,
  proveGuest,
} from '../../../src/engine/mesh/guest-handshake.ts'
import { makeIdentity } from '../../../src/engine/mesh/identity.ts'
import { decodeHostMessage, encodeHostMessage, type HostMessage } from '../../../src/hosting/sync/protocol/answers.ts'
import { helloType, proofWithOptionsType } from '../../../src/hosting/sync/protocol/requests.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import { strict } from '../../support/open-rules.ts'
import { startHost } from './guest-kit.ts'
import { RawGuest } from './raw-guest.ts'

const refusal = {
  code: 'VERSION_MISMATCH',
  message:
    'this page and its host are more than one release of HarmonyDB apart; reload the page, or update the host. Pending writes stay on the device',
} as const
const outdated = { type: 'outdated', collection: '' }
const { version, versionMin } = ownVersions

const count = async (tx: Transaction): Promise<void> =>
  void tx.put(['count'], ((await tx.get<number>(['count'])) ?? 0) + 1)

async function hosted() {
  const authenticate = vi.fn(async () => ({ sub: 'ada', expiresMs: Date.now() + 600_000 }))
  const rules = {
    ...strict,
    version: 1,
    authenticate,
    read: () => [['count']],
    calls: { count: { args: null, run: count } },
  }
  const host = await startHost(rules)
  onTestFinished(() => host.close())
  return { host, authenticate }
}

/** Greets with these versions, and with a token. Returns the host's last word. */
async function greet(address: string, versions: typeof ownVersions): Promise<HostMessage> {
  const guest = await RawGuest.in(address, 'connected')
  onTestFinished(() => guest.end())
  const visitor = makeIdentity(new Uint8Array(32).fill(7))
  const { publicKey } = visitor
  const hello = encodeGuestHello({ ...versions, publicKey, nonce: new Uint8Array(32), run: '0'.repeat(32) })
  guest.send(concatBytes(Uint8Array.of(helloType), hello))
  await guest.until(() => guest.received.length === 1)
  const first = guest.received[0]!
  if (first.type !== 'hello') return first
  const signed = new ByteWriter().bytes(encodeValue({})).raw(encodeText('token')).finish()
  const proof = proveGuest(visitor, guestTranscript(hello, first.hello), signed)
  guest.send(concatBytes(Uint8Array.of(proofWithOptionsType), proof))
  await guest.until(() => guest.received.length === 2)
  return guest.received[1]!
}

test.each([
  ['two releases behind', { version: version - 2, versionMin: versionMin - 2 }],
  ['two releases ahead', { version: version + 2, versionMin: versionMin + 2 }],
])('a host refuses a page %s, without details and without a look at its token', async (_, versions) => {
  const { host, authenticate } = await hosted()
  expect(await greet(host.address, versions)).toEqual({ type: 'refused', ...refusal })
  expect(authenticate).not.toHaveBeenCalled()
})

test.each([-1, 1])('a host admits a page that is %i release away', async away => {
  const { host, authenticate } = await hosted()
  const versions = { version: version + away, versionMin: versionMin + away }
  expect(await greet(host.address, versions)).toMatchObject({ type: 'welcome' })
  expect(authenticate).toHaveBeenCalledOnce()
})

/** Replaces a message of the real host. Undefined: it passes. */
type Disguise = (message: HostMessage) => Uint8Array | undefined

const releasesAway =
  (away: number): Disguise =>
  message => {
    if (message.type !== 'hello') return undefined
    const versions = { version: version + away, versionMin: versionMin + away }
    const hello = encodeHostHello({ ...versions, peer: '0'.repeat(32) as never, nonce: new Uint8Array(32) })
    return encodeHostMessage({ ...message, hello })
  }

const disguises: Readonly<Record<string, Disguise>> = {
  'refuses the page': () => encodeHostMessage({ type: 'refused', ...refusal }),
  'is two releases ahead': releasesAway(2),
  'is two releases behind': releasesAway(-2),
}

/** A proxy in front of a host, and a page behind it. */
async function site() {
  const { host } = await hosted()
  const [url, key] = host.address.split('#')
  const server = new WebSocketServer({ host: '127.0.0.1', port: 0 })
  await new Promise(resolve => server.once('listening', resolve))
  let disguise: Disguise | undefined
  let replaced = 0
  server.on('connection', near => {
    const far = new WebSocket(url!).on('error', () => {})
    const opened = new Promise(resolve => far.once('open', resolve))
    near.on('message', data => void opened.then(() => far.send(data))).on('close', () => far.close())
    far.on('message', (data: Buffer) => {
      const other = disguise?.(decodeHostMessage(new Uint8Array(data))!)
      if (other !== undefined) replaced++
      near.send(other ?? data)
    })
  })
  const deploy = (next: Disguise | undefined): void => {
    disguise = next
    for (const near of server.clients) near.terminate()
  }
  onTestFinished(() => {
    deploy(undefined)
    server.close()
  })
  const events: DatabaseEvent[] = []
  const open = () =>
    openDatabase({
      name: 'page',
      storage: 'memory',
      cluster: { guest: `ws://127.0.0.1:${(server.address() as AddressInfo).port}/guest#${key}` },
      mutators: { count },
      onEvent: event => void events.push(event),
    })
  return { host, deploy, open, replaced: () => replaced, told: () => events.filter(({ type }) => type === 'outdated') }
}

const eventually = (check: () => void) => vi.waitFor(check, { timeout: 15_000, interval: 10 })

test.each(Object.keys(disguises))('an open page keeps its drafts, and is outdated once, if its host %s', async name => {
  const { host, deploy, open, replaced, told } = await site()
  const db = await open()
  onTestFinished(() => db.close())
  deploy(disguises[name])
  await eventually(() => expect(told()).toEqual([outdated]))
  const draft = db.mutate.count()
  await expect(db.get(['count'])).rejects.toMatchObject(refusal)
  await eventually(() => expect(replaced()).toBeGreaterThan(1))
  deploy(undefined)
  await draft.committed
  expect([await host.db.get(['count']), told()]).toEqual([1, [outdated]])
})

test.each(Object.keys(disguises))('a page fails to open, and is outdated, if its host %s', async name => {
  const { deploy, open, told } = await site()
  deploy(disguises[name])
  await expect(open()).rejects.toMatchObject(refusal)
  await eventually(() => expect(told()).toEqual([outdated]))
})

test('another refusal with the same code keeps its message, and does not make the page outdated', async () => {
  const { deploy, open, told } = await site()
  const other = { code: 'VERSION_MISMATCH', message: 'this call needs level 9' } as const
  deploy(() => encodeHostMessage({ type: 'refused', ...other, details: { level: 9 } }))
  await expect(open()).rejects.toMatchObject(other)
  expect(told()).toEqual([])
})
