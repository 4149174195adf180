/** Peers listen first where no stranger speaks, so they have to know which places are public. */
import { expect, it } from 'vitest'
import { announcedHere } from '../../../platform/browser/tabs/presence.ts'
import { meetingsOn } from '../../../src/engine/mesh/meeting.ts'
import { underAllNames } from '../../../src/kv/peer/room/names.ts'
import type { Rendezvous } from '../../../src/platform.ts'

const server: Rendezvous = { connect: () => ({ send() {}, close() {} }) }
const room = 'Büro'

it.each([
  ['Node', (way: Rendezvous) => way],
  ['browsers', announcedHere],
])('the places of a room that strangers know are public in all forms of its name (%s)', (_, wrapped) => {
  const ways = meetingsOn(server, { room, secret: 'hs1_zzzzzzzzzzzzzzzzzzzzzzzzzz' }).map(wrapped)
  expect(underAllNames(ways, room).map(({ isPublic }) => isPublic === true)).toEqual([false, true, false, true])
})
