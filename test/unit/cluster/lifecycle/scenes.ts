/** The situations from which the searches start. */

import { roomHash } from '../../../../src/base/room-hash.ts'
import type { Home } from '../../../../src/engine/cluster/lifecycle/home.ts'
import type { PeerJoin } from '../../../../src/engine/cluster/peer-types.ts'
import { joinOf } from './kit.ts'
import type { Disk, Scene } from './one-peer.ts'
import type { Crowd } from './several-peers.ts'

const statesMax = process.env.DEEP === '1' ? 100_000 : 3000

const at = (status: 'asked' | 'member' | 'left', room: string): Home => ({ status, room: roomHash(room) })
const member = (home: Home): Disk => ({ home, membership: 'shared', hasData: true, cluster: 5 })

const disks = {
  'a new peer': { home: { status: 'none' }, membership: 'alone', hasData: false, cluster: 5 },
  'a lone peer with data': { home: { status: 'none' }, membership: 'alone', hasData: true, cluster: 5 },
  'a member': member(at('member', 'r')),
  'a member of release 0.1': member({ status: 'none' }),
  'a member of another room': member(at('member', 's')),
  'a peer that has left another room': member(at('left', 's')),
  'a peer that waits for the data of another room': {
    home: at('asked', 's'),
    membership: 'blank',
    hasData: false,
    cluster: 5,
  },
} as const satisfies Record<string, Disk>

const joins = {
  plainly: {},
  'with discard-local': { onConflict: 'discard-local' },
  'with merge': { onConflict: 'merge' },
  'in the background': { background: true, bootstrap: false },
  'with a rule for voters': { voting: 'everyone' },
} as const satisfies Record<string, Partial<PeerJoin>>

const rooms = { kin: 'its cluster', other: 'another cluster', empty: 'nobody' } as const

type Named = readonly [name: string, scene: Scene]

function scene(
  disk: keyof typeof disks,
  room: Scene['room'],
  join: keyof typeof joins,
  more: Partial<Scene> = {},
): Named {
  const name = `${disk}${more.role ? ', adopted,' : ''} joins ${join} and finds ${rooms[room]}`
  return [name, { role: 'own', disk: disks[disk], room, join: joinOf(joins[join]), callersMax: 2, ...more }]
}

/** Together they reach every phase. Restarts lead from each disk to most of the others. */
export const usualScenes: readonly Named[] = [
  scene('a new peer', 'empty', 'plainly'),
  scene('a peer that has left another room', 'other', 'with discard-local'),
  scene('a member of another room', 'kin', 'with a rule for voters', { callersMax: 1 }),
  scene('a peer that waits for the data of another room', 'other', 'in the background', { callersMax: 1 }),
  scene('a member of another room', 'other', 'in the background', { role: 'adopted' }),
  scene('a peer that has left another room', 'other', 'with merge', { callersMax: 1 }),
]

const names = <T extends object>(of: T) => Object.keys(of) as (keyof T)[]

export const allScenes: readonly Named[] = names(disks).flatMap(disk =>
  names(rooms).flatMap(room => names(joins).map(join => scene(disk, room, join))),
)

const plain = joinOf()
const founding = joinOf({ bootstrap: true })

/** Only the first is searched to its end. */
export const crowds: readonly (readonly [name: string, crowd: Crowd])[] = [
  ['two peers', { joins: [plain, plain], groupsMax: 2, mayLeave: false }],
  [
    'two peers that leave, of which one may discard its data',
    { joins: [founding, { ...founding, onConflict: 'discard-local' }], groupsMax: 3, mayLeave: true, statesMax },
  ],
  [
    'three founders, of which one is a server',
    { joins: [founding, founding, { ...founding, server: true }], groupsMax: 3, mayLeave: false, statesMax },
  ],
]

export { exploreOne } from './one-peer.ts'
export { exploreSeveral } from './several-peers.ts'
