/** The Noise handshake of pipes, and the messages of paths. */
import * as fc from 'fast-check'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { ByteWriter } from '../../../src/base/byte-codec.ts'
import { crc32c } from '../../../src/base/checksum.ts'
import { hexEncode } from '../../../src/base/hex.ts'
import { x25519, x25519InScript, x25519PublicKey } from '../../../src/base/x25519.ts'
import { decrypt, encrypt, initiate, respond } from '../../../src/engine/mesh/paths/noise.ts'
import { decodePathMessage, encodePathMessage, marker, type PathMessage } from '../../../src/engine/mesh/paths/wire.ts'
import { patterned } from './mesh-kit.ts'

const options = { prologue: patterned(5), psk: patterned(32, 1) }
const begin = () => initiate(options, patterned(32, 2), patterned(3))
const answerTo = (message: Uint8Array) => respond(options, message)?.answer(patterned(32, 3), patterned(4))

function flipped(bytes: Uint8Array, at: number): Uint8Array {
  return bytes.map((byte, i) => (i === at ? byte ^ 1 : byte))
}

describe('Noise', () => {
  it('gives both ends the payloads, the same hash, and a key for each direction', () => {
    const initiation = begin()
    expect(respond(options, initiation.message)?.payload).toEqual(patterned(3))
    const answer = answerTo(initiation.message)!
    const { payload, session } = initiation.finish(answer.message)!
    expect(payload).toEqual(patterned(4))
    expect(answer.session).toEqual({ hash: session.hash, sendKey: session.receiveKey, receiveKey: session.sendKey })
    const sealed = encrypt(session.sendKey, 2 ** 32 + 5, patterned(2))
    expect(decrypt(answer.session.receiveKey, 2 ** 32 + 5, sealed)).toEqual(patterned(2))
    expect([decrypt(session.sendKey, 5, sealed), decrypt(session.receiveKey, 2 ** 32 + 5, sealed)]).toEqual([
      undefined,
      undefined,
    ])
    // Peers of all builds have to compute these bytes.
    expect([session.hash, sealed].map(bytes => hexEncode(bytes))).toMatchInlineSnapshot(`
      [
        "c1ef062edf0fb98b1ee86d0011ccc60d83124022f2dc5da4124213c31bc4bc45",
        "bd87c367905e0e0e816cf0e4a83c2247c249",
      ]
    `)
  })

  it('refuses another key or prologue, and every changed or shortened message', () => {
    const { message } = begin()
    expect(respond({ ...options, psk: patterned(32, 9) }, message)).toBeUndefined()
    expect(respond({ ...options, prologue: patterned(6) }, message)).toBeUndefined()
    const answer = answerTo(message)!.message
    for (let at = 0; at < message.length; at += 5) {
      for (const bad of [flipped(message, at), message.subarray(0, at)]) expect(respond(options, bad)).toBeUndefined()
      for (const bad of [flipped(answer, at), answer.subarray(0, at)]) expect(begin().finish(bad)).toBeUndefined()
    }
  })
})

it('X25519 is the same without OpenSSL, as in browsers, and refuses a point of low order', () => {
  const [one, other] = [patterned(32, 4), patterned(32, 5)]
  const shared = x25519(one, x25519PublicKey(other))
  expect(shared).toHaveLength(32)
  expect(x25519InScript(other, x25519PublicKey(one))).toEqual(shared)
  for (const multiply of [x25519, x25519InScript]) expect(multiply(one, new Uint8Array(32))).toBeUndefined()
})

it('in Node, OpenSSL computes X25519', () => {
  const computing = vi.spyOn(process.getBuiltinModule('node:crypto'), 'diffieHellman')
  onTestFinished(() => computing.mockRestore())
  x25519PublicKey(patterned(32, 4))
  expect(computing).toHaveReturnedTimes(1)
})

describe('the messages of a path', () => {
  const messages: readonly PathMessage[] = [
    { kind: 'data', bytes: Uint8Array.of(marker, 1) },
    { kind: 'negotiation', bytes: patterned(2) },
    { kind: 'from', number: 2 ** 40 },
    ...(['ack', 'ask', 'answer', 'left', 'close'] as const).map(kind => ({
      kind,
      received: { consensus: 300, bulk: 1 },
    })),
  ]

  it('keep their bytes, and are refused with a flipped bit', () => {
    expect(messages.map(message => hexEncode(encodePathMessage(message)))).toMatchInlineSnapshot(`
      [
        "ff00ff010504ec31",
        "ff01001fb0ca688b",
        "ff028080808080206e736833",
        "ff03ac0201ca34fa9e",
        "ff04ac0201008cfa87",
        "ff05ac0201b826bf5a",
        "ff06ac020181af9d38",
        "ff07ac02013905d8e5",
      ]
    `)
    for (const message of messages) {
      const bytes = encodePathMessage(message)
      expect(decodePathMessage(bytes)).toEqual(message)
      for (const at of bytes.keys()) expect(decodePathMessage(flipped(bytes, at))).toBe('malformed')
    }
  })

  it('are decoded without an exception, whatever they hold', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 0, max: 255 }), fc.uint8Array({ maxLength: 20 }), (kind, body) => {
        const writer = new ByteWriter().u8(marker).u8(kind).raw(body)
        const decoded = decodePathMessage(writer.u32(crc32c(writer.peek())).finish())
        expect(decoded === 'skipped').toBe(kind >= 128)
      }),
    )
  })
})
