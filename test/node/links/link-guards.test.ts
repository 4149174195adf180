/**
 * What protects a room and its guests from a dishonest server, from holders of guest links, and
 * from owners that are behind. Each test starts its own server, and plays the dishonest part
 * itself.
 */
import { cpSync, rmSync } from 'node:fs'
import { describe, expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { startSignalingServer } from '../../../platform/node/entry.ts'
import { concatBytes } from '../../../src/base/bytes.ts'
import { peerId } from '../../../src/base/ids.ts'
import { encodeText } from '../../../src/base/text.ts'
import { keeperPlace } from '../../../src/engine/mesh/door.ts'
import {
  encodeGuestHello,
  encodeHostHello,
  guestTranscript,
  isHostProof,
  ownVersions,
  proveGuest,
  proveHost,
} from '../../../src/engine/mesh/guest-handshake.ts'
import { deriveGuestIdentity } from '../../../src/engine/mesh/guest-key.ts'
import { makeIdentity } from '../../../src/engine/mesh/identity.ts'
import { movedRoom } from '../../../src/hosting/sync/protocol/access.ts'
import { decodeHostMessage, encodeHostMessage, type HostMessage } from '../../../src/hosting/sync/protocol/answers.ts'
import { tooFarApart, withHandshakeOptions } from '../../../src/hosting/sync/protocol/handshake-options.ts'
import { helloType, proofWithOptionsType } from '../../../src/hosting/sync/protocol/requests.ts'
import { decodeGuestLink, encodeGuestLink, encodeToken } from '../../../src/kv/encoding/guest-link.ts'
import { decodeLink } from '../../../src/kv/encoding/link.ts'
import { codeOf } from '../../support/outcomes.ts'
import { refusal } from '../../support/refusal.ts'
import { until } from '../../support/waiting.ts'
import { temporaryFolder } from '../cli-kit.ts'
import { RawClient } from '../cloudflare/raw-client.ts'
import { errorsOf, game, healthOf, local, mutators, startRoom, startServer, withAddress } from './link-kit.ts'
import { doorOfLink, knock, type PipeEnd, passOf, pipeTo, poseAsKeeper, startTap } from './pipe-kit.ts'

const rita = { as: 'user', name: 'rita' } as const
const visitor = makeIdentity(new Uint8Array(32).fill(7))
const nonce = new Uint8Array(32)
const helloOf = (versions = ownVersions) =>
  encodeGuestHello({ ...versions, publicKey: visitor.publicKey, nonce, run: '0'.repeat(32) })
const hostHello = (versions = ownVersions) => encodeHostHello({ ...versions, peer: peerId('1'.repeat(32)), nonce })
const farAhead = { version: 900, versionMin: 899 }

/** Sends a hello, and returns the answer with the transcript of this pipe. */
async function greet(end: PipeEnd, own: Uint8Array) {
  end.send(concatBytes(Uint8Array.of(helloType), own))
  await until(() => end.received.length > 0, "the host's hello")
  const { hello, proof } = decodeHostMessage(end.received[0]!) as HostMessage & { type: 'hello' }
  return { proof, transcript: guestTranscript(own, hello, end.binding) }
}

/** The first byte of each message that guests have sent on these pipes. */
const typesIn = (ends: readonly PipeEnd[]) => new Set(ends.flatMap(({ received }) => received.map(([type]) => type)))

const ended = (ends: readonly PipeEnd[], count: number) =>
  until(() => ends.filter(({ isClosed }) => isClosed).length >= count, 'the guest leaves the pipe')

describe('the server', () => {
  test('GRANT1 sees no data, argument, name, claim or token', async () => {
    const tap = await startTap(await startServer())
    const say = { args: z.string(), run: () => 'canary-result' }
    const { ada, open } = await startRoom({ via: tap.via, rules: { ...game, calls: { say } }, compress: false })
    await ada.put('canary-key', 'canary-value')
    const link = await ada.cluster.guestLink({ as: 'user', name: 'canary-name', claims: { role: 'canary-claim' } })
    const guest = await open('guest', { link, compress: false })
    expect([await guest.get('canary-key'), await guest.call['say']!('canary-argument')]).toEqual([
      'canary-value',
      'canary-result',
    ])
    const seen = Buffer.concat(tap.seen)
    const { key, mac } = decodeGuestLink(link)
    expect(seen.includes(doorOfLink(link))).toBe(true)
    for (const hidden of ['canary', encodeToken(decodeGuestLink(link)), Buffer.from(key), Buffer.from(mac)])
      expect(seen.includes(hidden)).toBe(false)
  })

  test("GRANT7 gets no token by ending a victim's pipe and relaying the handshake to an owner", async () => {
    const { ada, full, open } = await startRoom()
    const link = await ada.cluster.guestLink(rita)
    const diverted = withAddress(link, await startServer())
    const relayed: (string | undefined)[] = []
    await open('rita', { link: diverted })
    const { ends } = await poseAsKeeper(diverted, passOf(full, link), async (near, hello) => {
      const far = await pipeTo(link, bytes => {
        relayed.push(decodeHostMessage(bytes)?.type)
        near.send(bytes)
      })
      far.send(hello)
    })
    await ended(ends, 1)
    expect([relayed[0], typesIn(ends)]).toEqual(['hello', new Set([helloType])])
    expect(ada.cluster.guests()).toEqual([])
  })

  test.each([
    ['changes', true],
    ['changes', false],
    ['repeats', true],
    ['repeats', false],
    ['drops', true],
  ])('only ends the pipe if it %s a frame; from the guest: %s', async (what, fromGuest) => {
    const { ada, via, open } = await startRoom()
    const tap = await startTap(via)
    const guest = await open('rita', { link: withAddress(await ada.cluster.guestLink(rita), tap.via), mutators })
    await guest.call['claim']!(0)
    let isDone = false
    tap.change = ({ frame, isUp }) => {
      if (isDone || frame.type !== 'data' || isUp !== fromGuest) return [frame]
      isDone = true
      if (what === 'changes') return [{ ...frame, bytes: frame.bytes.with(0, frame.bytes[0]! ^ 1) }]
      return what === 'repeats' ? [frame, frame] : []
    }
    const first = guest.mutate.claim(1).committed
    await until(() => isDone, 'a frame passes')
    await Promise.all([first, guest.mutate.claim(2).committed])
    expect(tap.passed.filter(({ frame }) => frame.type === 'open')).toHaveLength(2)
    expect(await ada.scan({ prefix: 'cell' }).toArray()).toMatchObject(Array(3).fill({ value: 'invite:rita' }))
    expect(errorsOf(guest)).toEqual([])
  })

  test('is not admitted if it replays a whole pipe', async () => {
    const { ada, via, open } = await startRoom()
    const tap = await startTap(via)
    const link = await ada.cluster.guestLink(rita)
    const guest = await open('rita', { link: withAddress(link, tap.via) })
    await guest.call['claim']!(1)
    await guest.close()
    await ada.delete(['cell', 1])
    await expect.poll(() => ada.cluster.guests()).toEqual([])

    const [greeting, ...rest] = tap.passed.flatMap(({ frame, isUp }) => (isUp && frame.type === 'data' ? [frame] : []))
    const replay = await RawClient.connect({ via }, doorOfLink(link))
    replay.send({ type: 'open', pipe: greeting!.pipe, peer: keeperPlace(0) })
    replay.send(greeting!)
    await until(() => replay.got('data').length > 0, 'the answer to the greeting')
    for (const frame of rest) replay.send(frame)
    await until(() => replay.got('close').length > 0, 'the end of the pipe')
    expect([replay.got('data').length, ada.cluster.guests(), await ada.get(['cell', 1])]).toEqual([1, [], undefined])
  })
})

describe('a false keeper', () => {
  const lies: Record<string, HostMessage> = {
    ABSENT: { type: 'refused', code: 'ABSENT', message: 'the room was deleted' },
    'a move': { type: 'refused', code: 'UNAUTHORIZED', message: movedRoom().message, details: { hasMoved: true } },
    VERSION_MISMATCH: { type: 'refused', ...tooFarApart },
    'an unsigned hello of a later release': { type: 'hello', hello: hostHello(farAhead), proof: new Uint8Array(64) },
  }

  test.each(Object.keys(lies))('GRANT7 cannot end a copy or its drafts by %s, and the guest moves on', async lie => {
    const { ada, full, open, reopenAda } = await startRoom()
    const link = await ada.cluster.guestLink(rita)
    const guest = await open('rita', { link, mutators })
    await ada.close()
    const draft = guest.mutate.claim(1)
    const { ends } = await poseAsKeeper(link, passOf(full, link), end => end.send(encodeHostMessage(lies[lie]!)))
    await ended(ends, 1)
    expect([guest.cluster.status().health, await guest.get('title', local)]).toEqual(['no-quorum', 'Final'])
    const again = await reopenAda()
    await draft.committed
    expect(await again.get(['cell', 1])).toBe('invite:rita')
    expect(typesIn(ends)).toEqual(new Set([helloType]))
    expect(guest.told.filter(({ type }) => ['error', 'outdated', 'refused'].includes(type))).toEqual([])
  })

  test('a guest does believe a hello of a later release that the room has signed', async () => {
    const { ada, full, open } = await startRoom()
    const link = await ada.cluster.guestLink(rita)
    await ada.close()
    const { room, secret } = decodeLink(full)
    await poseAsKeeper(link, passOf(full, link), (end, bytes) => {
      const hello = hostHello(farAhead)
      const proof = proveHost(deriveGuestIdentity(room, secret), guestTranscript(bytes.subarray(1), hello, end.binding))
      end.send(encodeHostMessage({ type: 'hello', hello, proof }))
    })
    expect(await codeOf(open('rita', { link }))).toBe('VERSION_MISMATCH')
  })

  test('without the pass of this door, it is only one more guest', async () => {
    const { ada, full } = await startRoom()
    const [link, poster] = [await ada.cluster.guestLink(rita), await ada.cluster.guestLink({ as: 'reader' })]
    expect(doorOfLink(poster)).not.toBe(doorOfLink(link))
    for (const pass of [doorOfLink(link).slice(4), passOf(full, poster)])
      expect((await knock(link, pass)).keepers()).toBe(1)
    expect((await knock(link, passOf(full, link))).keepers()).toBe(2)
  })
})

describe('a holder of a link', () => {
  test.each([
    ['of a later release', helloOf(farAhead)],
    ['of a release that is too old', helloOf({ version: 1, versionMin: 1 })],
    ['with further fields', concatBytes(helloOf(farAhead), nonce)],
    ['that is cut short', Uint8Array.of(1)],
  ])('gets the signed hello, and then VERSION_MISMATCH, for a hello %s', async (_, hello) => {
    const link = await (await startRoom()).ada.cluster.guestLink(rita)
    const end = await pipeTo(link)
    const { proof, transcript } = await greet(end, hello)
    expect(isHostProof(proof, transcript, decodeGuestLink(link).key)).toBe(true)
    await ended([end], 1)
    expect(end.received.slice(1).map(decodeHostMessage)).toMatchObject([{ type: 'refused', code: 'VERSION_MISMATCH' }])
  })

  test("is welcomed only with its link's token, and GRANT1 learns nothing of the room", async () => {
    const { ada, full } = await startRoom()
    const link = await ada.cluster.guestLink({ as: 'visitor' })
    const tokens = [encodeToken(decodeGuestLink(link)), '', 'x', await ada.cluster.invite()]
    const [answers, received]: [unknown[], Uint8Array[]] = [[], []]
    for (const token of tokens) {
      const end = await pipeTo(link)
      const { transcript } = await greet(end, helloOf())
      const proof = proveGuest(visitor, transcript, withHandshakeOptions({}, encodeText(token)))
      end.send(concatBytes(Uint8Array.of(proofWithOptionsType), proof))
      const verdict = () => end.received.map(decodeHostMessage).find(one => /welcome|refused/.test(one!.type))
      await until(() => verdict() !== undefined, 'the verdict')
      answers.push(verdict())
      received.push(...end.received)
    }
    expect(answers).toMatchObject([{ type: 'welcome' }, ...Array(3).fill({ type: 'refused', code: 'UNAUTHORIZED' })])
    const known = Buffer.concat([...received, Buffer.from(link.slice('guest1_'.length), 'base64url')])
    const { room, secret } = decodeLink(full)
    for (const hidden of [room, secret, passOf(full, link), Buffer.from(passOf(full, link), 'hex')])
      expect(known.includes(hidden)).toBe(false)
  })

  test("cannot edit its link's kind or name", async () => {
    const { ada, open } = await startRoom()
    const reader = decodeGuestLink(await ada.cluster.guestLink({ as: 'reader' }))
    await ada.cluster.guestLink({ as: 'reader', name: 'other' })
    await ada.cluster.guestLink({ as: 'visitor' })
    const { door } = decodeGuestLink(await ada.cluster.guestLink(rita))
    const edits = [{ as: 'visitor' }, { as: 'user' }, { name: 'other' }, { as: 'visitor', name: 'visitor' }] as const
    const enter = (edit: object) =>
      codeOf(open('eve', { link: encodeGuestLink({ ...reader, ...edit }), storage: 'memory' }))
    for (const edit of [...edits, rita, { ...rita, door }]) expect(await enter(edit)).toBe('UNAUTHORIZED')
    expect(await enter({})).toBe('done')
  })

  test("GRANT3 gets nothing from the revocation of a poster's link on, and other links go on", async () => {
    const { ada, open } = await startRoom()
    const poster = await ada.cluster.guestLink({ as: 'visitor', name: 'poster' })
    const crowd = [await open('one', { link: poster, mutators }), await open('two', { link: poster, mutators })]
    const friend = await open('friend', { link: await ada.cluster.guestLink({ as: 'visitor' }), mutators })
    await ada.cluster.revoke(poster)
    await ada.put('title', 'Later')
    await expect.poll(() => friend.get('title', local)).toBe('Later')
    for (const guest of crowd) {
      await healthOf(guest).toBe('left')
      expect([await guest.get('title', local), await codeOf(guest.call['claim']!(1))]).toEqual([
        'Final',
        'UNAUTHORIZED',
      ])
    }
    // A new device is a new visitor, but has the same link.
    await expect(open('three', { link: poster })).rejects.toMatchObject(refusal('UNAUTHORIZED', 'revoked'))
    expect(ada.cluster.guests()).toHaveLength(1)
  })

  test('DOOR2 keeps neither an owner nor another address out by filling the door', async () => {
    const via = await startServer({ connectionsPerRoomMax: 6, trustProxy: ['127.0.0.1'] })
    const { ada, open, reopenAda } = await startRoom({ via })
    const poster = await ada.cluster.guestLink({ as: 'reader' })
    await ada.close()
    const watcher = await RawClient.connect({ via, headers: { 'x-forwarded-for': '192.0.2.1' } }, doorOfLink(poster))
    await expect.poll(() => watcher.got('offer').at(-1)?.keepers).toBe(0)
    const crowd = [watcher]
    while (crowd.length < 6)
      crowd.push(await RawClient.connect({ via, headers: { 'x-forwarded-for': '192.0.2.1' } }, doorOfLink(poster)))
    await reopenAda()
    expect(await (await open('view', { link: poster })).get('title')).toBe('Final')
    await expect.poll(() => crowd.map(({ closeCode }) => closeCode)).toEqual([...Array(4).fill(undefined), 4409, 4409])
  })

  test("takes only its address's share of an owner's pipes, at each door", async () => {
    const { ada } = await startRoom({ rules: { ...game, guests: { limits: { linksPerAddress: 2 } } } })
    const [poster, link] = [await ada.cluster.guestLink({ as: 'reader' }), await ada.cluster.guestLink(rita)]
    const ends = [await pipeTo(poster), await pipeTo(poster), await pipeTo(poster)]
    expect(ends.map(({ binding }) => binding !== undefined)).toEqual([true, true, false])
    expect((await pipeTo(link)).binding).toBeDefined()
  })
})

describe('an owner that is behind', () => {
  test('DOOR3 admits nobody while it has missed a revocation, and leaves the doors without a quorum', async () => {
    const { ada, full, open, reopenAda } = await startRoom({ role: 'server' })
    const link = await ada.cluster.guestLink(rita)
    const openBob = () => open('bob', { link: full, rules: game, role: 'learner' })
    const { keepers } = await knock(link)
    const before = await openBob()
    await expect.poll(keepers).toBe(2)
    await before.close()
    await ada.cluster.revoke(link)
    await ada.close()
    await expect.poll(keepers).toBe(0)

    const bob = await openBob()
    const guest = await open('rita', { link })
    expect(await codeOf(guest.get('title', { timeoutMs: 300 }))).toBe('TIMEOUT')
    expect([keepers(), bob.cluster.guests()]).toEqual([0, []])
    const again = await reopenAda()
    await healthOf(guest).toBe('left')
    await expect.poll(keepers).toBe(2)
    await again.close()
    await expect.poll(keepers).toBe(0)
  })

  test('a witness from before a revocation revives the link, until it is revoked again', async () => {
    const folder = temporaryFolder()
    const start = (port: number) => startSignalingServer({ port, witness: { dir: folder.in('witness') } })
    let server = await start(0)
    onTestFinished(() => server.close().then(folder.remove))
    const restart = async (between: () => void): Promise<void> => {
      await server.close()
      between()
      server = await start(Number(new URL(server.url).port))
    }
    const { ada, full, open, reopenAda } = await startRoom({ via: `${server.url}/signal`, witness: true })
    const link = await ada.cluster.guestLink(rita)
    await ada.close()
    await restart(() => cpSync(folder.in('witness'), folder.in('backup'), { recursive: true }))
    const again = await reopenAda()
    await again.cluster.revoke(link)
    await again.close()
    await restart(() => {
      rmSync(folder.in('witness'), { recursive: true })
      cpSync(folder.in('backup'), folder.in('witness'), { recursive: true })
    })

    const bob = await open('bob', { link: full, rules: game })
    const guest = await open('rita', { link })
    expect(await guest.get('title', { timeoutMs: 60_000 })).toBe('Final')
    await bob.cluster.revoke(link)
    await healthOf(guest).toBe('left')
  })
})
