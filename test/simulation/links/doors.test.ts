/** No guest at a door reaches another, slows a keeper down, or keeps others out. */
import { type SceneMutation, testScenes } from '../scenes.ts'
import { scenes } from './door-scenes.ts'

const mutation = (name: string, file: string, from: string, to: string, scene: string): SceneMutation => ({
  name,
  file: `platform/network/server/${file}`,
  edits: [[from, to]],
  scene,
})

testScenes('test/simulation/links/door-scenes.ts', scenes, [
  mutation('a guest opens a second pipe', 'relay.ts', ' || pipes.size > 0', '', 'one pipe'),
  mutation('any pass makes a keeper', 'door.ts', ' && doorName(doorOf(pass)) === room', '', 'one pipe'),
  mutation(
    'a door passes signals',
    'rooms.ts',
    'if (client.room.door !== undefined) return',
    'if (false) return',
    'one pipe',
  ),
  mutation(
    'each connection has a rate',
    'door.ts',
    'this.guests.get(client.address) ?? {',
    'undefined ?? {',
    'one rate',
  ),
  mutation("guests use the door's rate", 'relay.ts', 'guests === undefined ? pay', 'true ? pay', 'one rate'),
  mutation('a debt ends with its connection', 'door.ts', ' && paidUntilMs <= nowMs - burstMs', '', 'one rate'),
  mutation('a new connection gets a new burst', 'door.ts', 'nowMs - burstMs', 'nowMs', 'one rate'),
  mutation('one guest fewer is enough', 'door.ts', 'own + 2', 'own + 1', 'DOOR2'),
  mutation('the oldest guest gives way', 'door.ts', '[...most].at(-1)', '[...most].at(0)', 'DOOR2'),
  mutation('nobody gives way to a keeper', 'door.ts', 'isKeeper(arrival) || ', '', 'DOOR2'),
])
