/**
 * Replicas of a member that 0.3 has written. Each folder of the fixture has the device `ada` and
 * its host, whose room began with "free" in the key `seat`.
 */
// @vitest-environment-options { "isolated": "releases/stored-replicas" }
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { HostOptions } from '../../../platform/node/hosting/entry.ts'
import type { Database, DatabaseEvent } from '../../../src/api/types.ts'
import { convertField } from '../../../src/index.ts'
import { type Board, rules } from '../../released/board.ts'
import { storedPorts } from '../../released/board-site.ts'
import { declaring, type Rows, rowsWith } from '../../unit/drafts/migrations.ts'
import { current } from '../any-build.ts'
import { putBack } from './stored-album.ts'

async function started(name: string, options: Partial<HostOptions> = {}) {
  const { site } = putBack('0.3', 'replicas')
  const listener = await site.listen(storedPorts.replicas)
  const host = await site.host(current, `${name}/host`, options, listener)
  const storage = { dir: join(site.folder, name, 'ada') }
  return {
    host,
    enter: <App = Board>(app: object = {}) =>
      site.user<App>(current, 'ada', listener, { storage, offline: false, ...app }),
  }
}

// A later build made this replica. The host restarted, and then 0.3 wrote "old".
test('a replica on which the builds have taken turns has one history', async () => {
  const { enter } = await started('turns')
  const events: string[] = []
  const db = await enter({
    onEvent: ({ type }: DatabaseEvent) => /error|replaced|refused/.test(type) && events.push(type),
  })
  expect([await db.get('seat'), events]).toEqual(['old', []])
})

// The replica has ten commits that the host's directory lacks.
test('a replica is kept from a host that was behind, also when that has passed it', async () => {
  const { host, enter } = await started('behind')
  for (const commits of [0, 30]) {
    await host.use('home', async db => {
      for (let n = 0; n < commits; n++) await db.put('seat', 'bob')
    })
    await using db = await enter()
    await expect(db.get('seat')).rejects.toMatchObject({ code: 'ROOM_CONFLICT' })
  }
})

test('the waiting draft of a deleted room is listed', async () => {
  const { host, enter } = await started('waiting')
  await host.rooms.delete('home')
  await host.rooms.create('home')
  const { drafts } = await enter()
  await expect.poll(() => drafts.current).toMatchObject([{ code: 'ABSENT', args: { list: 'ada', text: 'waits' } }])
})

// A later build changed `first` from "A" to "C" in a draft, while `last` was "B". The preview of
// 0.3 has then stored defaults beside the draft's base.
test('D18 a draft that has a base is converted after 0.3 has shown it', async () => {
  const migrations = { 2: [convertField('first', (first: string) => `${first}.`)] }
  const collections = rowsWith(declaring('first', 'last', 'list'), { migrations })
  const { host, enter } = await started('based', {
    rules: {
      version: 3,
      strict: true,
      collections,
      authenticate: rules.authenticate!,
      access: () => 'member',
      members: { write: 'allow' },
    },
  })
  await host.use('home', room => (room as unknown as Database<Rows>).collections.rows.update('a', {}))
  const db = await enter<Database<Rows>>({ collections, mutators: undefined, offline: true })
  await Promise.all(db.drafts.current!.map(({ committed }) => committed))
  expect(await db.collections.rows.get('a')).toMatchObject({ first: 'C.', last: 'B' })
})
