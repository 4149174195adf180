/** Members of the rooms of a host, with the tokens of a login. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import type { DatabaseEvent, Transaction } from '../../../src/api/types.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { withAnyArgs } from '../../support/open-rules.ts'
import { patiently } from '../../support/patiently.ts'
import { issuer, newSigner } from '../guests/login-kit.ts'
import { type Hosted, post, startHosted } from '../hosts/hosted-kit.ts'

const signer = newSigner('one')
const mutators = {
  note: (tx: Transaction, text: string) => tx.put('note', text),
  leave: (tx: Transaction) => tx.delete(['member', tx.who.id]),
}
const rules: Rules = {
  version: 1,
  strict: true,
  members: { write: 'allow' },
  logins: { app: { issuer, audience: 'shop', jwks: { keys: [signer.jwk] } } },
  setUp: tx => tx.put(['member', 'app:ada'], true),
  access: async (who, read) => ((await read.get(['member', who.id])) ? 'member' : false),
  calls: withAnyArgs(mutators),
}
const local = { consistency: 'local' } as const

async function enter(hosted: Hosted, room: string, events: DatabaseEvent[] = []) {
  const storage = { dir: join(hosted.dir, 'device') }
  const options = { storage, mutators, onEvent: (event: DatabaseEvent) => events.push(event) }
  const db = await hosted.guest(room, { token: () => signer.token() }, options)
  return db as typeof db & {
    mutate: Record<string, (text: string) => { kept: Promise<void>; committed: Promise<unknown> }>
  }
}

it('a copy opens with a new token while the host is away, and catches up with a room that slept', async () => {
  await using hosted = await startHosted(rules)
  await hosted.host.rooms.create('a')
  const first = await enter(hosted, 'a')
  await first.put('own', 1)
  await first.close()
  await hosted.host.use('a', db => db.put('other', 2))
  let db = first
  await hosted.restart(async () => {
    db = await enter(hosted, 'a')
    expect(await db.getMany(['own', 'other'], local)).toEqual([1, undefined])
  })
  expect(await db.getMany(['own', 'other'])).toEqual([1, 2])
})

it('another room under the same name of a database shows nothing of the first', async () => {
  await using hosted = await startHosted(rules)
  for (const room of ['a', 'b']) await hosted.host.rooms.create(room)
  const first = await enter(hosted, 'a')
  await first.put('of a', 1)
  await first.close()
  const db = await enter(hosted, 'b')
  expect(await db.scan({}, local).toArray()).toEqual(await hosted.host.use('b', room => room.scan().toArray()))
})

it('HOST5 neither the copy nor the drafts of a deleted room reach a new one of its name', async () => {
  await using hosted = await startHosted(rules)
  await hosted.host.rooms.create('a')
  const first = await enter(hosted, 'a')
  await first.put('old', 1)
  await first.close()
  await hosted.host.rooms.delete('a')
  await hosted.host.rooms.create('a')
  const events: DatabaseEvent[] = []
  let stale = first
  await hosted.restart(async () => {
    stale = await enter(hosted, 'a', events)
    await stale.mutate.note!('for the old room').kept
  })
  const absent = { type: 'error', error: expect.objectContaining({ code: 'ABSENT' }) }
  await vi.waitFor(() => expect(events).toContainEqual(absent), patiently)
  await expect.poll(() => stale.drafts.current).toMatchObject([{ reason: expect.stringContaining('has been deleted') }])
  expect([stale.cluster.status().health, await stale.get('old', local)]).toEqual(['left', 1])
  await stale.close()
  const db = await enter(hosted, 'a')
  expect([await db.getMany(['old', 'note']), db.drafts.current?.map(({ state }) => state)]).toEqual([
    [undefined, undefined],
    ['refused'],
  ])
})

it('a call over HTTP needs access, and is answered if it gives that up', async () => {
  await using hosted = await startHosted(rules)
  await hosted.host.rooms.create('a')
  const call = async (name: string, sub: string) => {
    const authorization = `Bearer ${signer.token({ sub })}`
    return (await post(`${hosted.url}/rooms/a/calls/${name}`, '"text"', { authorization })).status
  }
  const statuses = [await call('note', 'eve'), await call('leave', 'ada'), await call('note', 'ada')]
  expect(statuses).toEqual([403, 200, 403])
  expect(await hosted.host.use('a', db => db.get('note'))).toBeUndefined()
})

it('after a whole restore, a copy loses what was undone, and sends its drafts', async () => {
  const backup = mkdtempSync(join(tmpdir(), 'harmonydb-bucket-'))
  onTestFinished(() => rmSync(backup, { recursive: true, force: true }))
  const options: Partial<{ backup: string; restore: { at: number } }> = { backup }
  await using hosted = await startHosted(rules, options)
  await hosted.host.rooms.create('a')
  const db = await enter(hosted, 'a')
  await db.put('kept', 1)
  const at = Date.now()
  await vi.waitFor(() => expect(Date.now()).toBeGreaterThan(at), patiently)
  await db.put('undone', 2)
  options.restore = { at }
  let committed: Promise<unknown> | undefined
  await hosted.restart(async () => {
    for (const name of ['register', 'local', 'rooms']) rmSync(join(hosted.dir, name), { recursive: true })
    const draft = db.mutate.note!('offline')
    committed = draft.committed
    await draft.kept
  })
  await committed
  const keys = ['kept', 'undone', 'note']
  expect(await hosted.host.use('a', room => room.getMany(keys))).toEqual([1, undefined, 'offline'])
  await expect.poll(() => db.getMany(keys, local)).toEqual([1, undefined, 'offline'])
})
