/**
 * Guest links are printed on posters, and owners of two releases serve one room. So all that
 * follows from a room's secret and a link's row must stay as it is.
 */
import { expect, onTestFinished, test } from 'vitest'
import { encodePipeFrame } from '../../platform/network/pipe-wire.ts'
import { hexEncode } from '../../src/base/hex.ts'
import { doorName, keeperPlace } from '../../src/engine/mesh/door.ts'
import { noiseOptionsOf } from '../../src/hosting/links/channel.ts'
import { databaseNameOf } from '../../src/hosting/links/link-guest.ts'
import { linkRow, RoomLinks } from '../../src/hosting/links/room-links.ts'
import { changeRow } from '../../src/kv/database/cluster/guest-access.ts'
import { decodeGuestLink, encodeToken } from '../../src/kv/encoding/guest-link.ts'
import { blockedRow } from '../../src/kv/rows/blocked-guests.ts'
import { openLoneCore } from '../support/lone-core.ts'

const links = new RoomLinks({
  room: '0123456789abcdef0123',
  secret: 'hs1_abcdefghijklmnopqrstuvwxyz',
  signaling: ['wss://app.example/signal'],
})
const row = { as: 'user', claims: { role: 'referee' }, nonce: '00112233445566778899aabbccddeeff', since: 5 } as const

test('each kind of link, with its token, its door and the name of its database', () => {
  const all = (['reader', 'visitor', 'user'] as const).map(as => {
    const link = links.linkOf('rita', { ...row, as })
    const decoded = decodeGuestLink(link)
    return [link, encodeToken(decoded), doorName(decoded.door), databaseNameOf(link)]
  })
  expect(all).toEqual([
    [
      'guest1_mr_wiY56ciOMIHJFDAJydmvUxaq6ZG-WYK3zM6ojD4NE28aOhofX2bGu42MvsJIeAARyaXRhFzjHR0vHbYfzNYLBaG0T2wEYd3NzOi8vYXBwLmV4YW1wbGUvc2lnbmFspTknMA',
      'AARyaXRhFzjHR0vHbYfzNYLBaG0T2w',
      'hd1_44dbc68e8687d7d9b1aee3632fb0921e',
      'guest-7ffa6332aab702b799a5',
    ],
    [
      'guest1_mr_wiY56ciOMIHJFDAJydmvUxaq6ZG-WYK3zM6ojD4NE28aOhofX2bGu42MvsJIeAQRyaXRhT93o1wbjFSj7euHTugqN5QEYd3NzOi8vYXBwLmV4YW1wbGUvc2lnbmFsgLW6ow',
      'AQRyaXRhT93o1wbjFSj7euHTugqN5Q',
      'hd1_44dbc68e8687d7d9b1aee3632fb0921e',
      'guest-41493b3ac05aa2ec9f99',
    ],
    [
      'guest1_mr_wiY56ciOMIHJFDAJydmvUxaq6ZG-WYK3zM6ojD4Nan3_I88Kr7tWj5681iZeCAgRyaXRhhysCl55WaOF9T2oewkpb9wEYd3NzOi8vYXBwLmV4YW1wbGUvc2lnbmFsVQwfPQ',
      'AgRyaXRhhysCl55WaOF9T2oewkpb9w',
      'hd1_5a9f7fc8f3c2abeed5a3e7af35899782',
      'guest-c80779af46c80e1f298a',
    ],
  ])
})

test('the passes, the options of Noise, and the frames of a door', () => {
  const { key, door } = decodeGuestLink(links.linkOf('rita', row))
  const { prologue, psk } = noiseOptionsOf(key, door)
  const fields = {
    level: 5,
    relays: true,
    hasWitness: false,
    windowBytes: 6,
    ticket: '7'.repeat(32),
    ownPeer: undefined,
  }
  const offer = encodePipeFrame({ type: 'offer', ...fields, keepers: 3 })
  const open = encodePipeFrame({ type: 'open', pipe: 1, peer: keeperPlace(2) })
  const bytes = [prologue, psk, offer, open].map(one => hexEncode(one))
  expect([links.passOf('users'), links.passOf('crowd'), ...bytes]).toEqual([
    '2bc8d1328ba850c0687bc0ac1d1f368e',
    '2df733013a9f42ff307eb716c2665812',
    '6861726d6f6e7964622067756573742070697065207631',
    '35a46799ce60fe384a966130b778c8665d64e4adcdf29e3002c598f0fec5c2e0',
    '0100000000390000000677777777777777777777777777777777000000000000000000000000000000000005',
    '040000000100000000000000000000000000000002',
  ])
})

test('a stored row gives its link, until the number in the block row is above its own', async () => {
  const core = await openLoneCore()
  onTestFinished(() => core.close())
  const id = 'invite:rita'
  expect(hexEncode(linkRow(id))).toBe('600005696e766974653a72697461')
  await changeRow(core, linkRow(id), [], () => row)
  await changeRow(core, blockedRow(id), [], () => 5)
  expect(await links.list(core)).toEqual([{ id, as: 'user', claims: row.claims, link: links.linkOf('rita', row) }])
  await changeRow(core, blockedRow(id), [], () => 6)
  expect(await links.list(core)).toEqual([])
})
