/** The parsers that guest links bring: the link, its token, the query with a pass, and frames. */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { decodePipeFrame, encodePipeFrame } from '../../platform/network/pipe-wire.ts'
import { Door, isKeeper } from '../../platform/network/server/door.ts'
import { decodeJoin, encodeJoin, encodeQueryOptions } from '../../platform/network/signal-wire.ts'
import { base64UrlDecode, base64UrlEncode } from '../../src/base/base64.ts'
import { ByteWriter } from '../../src/base/byte-codec.ts'
import { concatBytes } from '../../src/base/bytes.ts'
import { crc32c } from '../../src/base/checksum.ts'
import { isHarmonyError } from '../../src/base/errors.ts'
import { guestLinkPrefix, isGuestLink } from '../../src/base/guest-link-text.ts'
import { hexEncode } from '../../src/base/hex.ts'
import { seededRandom } from '../../src/base/random.ts'
import { doorName, doorOf, keeperPlace } from '../../src/engine/mesh/door.ts'
import {
  decodeGuestLink,
  decodeToken,
  encodeGuestLink,
  encodeToken,
  linkKinds,
  serversMax,
} from '../../src/kv/encoding/guest-link.ts'
import { decodeLink, encodeLink } from '../../src/kv/encoding/link.ts'
import { thrownBy } from '../support/errors.ts'
import { casesOf } from '../support/seeds.ts'

const runs = { numRuns: casesOf(300) }

const bytesOf = (length: number) => fc.uint8Array({ minLength: length, maxLength: length })
const hex = bytesOf(16).map(bytes => hexEncode(bytes))
const text = fc.string({ unit: 'grapheme', maxLength: 12 })
const tokenFields = { as: fc.constantFrom(...linkKinds), name: text, mac: bytesOf(16) }
const tokens = fc.record(tokenFields, { noNullPrototype: true })
const signaling = fc.array(text, { minLength: 1, maxLength: serversMax })
const links = fc.record({ ...tokenFields, key: bytesOf(32), door: bytesOf(16), signaling }, { noNullPrototype: true })

/** Removes some bytes at some place, and puts others there. */
const edits = fc
  .tuple(fc.nat(), fc.nat(3), fc.uint8Array({ maxLength: 3 }), fc.boolean())
  .map(([place, removed, added, isCut]) => (bytes: Uint8Array) => {
    const at = place % (bytes.length + 1)
    return concatBytes(bytes.subarray(0, at), added, bytes.subarray(isCut ? bytes.length : at + removed))
  })

const bodyOf = (link: string): Uint8Array => base64UrlDecode(link.slice(guestLinkPrefix.length))!.subarray(0, -4)
const checked = (body: Uint8Array): string =>
  guestLinkPrefix + base64UrlEncode(new ByteWriter().raw(body).u32(crc32c(body)).finish())

/** Undefined for a refusal, which is always the same, and so repeats nothing of the link. */
function linkIn(given: string) {
  try {
    return decodeGuestLink(given)
  } catch (error) {
    if (!isHarmonyError(error, 'VALIDATION')) throw error
    expect(error.message).toBe('this link is damaged or incomplete; copy all of it again')
    return undefined
  }
}

describe('a link', () => {
  test('needs no escaping, is read behind any route, and never passes for a full one', () =>
    fc.assert(
      fc.property(links, fc.constantFrom('', '#', '#/game/', '#desk-', 'https://a.example/?b=c#'), (link, route) => {
        const made = encodeGuestLink(link)
        expect(encodeURIComponent(made)).toBe(made)
        expect(decodeGuestLink(`${route}${made}\n`)).toEqual(link)
        expect(thrownBy(() => decodeLink(route + made)).message).toContain('this is a guest link')
      }),
      runs,
    ))

  test('keeps its kind if its characters spell the prefix of the other kind', () => {
    const spelling = (prefix: string) => concatBytes(base64UrlDecode(prefix)!, new Uint8Array(32)).subarray(0, 32)
    const token = { as: 'reader', name: 'reader', mac: new Uint8Array(16) } as const
    const link = { ...token, key: spelling('hl1_'), door: new Uint8Array(16), signaling: ['wss://a.example'] }
    expect(encodeGuestLink(link)).toMatch(/^guest1_hl1_/)
    expect(decodeGuestLink(`#/game/${encodeGuestLink(link)}`)).toEqual(link)
    expect(isGuestLink(`${encodeLink({ room: 'a', secret: 'b', signaling: [] })}guest1_A`)).toBe(false)
  })

  test('is refused if a character is changed or its end is missing', () =>
    fc.assert(
      fc.property(links, fc.nat(), fc.constantFrom(...'Aa0_-'), (link, place, character) => {
        const made = encodeGuestLink(link)
        const at = place % made.length
        expect(linkIn(made.slice(0, at))).toBeUndefined()
        // The last character may have bits that mean nothing.
        expect(linkIn(made.slice(0, at) + character + made.slice(at + 1)) ?? link).toEqual(link)
      }),
      runs,
    ))

  test('with any bytes and their right checksum is refused, or is whole', () =>
    fc.assert(
      fc.property(links, edits, fc.string(), (link, edit, any) => {
        expect(linkIn(guestLinkPrefix + any)).toBeUndefined()
        const found = linkIn(checked(edit(bodyOf(encodeGuestLink(link)))))
        if (found === undefined) return
        expect([found.key.length, found.door.length, found.mac.length]).toEqual([32, 16, 16])
        expect(decodeGuestLink(encodeGuestLink(found))).toEqual(found)
      }),
      runs,
    ))

  test('may have the further fields of a later release, but neither no server nor too many', () =>
    fc.assert(
      fc.property(links, fc.uint8Array(), (link, further) => {
        expect(linkIn(checked(concatBytes(bodyOf(encodeGuestLink(link)), further)))).toEqual(link)
        for (const count of [0, serversMax + 1])
          expect(linkIn(encodeGuestLink({ ...link, signaling: Array(count).fill('a') }))).toBeUndefined()
      }),
    ))
})

test('a token is read back, and any other text is no token or a whole one', () =>
  fc.assert(
    fc.property(tokens, edits, fc.string({ unit: 'binary' }), (token, edit, any) => {
      const made = encodeToken(token)
      expect(decodeToken(made)).toEqual(token)
      expect(decodeToken(base64UrlEncode(concatBytes(base64UrlDecode(made)!, Uint8Array.of(0))))).toBeUndefined()
      for (const found of [any, base64UrlEncode(edit(base64UrlDecode(made)!))].map(decodeToken))
        if (found !== undefined) expect([found.mac.length, decodeToken(encodeToken(found))]).toEqual([16, found])
    }),
    runs,
  ))

test("only a query with the door's own pass, and with pipes, makes a keeper", () =>
  fc.assert(
    fc.property(hex, hex, fc.oneof(hex, fc.string({ unit: 'binary' })), fc.boolean(), (pass, id, other, pipes) => {
      const room = doorName(doorOf(pass))
      const joinWith = (pass: string | undefined) =>
        decodeJoin(encodeJoin(room, id)! + encodeQueryOptions({ pipes, pass, replaces: undefined }))
      expect(joinWith(pass)).toMatchObject({ room, id, pipes, pass })
      expect(isKeeper(joinWith(pass)!)).toBe(pipes)
      for (const wrong of [undefined, other, `${pass}0`, pass.slice(1), pass.toUpperCase(), room.slice(4)]) {
        const join = wrong === pass ? undefined : joinWith(wrong)
        expect(join !== undefined && isKeeper(join)).toBe(false)
      }
    }),
    runs,
  ))

describe('the frames of a door', () => {
  const offers = fc.record({
    type: fc.constant('offer' as const),
    level: fc.nat(0xffff),
    relays: fc.boolean(),
    hasWitness: fc.boolean(),
    windowBytes: fc.nat(),
    ticket: hex,
    ownPeer: fc.option(hex, { nil: undefined }),
    keepers: fc.option(fc.nat(300), { nil: undefined }),
  })
  const opens = fc.record({ type: fc.constant('open' as const), pipe: fc.nat(), peer: hex })

  test('an offer counts up to 15 keepers, and keeps its other fields', () =>
    fc.assert(
      fc.property(offers, offer => {
        const keepers = offer.keepers === undefined ? undefined : Math.min(15, offer.keepers)
        expect(decodePipeFrame(encodePipeFrame(offer))).toEqual({ ...offer, keepers })
      }),
      runs,
    ))

  test('a damaged offer or open is skipped, or is a frame that could have been sent', () =>
    fc.assert(
      fc.property(fc.oneof(offers, opens), edits, (frame, edit) => {
        const found = decodePipeFrame(edit(encodePipeFrame(frame)))
        if (found !== undefined) expect(decodePipeFrame(encodePipeFrame(found))).toEqual(found)
      }),
      runs,
    ))

  test('any open names a keeper if there is one, never a guest, and the indexes name each', () =>
    fc.assert(
      fc.property(opens, fc.nat(15), (open, count) => {
        const door = new Door(seededRandom(1))
        const keepers = Array.from({ length: count }, (_, at) => ({ address: `${at}` }))
        door.add({ address: 'guest' }, false)
        for (const keeper of keepers) door.add(keeper, true)
        const { peer } = decodePipeFrame(encodePipeFrame(open)) as typeof open
        expect(count === 0 ? [undefined] : keepers).toContain(door.keeperAt(peer))
        expect(keepers.map((_, at) => door.keeperAt(keeperPlace(at)))).toEqual(keepers.toReversed())
      }),
      runs,
    ))
})
