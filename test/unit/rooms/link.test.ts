/** The text of a link. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { base64UrlEncode } from '../../../src/base/base64.ts'
import { ByteWriter } from '../../../src/base/byte-codec.ts'
import { crc32c } from '../../../src/base/checksum.ts'
import { decodeLink, encodeLink } from '../../../src/kv/encoding/link.ts'
import { coreJoin } from '../../../src/kv/ports/join-options.ts'

const room = {
  room: '0123456789abcdef0123',
  secret: 'hs1_abcdefghijklmnopqrstuvwxyz',
  signaling: ['wss://app.example/signal'],
}
const link =
  'hl1_FDAxMjM0NTY3ODlhYmNkZWYwMTIzHmhzMV9hYmNkZWZnaGlqa2xtbm9wcXJzdHV2d3h5egEYd3NzOi8vYXBwLmV4YW1wbGUvc2lnbmFsM68QIQ'

const checked = (writer: ByteWriter): string => `hl1_${base64UrlEncode(writer.u32(crc32c(writer.peek())).finish())}`

function refusalOf(text: string): Error {
  try {
    coreJoin(text)
  } catch (error) {
    expect(error).toMatchObject({ code: 'VALIDATION' })
    return error as Error
  }
  throw new Error(`${text} was accepted`)
}

test('links that people have kept stay valid', () => {
  expect(encodeLink(room)).toBe(link)
  expect(decodeLink(link)).toEqual(room)
})

test('any room makes a link that needs no escaping, and is read from a URL or its fragment', async () => {
  const text = fc.string({ unit: 'grapheme', maxLength: 12 })
  await fc.assert(
    fc.property(fc.record({ room: text, secret: text, signaling: fc.array(text, { maxLength: 3 }) }), given => {
      const made = encodeLink(given)
      expect(encodeURIComponent(made)).toBe(made)
      for (const around of [made, `#${made}`, `https://app.example/?a=b#${made}\n`])
        expect(decodeLink(around)).toEqual(given)
    }),
  )
})

test.each(['#/game/', 'https://app.example/#/game/', '#desk=', '#desk-', '#/join?to=%2F'])(
  'a link is read behind %s',
  route => {
    expect(decodeLink(route + link)).toEqual(room)
  },
)

test('a link whose characters spell the prefix again is read whole', () => {
  // The bytes 86 5d 7f are "hl1_" in base64url.
  const spelling = { ...room, room: 'abc\u0186]\u007f' }
  const [made] = [0, 1, 2]
    .map(pad => encodeLink({ ...spelling, room: 'a'.repeat(pad) + spelling.room }))
    .filter(one => one.lastIndexOf('hl1_') > 0)
  expect(decodeLink(`#/game/${made}`).secret).toBe(room.secret)
})

test('a link with a character changed, missing or added is refused, by an error that repeats none of it', () => {
  for (let at = 0; at < link.length; at++) {
    const [before, after] = [link.slice(0, at), link.slice(at + 1)]
    const changed = [...'Aa0_%'].filter(other => other !== link[at]).map(other => before + other + after)
    for (const damaged of [...changed, before, before + after, `${before}x${link.slice(at)}`])
      expect(refusalOf(damaged).message).toMatch(/^this (is no link of a room|link is damaged)[ -~]{0,80}$/)
  }
})

test('any bytes with a right checksum are a room, or are refused', async () => {
  await fc.assert(
    fc.property(
      fc.uint8Array({ maxLength: 12, max: 8 }),
      bytes => void refusalOf(checked(new ByteWriter().raw(bytes))),
    ),
  )
})

test('fields that a later release adds are skipped', () => {
  const longer = new ByteWriter().text(room.room).text(room.secret).varint(0).text('more')
  expect(decodeLink(checked(longer))).toEqual({ ...room, signaling: [] })
})

test('a link tells the room that its data were copied from, which goes on, from one that has moved', () => {
  const moved = { room: 4, cluster: 'ab'.repeat(16), index: 7, at: 9 }
  for (const former of [[moved], [moved, { ...moved, room: 8, isSplit: true as const }]])
    expect(decodeLink(encodeLink({ ...room, former })).former).toEqual(former)
})

test('a link that would not fit a QR code is not made', () => {
  const signaling = [`wss://app.example/${'a'.repeat(1500)}`]
  expect(() => encodeLink({ ...room, signaling })).toThrow(expect.objectContaining({ code: 'TOO_LARGE' }))
})

test('a link takes no option that would contradict it', () => {
  for (const option of [{ bootstrap: true }, { room: 'other' }, { signaling: [] }])
    expect(() => coreJoin({ link, ...option })).toThrow(/unknown option/)
})
