import { sha256 } from '@noble/hashes/sha2.js'
import { describe, expect, it } from 'vitest'
import { copyBytes } from '../../../src/base/bytes.ts'
import { hexEncode } from '../../../src/base/hex.ts'
import type { PeerId } from '../../../src/base/ids.ts'
import { buildLevel } from '../../../src/base/levels.ts'
import { hashRoom } from '../../../src/base/room-hash.ts'
import { generateSecret, isGeneratedSecret } from '../../../src/base/secret.ts'
import { decodeFrames, type Frame, type FrameType, FrameWriter, linkFeatures } from '../../../src/engine/mesh/frame.ts'
import { Handshake, type HandshakeOptions, type HandshakeStep } from '../../../src/engine/mesh/handshake.ts'
import { makeIdentity } from '../../../src/engine/mesh/identity.ts'
import { deriveRoomKey, lazyRoomKey } from '../../../src/engine/mesh/room-key.ts'
import type { Identity } from '../../../src/engine/mesh/types.ts'
import { secret } from '../../support/room-secret.ts'
import { identityOf, patterned } from './mesh-kit.ts'

const binding = patterned(32, 7)
const key = deriveRoomKey('room', secret)

function optionsOf(identity: Identity, expected: PeerId, changes: Partial<HandshakeOptions> = {}): HandshakeOptions {
  return {
    identity,
    expected,
    kind: 'node',
    roomHash: hashRoom('room'),
    roomKey: () => key,
    nonce: patterned(32, identity.seed[0]),
    instance: patterned(8),
    binding,
    ...changes,
  }
}

type HandshakeFrame = Extract<Frame, { type: 'hello' | 'proof' | 'reject' }>

/** Encodes and decodes a frame. */
function frame(type: FrameType, payload: Uint8Array): HandshakeFrame {
  const writer = new FrameWriter()
  writer.frame(type, payload)
  const decoded = decodeFrames(writer.finish())
  if (!decoded.ok) throw new Error(decoded.detail)
  return decoded.frames[0] as HandshakeFrame
}

const isRefused = (step: HandshakeStep, code = 'UNAUTHORIZED'): boolean =>
  step.kind === 'refused' && step.error.code === code

interface Outcome {
  readonly a: HandshakeStep
  readonly b: HandshakeStep
}

type Tamper = (what: 'hello' | 'proof', from: 'a' | 'b', payload: Uint8Array) => Uint8Array

/** Runs both sides in step, with a man in the middle. */
function run(
  one: HandshakeOptions,
  other: HandshakeOptions,
  tamper: Tamper = (_what, _from, payload) => payload,
): Outcome {
  const a = new Handshake(one)
  const b = new Handshake(other)
  const afterHello = {
    a: a.onFrame(frame('hello', tamper('hello', 'b', b.hello))),
    b: b.onFrame(frame('hello', tamper('hello', 'a', a.hello))),
  }
  const proofOf = (step: HandshakeStep) => (step.kind === 'wait' ? step.proof : undefined)
  const proofs = { a: proofOf(afterHello.a), b: proofOf(afterHello.b) }
  return {
    a: proofs.a && proofs.b ? a.onFrame(frame('proof', tamper('proof', 'b', proofs.b))) : afterHello.a,
    b: proofs.a && proofs.b ? b.onFrame(frame('proof', tamper('proof', 'a', proofs.a))) : afterHello.b,
  }
}

const alice = identityOf('a')
const bob = identityOf('b')
const mallory = identityOf('c')
const pair = (one: Partial<HandshakeOptions> = {}, other: Partial<HandshakeOptions> = {}) =>
  [optionsOf(alice, bob.id, one), optionsOf(bob, alice.id, other)] as const

describe('handshake', () => {
  it('authenticates both sides', () => {
    const { a, b } = run(...pair())
    expect(a).toMatchObject({ kind: 'proven', level: buildLevel, hello: { id: bob.id } })
    expect(b).toMatchObject({ kind: 'proven', level: buildLevel, hello: { id: alice.id } })
  })

  it('refuses a hello or a proof with any changed byte', () => {
    let refused = 0
    for (const what of ['hello', 'proof'] as const) {
      const length = what === 'hello' ? new Handshake(pair()[0]).hello.length : 96
      for (let at = 0; at < length; at++) {
        // Verifying signatures is slow, so every fifth byte must do.
        if (what === 'proof' && at >= 32 && at % 5 !== 0) continue
        let step: HandshakeStep | undefined
        try {
          step = run(...pair(), (kind, from, payload) => {
            if (kind !== what || from !== 'b') return payload
            const changed = copyBytes(payload)
            changed[at] = changed[at]! ^ 1
            return changed
          }).a
        } catch {
          continue // The decoder refused it already.
        }
        expect(step.kind, `${what} byte ${at}`).toBe('refused')
        refused++
      }
    }
    expect(refused).toBeGreaterThan(150)
  })

  it('refuses a wrong secret on both sides, with a rejection code', () => {
    const { a, b } = run(...pair({}, { roomKey: () => deriveRoomKey('room', `${secret}2`) }))
    for (const step of [a, b]) expect(step).toMatchObject({ kind: 'refused', tell: 'unauthorized' })
    expect(isRefused(a) && isRefused(b)).toBe(true)
  })

  it('refuses another room, an unexpected id, an id that does not match its key, and itself', () => {
    expect(isRefused(run(...pair({}, { roomHash: hashRoom('other') })).a)).toBe(true)
    expect(isRefused(run(optionsOf(alice, bob.id), optionsOf(mallory, alice.id)).a)).toBe(true)
    const impostor = { ...mallory, id: bob.id }
    expect(isRefused(run(optionsOf(alice, bob.id), optionsOf(impostor, alice.id)).a)).toBe(true)
    // Its hello has Bob's public key, but it can sign only with its own.
    const thief = { ...bob }
    const afterHello: Tamper = (_what, _from, payload) => {
      Object.assign(thief, { seed: mallory.seed, publicKey: mallory.publicKey })
      return payload
    }
    expect(isRefused(run(optionsOf(alice, bob.id), optionsOf(thief, alice.id), afterHello).a)).toBe(true)
    expect(isRefused(run(optionsOf(alice, bob.id), optionsOf(alice, bob.id)).a)).toBe(true)
    expect(new Handshake(optionsOf(alice, alice.id)).obstacle()?.code).toBe('UNAUTHORIZED')
  })

  it('refuses a link without a binding, and one with different bindings at its ends (man in the middle)', () => {
    expect(new Handshake(optionsOf(alice, bob.id, { binding: new Uint8Array(0) })).obstacle()?.code).toBe(
      'UNAUTHORIZED',
    )
    const { a, b } = run(...pair({}, { binding: patterned(32, 8) }))
    expect(isRefused(a) && isRefused(b)).toBe(true)
  })

  it('refuses reflected frames, and a replayed proof', () => {
    const a = new Handshake(pair()[0])
    expect(isRefused(a.onFrame(frame('hello', a.hello)))).toBe(true)
    // A reflected MAC has the wrong role, even next to a valid signature.
    const b = new Handshake(pair()[1])
    const proofOf = (step: HandshakeStep) => (step as Extract<HandshakeStep, { kind: 'wait' }>).proof
    const again = new Handshake(pair()[0])
    const own = proofOf(again.onFrame(frame('hello', b.hello)))
    const right = proofOf(b.onFrame(frame('hello', again.hello)))
    const reflected = Uint8Array.of(...own.subarray(0, 32), ...right.subarray(32))
    expect(isRefused(again.onFrame(frame('proof', reflected)))).toBe(true)
    expect(again.onFrame(frame('proof', right)).kind).toBe('proven')
    // A replayed proof was made for another nonce.
    let old: Uint8Array | undefined
    run(...pair(), (what, from, payload) => {
      if (what === 'proof' && from === 'b') old = payload
      return payload
    })
    const fresh = new Handshake(optionsOf(alice, bob.id, { nonce: patterned(32, 99) }))
    fresh.onFrame(frame('hello', new Handshake(pair()[1]).hello))
    expect(isRefused(fresh.onFrame(frame('proof', old!)))).toBe(true)
  })

  it('tolerates repeated frames and an early proof, and refuses a second, different hello or proof', () => {
    const [one, other] = pair()
    const a = new Handshake(one)
    const b = new Handshake(other)
    const step = b.onFrame(frame('hello', a.hello))
    const proof = frame('proof', (step as Extract<HandshakeStep, { kind: 'wait' }>).proof)
    expect(a.onFrame(proof).kind).toBe('ignored')
    expect(a.onFrame(frame('hello', b.hello)).kind).toBe('wait')
    expect(a.onFrame(frame('hello', b.hello)).kind).toBe('ignored')
    expect(a.onFrame(proof).kind).toBe('proven')
    expect(a.onFrame(proof).kind).toBe('ignored')
    const changed = new Handshake({ ...other, nonce: patterned(32, 55) })
    expect(isRefused(a.onFrame(frame('hello', changed.hello)))).toBe(true)
    expect(isRefused(a.onFrame(frame('proof', new Uint8Array(96))))).toBe(true)
  })
})

describe('identity and room key', () => {
  it('derives the id from the public key', () => {
    const { id, publicKey } = makeIdentity(patterned(32))
    expect(id).toBe(hexEncode(sha256(publicKey)).slice(0, 32))
  })

  it('generates secrets with a prefix and 130 random bits', () => {
    let next = 0
    const made = generateSecret({ fill: bytes => bytes.set(bytes.map(() => next++ * 7)) })
    expect(made).toMatch(/^hs1_[a-z2-7]{26}$/)
    expect(isGeneratedSecret(made)).toBe(true)
    for (const other of ['hunter2', 'hs1_short', made.toUpperCase(), `${made} `]) {
      expect(isGeneratedSecret(other)).toBe(false)
    }
  })

  it('derives the key from the room and the secret, also for pass phrases, and only once', () => {
    const keys = [
      deriveRoomKey('room', secret),
      deriveRoomKey('room2', secret),
      deriveRoomKey('room', 'pass phrase'),
      deriveRoomKey('room2', 'pass phrase'),
      deriveRoomKey('room', 'pass phrasf'),
    ]
    expect(new Set(keys.map(bytes => bytes.join())).size).toBe(keys.length)
    for (const bytes of keys) expect(bytes.length).toBe(32)
    expect(deriveRoomKey('room', 'pass phrase')).toEqual(keys[2])
    const lazy = lazyRoomKey('room', 'pass phrase')
    expect(lazy()).toBe(lazy())
  })
})

describe('builds', () => {
  const [one, two] = [alice, bob]

  it.each(['auto', 'voter', 'learner', undefined] as const)('the hello tells the role %s', requestedRole => {
    const { a } = run(optionsOf(one, two.id), optionsOf(two, one.id, { requestedRole }))
    expect(a.kind === 'proven' && a.hello.abilities?.requestedRole).toBe(requestedRole)
  })

  it('a link has the level of the other side, and the features of both', () => {
    const { a } = run(optionsOf(one, two.id), optionsOf(two, one.id, { levelMax: 7 }))
    expect(a).toMatchObject({ kind: 'proven', level: buildLevel, hello: { abilities: { levelMax: 7 } } })
    const packs = (step: HandshakeStep) => step.kind === 'proven' && (step.features & linkFeatures.packing) !== 0
    const without = run(optionsOf(one, two.id), optionsOf(two, one.id, { withoutFeatures: linkFeatures.packing }))
    expect([a, without.a, without.b].map(packs)).toEqual([true, false, false])
  })

  it('HAND6: a stranger learns nothing of the level, and cannot call this build old', () => {
    const strict = optionsOf(one, two.id, { levelNeeded: () => buildLevel + 1 })
    expect(run(strict, optionsOf(two, one.id)).a).toMatchObject({ error: { side: 'other' }, tell: 'version' })
    expect(isRefused(run(strict, optionsOf(two, one.id, { roomKey: () => patterned(32) })).a)).toBe(true)
    const step = new Handshake(optionsOf(one, two.id)).onFrame({ type: 'reject', code: 'version', reason: 'reload' })
    expect(isRefused(step, 'VERSION_MISMATCH')).toBe(true)
    expect(step).not.toHaveProperty('error.side')
  })
})
