/** Version 1 of a witness's protocol, and what devices store on it. These bytes never change. */
import { expect, it } from 'vitest'
import { hexEncode } from '../../src/base/hex.ts'
import { type ClusterId, index, timestamp } from '../../src/base/ids.ts'
import { WitnessKeys } from '../../src/engine/cluster/witness/keys.ts'
import { decryptManifest, encryptManifest } from '../../src/engine/cluster/witness/manifest.ts'
import { helloOf, provenName } from '../../src/engine/witness/access.ts'
import { answerCodec, type Codec, requestCodec } from '../../src/engine/witness/wire.ts'
import { answers, base, data, device, entries, log, requests, snapshot } from './witness-samples.ts'

const keys = new WitnessKeys('kitchen', 'hs1_aaffep4oezmv2t6uwiiuisss3h', { fill: bytes => void bytes.fill(9) })
const of = { cluster: 'cc'.repeat(16) as ClusterId, log }

function linesOf<M extends { type: string }>(codec: Codec<M>, messages: readonly M[]): string[] {
  expect(messages.map(codec.encode).map(codec.decode)).toEqual(messages)
  return messages.map(message => `${message.type} ${hexEncode(codec.encode(message))}`)
}

it('requests', () => {
  expect(linesOf(requestCodec, requests)).toMatchInlineSnapshot(`
    [
      "hello 01012001010101010101010101010101010101010101010101010101010101010101014002020202020202020202020202020202020202020202020202020202020202020202020202020202020202020202020202020202020202020202020202020202dddddddddddddddddddddddddddddddd",
      "pull 02050702088180806001",
      "raft 030105ddddddddddddddddddddddddddddddddaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa8180806007020601018180806002cafe",
      "pong 0401",
      "upload 0555555555555555555555555555555555aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa000702ac0202cafe",
      "chunk 06555555555555555555555555555555550402cafe",
      "download 075555555555555555555555555555555504",
      "remove 08aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa",
      "full 0901",
      "seal 0a",
      "dismiss 0bdddddddddddddddddddddddddddddddd01",
    ]
  `)
})

it('answers', () => {
  expect(linesOf(answerCodec, answers)).toMatchInlineSnapshot(`
    [
      "state 0101aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa018180806007020881808060555555555555555555555555555555550942010102cafe0001ddddddddddddddddddddddddddddddddac026401",
      "state 0100000100aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa0800ac026401",
      "state 0100000101aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa0800ac026401",
      "state 0100000102aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa0800ac026401",
      "pulled 0205010702018180806002cafe",
      "raft 0304aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaadddddddddddddddddddddddddddddddd8180806001",
      "ping 04",
      "alive 05",
      "stored 065555555555555555555555555555555504",
      "declined 075555555555555555555555555555555500056c61746572",
      "declined 075555555555555555555555555555555501086f75746461746564",
      "declined 0755555555555555555555555555555555020571756f7461",
      "declined 075555555555555555555555555555555503056c696d6974",
      "chunk 08555555555555555555555555555555550402cafe",
      "refused 090009464f5242494444454e",
      "refused 09010c554e415554484f52495a4544",
      "refused 09021056455253494f4e5f4d49534d41544348",
      "refused 09030551554f5441",
      "refused 09005074686520726f6f6d20686173206d6f76656420746f2061206e6577206c696e6b3a206765742069742066726f6d2074686520646576696365207468617420686173206d6f7665642074686520726f6f6d",
      "refused 0900257468697320646576696365207761732072656d6f7665642066726f6d2074686520726f6f6d",
      "revocation 0a01dddddddddddddddddddddddddddddddd01aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa",
    ]
  `)
})

it('the name of a log, and the proof of access', () => {
  const hello = helloOf(keys.access, data, device)
  expect([provenName(hello, data), hexEncode(hello.signature)]).toMatchInlineSnapshot(`
    [
      "3b47e9cf9e743b8cb3a293ebc3b618b8",
      "63df57b819af593cd2ec6e7a26d5fadd08a364f27e0d42b771daadfbf3a0f483547750758dafeb181e417d0f01580ff265afb1b4b356249fb9bb52b6773cd60d",
    ]
  `)
  expect(provenName({ ...hello, device: log }, data)).toBeUndefined()
})

it('WIT5 an entry, which is authentic only in its place', () => {
  const stored = keys.encryptEntries(of, base, entries, index(6))
  const entry = stored[0]!
  expect(hexEncode(entry.data)).toMatchInlineSnapshot(
    `"0909090909090909090909090909090909090909090909098b5a8ecb5cc5978287bbf29030802cdc76849da2"`,
  )
  expect(keys.decryptEntries(of, base, stored)).toEqual(entries.map(one => ({ ...one, commit: 6 })))
  expect([
    keys.decryptEntries({ ...of, cluster: snapshot as ClusterId }, base, stored),
    keys.decryptEntries({ ...of, log: device }, base, stored),
    keys.decryptEntries(of, { ...base, index: entry.index }, stored),
    keys.decryptEntries(of, { ...base, term: entry.term }, stored),
    keys.decryptEntries(of, base, [{ ...entry, term: base.term }]),
  ]).toEqual(Array(5).fill(undefined))
})

it('a manifest', () => {
  const position = { ...base, at: timestamp(5), epochs: [] }
  const manifest = {
    ...of,
    snapshot,
    address: 'ws://a',
    generation: 3,
    predecessors: [of.cluster],
    position,
    dataBytes: 9,
  }
  const stored = encryptManifest(keys, 3, manifest)
  expect(hexEncode(stored)).toMatchInlineSnapshot(
    `"090909090909090909090909090909090909090909090909895c88f92cebc0a27a2f0cdad6e42e44ec71ff368a4758ab0ad8be130b8d00bb75c70ab58a6d34cae7a837f8fb95df625e150fc8dde471465ca197b13ee01af49e5de4a5f027acf08777c0a0322d12161534da305549a431b50b236e4bda6466"`,
  )
  expect(decryptManifest(keys, stored)).toEqual({ ...manifest, level: 3 })
})
