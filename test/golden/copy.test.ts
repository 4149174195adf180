/** The rows of a member's replica in format 1. Devices keep them, so these bytes never change. */
import { expect, it } from 'vitest'
import { hexDecode, hexEncode } from '../../src/base/hex.ts'
import { decodeHead, type Head, headOp, reachedIn, sideOf } from '../../src/hosting/sync/replica/replica-layout.ts'
import type { CoreOp } from '../../src/kv/ports/ports.ts'

const textOf = (op: CoreOp): string => `${hexEncode(op.key)} ${op.type === 'put' ? hexEncode(op.value) : ''}`

it('a row has the side and the version of the host', () => {
  const put = { type: 'put', key: Uint8Array.of(0x20, 0x61, 0), value: Uint8Array.of(1, 4) } as const
  expect(
    [
      sideOf(2).op(put, 0x1_0000_0203),
      ...sideOf(3).reached({ version: 0x0102, changed: 0x0102, ancestry: undefined }),
    ].map(textOf),
  ).toEqual(['7102206100 000001000002030104', '7200 00000000000102', '720100000000000102 '])
})

it('the version of a side may be followed by its ancestry', () => {
  const ancestry = [
    { id: 'aa'.repeat(8), first: 1, last: 4 },
    { id: 'bb'.repeat(8), first: 5, last: Number.POSITIVE_INFINITY },
  ]
  const reached = { version: 9, changed: 7, ancestry }
  const stored = '000000000000090702aaaaaaaaaaaaaaaa0104bbbbbbbbbbbbbbbb0500'
  expect(textOf(sideOf(3).reached(reached)[0]!)).toBe(`7200 ${stored}`)
  expect(reachedIn(hexDecode(stored)!)).toEqual(reached)
  expect(reachedIn(hexDecode(stored.slice(0, 14))!)).toEqual({ version: 9, changed: 9, ancestry: undefined })
})

it('the head stays readable', () => {
  const about = { access: 'member', history: 'h' }
  const welcome = {
    id: 'u',
    claims: {},
    version: 1,
    rules: 1,
    rights: 2,
    messageBytes: 3,
    peer: 'p',
    // Releases up to 0.10 have stored this field.
    protocol: 2,
    about,
  }
  const head: Head = {
    owner: { room: 'r', user: 'u', visitor: 'v' },
    admission: { address: 'a', hint: 't', welcome },
    generation: 2,
    ownedFrom: 1,
    history: 'h',
    filling: { history: 'i', after: Uint8Array.of(0x20), version: 4, until: 5 },
  }
  const stored = [
    '010c0706666f726d61740501056f776e65720c0304726f6f6d0a017204757365720a01750776697369746f720a0176096164',
    '6d697373696f6e0c0307616464726573730a01610468696e740a01740777656c636f6d650c090269640a017506636c61696d',
    '730c000776657273696f6e05010572756c657305010672696768747305020c6d657373616765427974657305030470656572',
    '0a01700870726f746f636f6c05020561626f75740c02066163636573730a066d656d62657207686973746f72790a01680a67',
    '656e65726174696f6e0502096f776e656446726f6d050107686973746f72790a01680766696c6c696e670c0407686973746f',
    '72790a01690561667465721101200776657273696f6e050405756e74696c0505',
  ].join('')
  expect(textOf(headOp(head))).toBe(`70 ${stored}`)
  expect(decodeHead(hexDecode(stored)!)).toEqual(head)
})
