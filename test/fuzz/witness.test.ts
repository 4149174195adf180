/** The decoders of a witness and its devices never throw, and bound what they allocate. */
import { expect, it } from 'vitest'
import { randomBytes, seededRandom } from '../../src/base/random.ts'
import { defaultLimits } from '../../src/engine/cluster/peer-types.ts'
import { WitnessKeys } from '../../src/engine/cluster/witness/keys.ts'
import { decryptManifest } from '../../src/engine/cluster/witness/manifest.ts'
import { entryBytes } from '../../src/engine/raft/log.ts'
import { provenName } from '../../src/engine/witness/access.ts'
import { answerCodec, type Codec, type Request, requestCodec } from '../../src/engine/witness/wire.ts'
import { answers, data, device, entries, requests } from '../golden/witness-samples.ts'

const random = seededRandom(process.env['SEED'] ?? 'witness')

function damaged(bytes: Uint8Array): Uint8Array {
  const changed = [...bytes]
  do {
    const inserted = random.pick([[], [0], [1], [random.below(256)], [...Array(random.below(10)).fill(255), 15]])
    changed.splice(random.below(changed.length + 1), random.pick([0, 1, 1, 1, 200]), ...inserted)
  } while (random.chance(0.4))
  return Uint8Array.from(changed)
}

it.each<[string, Codec<object>, readonly object[]]>([
  ['request', requestCodec, requests],
  ['answer', answerCodec, answers],
])('a damaged %s is refused, or is another valid one', (_, codec, samples) => {
  const decoded = Array.from({ length: 20_000 }, () => codec.decode(damaged(codec.encode(random.pick(samples)))))
  const valid = decoded.filter(message => message !== undefined)
  expect(valid.length).toBeGreaterThan(1000)
  expect(valid.map(codec.encode).map(codec.decode)).toEqual(valid)
})

it('no random key, signature or manifest is taken', () => {
  const keys = new WitnessKeys('kitchen', 'hs1_aaffep4oezmv2t6uwiiuisss3h', random)
  const some = (length: number) => randomBytes(random, random.pick([length, random.below(length)]))
  for (let n = 0; n < 200; n++) {
    expect(
      provenName({ type: 'hello', version: 1, publicKey: some(32), signature: some(64), device }, data),
    ).toBeUndefined()
    for (const bytes of [some(100), keys.encrypt(Uint8Array.of(3, 0, ...some(100)), 'manifest')])
      expect(decryptManifest(keys, bytes)).toMatchObject({ code: 'CORRUPT' })
  }
})

it('WIT8 an append has no more entries than a leader can send', () => {
  const request = requests.find(({ type }) => type === 'raft') as Request<'raft'>
  const empty = { ...entries[0], data: new Uint8Array(0) }
  const isTaken = (count: number): boolean => {
    const message = { ...request.message, entries: Array(count).fill(empty) }
    return requestCodec.decode(requestCodec.encode({ ...request, message })) !== undefined
  }
  expect([defaultLimits.messageBytesMax / entryBytes(empty), 1_000_000].map(isTaken)).toEqual([true, false])
})
