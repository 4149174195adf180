/** A guest in Node keeps its drafts in its directory, and stays the same visitor. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest'
import { defineRules, openDatabase } from '../../../platform/node/entry.ts'
import type { EncryptionKey, Transaction } from '../../../src/api/types.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'
import { startHost, type TestHost } from './guest-kit.ts'

async function say(tx: Transaction, word: string): Promise<void> {
  const key = ['said', tx.who.id]
  tx.put(key, [...((await tx.get<string[]>(key)) ?? []), word])
}

let host: TestHost
let folder: TemporaryFolder
beforeEach(async () => {
  folder = temporaryFolder()
  host = await startHost(defineRules({ ...strict, version: 1, read: () => [['said']], calls: withAnyArgs({ say }) }))
})
afterEach(async () => {
  await host.close()
  folder.remove()
})

async function start(user?: string, more: { readonly encryptionKey?: EncryptionKey } = {}) {
  const token = user === undefined ? undefined : await host.invite({ sub: user })
  const cluster = { guest: host.address, ...(token === undefined ? {} : { token: () => token }) }
  return openDatabase({ name: 'g', storage: { dir: folder.in('guest') }, cluster, mutators: { say }, ...more })
}

/** Makes a draft while the host is away, and closes without waiting for it. */
async function leaveDraft(db: Awaited<ReturnType<typeof start>>, word: string): Promise<void> {
  host.stop()
  await expect.poll(() => db.cluster.status().health).not.toBe('ok')
  db.mutate.say(word)
  await db.close()
  await host.restart()
}

it.each([undefined, 'kim'])('a draft survives a restart, and takes effect once (user: %s)', async user => {
  const first = await start(user)
  const id = first.cluster.status().guest?.id ?? ''
  await first.mutate.say('online').committed
  await leaveDraft(first, 'offline')
  await using second = await start(user)
  await second.mutate.say('again').committed
  expect(await host.db.get(['said', id])).toEqual(['online', 'offline', 'again'])
})

it.each([undefined, 'auto'] as const)('with the storage %s, its name gives it the directory', async storage => {
  const home = process.cwd()
  process.chdir(folder.path)
  onTestFinished(() => process.chdir(home))
  const options = { name: 'meter', cluster: { guest: host.address }, ...(storage && { storage }) }
  await (await openDatabase(options)).close()
  expect(readdirSync(folder.path)).toEqual([])

  const first = await openDatabase({ ...options, mutators: { say } })
  const { id } = first.cluster.status().guest!
  await expect(openDatabase({ ...options, mutators: { say } })).rejects.toThrow(
    "another name, or pass storage: 'memory'",
  )
  await leaveDraft(first, 'offline')
  await using second = await openDatabase({ ...options, mutators: { say } })
  await second.mutate.say('again').committed
  expect(await host.db.get(['said', id])).toEqual(['offline', 'again'])
  expect(readdirSync(folder.path)).toEqual(['meter.harmony'])
})

it('a draft whose answer was lost is not executed again', async () => {
  const first = await start('kim')
  await first.mutate.say('one').committed
  const commits = host.db.watch({ prefix: 'said' })
  const committed = commits.next()
  await host.db.get('anything')
  first.mutate.say('two')
  await committed
  await Promise.all([first.close(), commits.return?.()])
  await using second = await start('kim')
  await second.mutate.say('three').committed
  expect(second.drafts.current).toEqual([])
  expect(await host.db.get(['said', 'invite:kim'])).toEqual(['one', 'two', 'three'])
})

it('the drafts of one user wait while another one is signed in', async () => {
  await leaveDraft(await start('kim'), 'mine')
  const other = await start('ada')
  await other.mutate.say('hers').committed
  await other.close()
  await using again = await start('kim')
  await again.drafts.current?.[0]?.committed
  expect(
    await host.db.getMany([
      ['said', 'invite:kim'],
      ['said', 'invite:ada'],
    ]),
  ).toEqual([['mine'], ['hers']])
})

it('drafts are encrypted with the key of the database', async () => {
  const encryptionKey = await crypto.subtle.importKey('raw', new Uint8Array(32).fill(7), 'HKDF', false, ['deriveBits'])
  await leaveDraft(await start('kim', { encryptionKey }), 'a secret word')
  const files = readdirSync(folder.in('guest'), { recursive: true, withFileTypes: true }).filter(one => one.isFile())
  const texts = files.map(({ parentPath, name }) => readFileSync(join(parentPath, name), 'latin1'))
  expect(texts.join()).toContain('(encrypted)')
  expect(texts.join()).not.toContain('a secret word')
  await using again = await start('kim', { encryptionKey })
  await again.mutate.say('more').committed
  expect(await host.db.get(['said', 'invite:kim'])).toEqual(['a secret word', 'more'])
})

it('the directory belongs to one guest at a time, and is free after a failed start', async () => {
  const cluster = { guest: host.address, token: () => 'no token' }
  const refused = openDatabase({ name: 'g', storage: { dir: folder.in('guest') }, cluster, mutators: { say } })
  await expect(refused).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  await using _first = await start()
  await expect(start()).rejects.toMatchObject({ code: 'LOCKED' })
})
