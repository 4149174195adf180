/** The rules that `docs/operate/deploy.md` prints store a user's documents, and keep others out. */
import { expect, onTestFinished, test } from 'vitest'
import { testHost } from '../../../platform/node/hosting/entry.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { exportsOf, sampleOf } from './guide-kit.ts'

const sample = sampleOf('docs/operate/deploy.md', 'Deploy a host')
const { default: rules, roomOf } = exportsOf<{ default: Rules; roomOf(sub: string): string }>(sample)

test.for(['user_2ada', 'auth0|64ada'])('%s has a private room', async sub => {
  const room = roomOf(sub)
  const host = await testHost(rules, { room, creator: `app:${sub}` })
  onTestFinished(host.close)
  const note = { id: 'a', text: 'Milk' }
  await (await host.as(`app:${sub}`)).collections.notes!.put(note)
  expect(await host.db.collections.notes!.find()).toEqual([note])
  for (const other of ['app:bob', 'app:auth0:7C64ada', `invite:${sub}`])
    await expect(host.as(other).then(db => db.collections.notes!.find())).rejects.toMatchObject({ code: 'FORBIDDEN' })
  await expect(testHost(rules, { room, creator: 'app:bob' })).rejects.toThrow()
})
