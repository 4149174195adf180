/** Doors in each signalling server that runs in Node, and guest links beside the last release. */
import { realpathSync } from 'node:fs'
import { createServer } from 'vite'
import { expect, onTestFinished, test } from 'vitest'
import { harmonydb } from '../../../integrations/vite/entry.ts'
import { lastRelease } from '../../released/fixture.ts'
import { load } from '../any-build.ts'
import { bundle, temporaryFolder, Watched } from '../cli-kit.ts'
import { healthOf, mutators, startRoom } from './link-kit.ts'

async function playAt(via: string): Promise<void> {
  const { ada, open } = await startRoom({ via })
  const link = await ada.cluster.guestLink({ as: 'user', name: 'rita' })
  const rita = await open('rita', { link, mutators })
  await rita.mutate.claim(1).committed
  expect([await rita.get('title'), await ada.get(['cell', 1])]).toEqual(['Final', 'invite:rita'])
  await ada.cluster.revoke(link)
  await healthOf(rita).toBe('left')
}

test('`harmonydb signal` has doors', async () => {
  const signal = new Watched((await bundle()).cli, ['signal', '--port', '0'])
  onTestFinished(async () => void (await signal.stop()))
  await playAt(await signal.line(line => /ws:\/\/\S+/.exec(line)?.[0], 'its address'))
})

test("Vite's plugin has doors", async () => {
  const folder = temporaryFolder()
  const vite = await createServer({
    root: realpathSync(folder.path),
    configFile: false,
    logLevel: 'silent',
    plugins: [harmonydb({ signaling: true })],
    server: { host: '127.0.0.1', port: 0 },
  })
  onTestFinished(() => vite.close().then(folder.remove))
  await playAt(`${(await vite.listen()).resolvedUrls!.local[0]!.replace('http', 'ws')}signal`)
})

test('a signalling server of the last release has doors', async () => {
  const server = await (await load(lastRelease)).startSignalingServer({ port: 0 })
  onTestFinished(() => server.close())
  await playAt(`${server.url}/signal`)
})

test('a peer of the last release commits for the holders of guest links as the leader', async () => {
  const { ada, full, folder, open } = await startRoom()
  const link = await ada.cluster.guestLink({ as: 'user', name: 'rita' })
  await using old = await (await load(lastRelease)).openDatabase({ name: 'old', storage: { dir: folder.in('old') } })
  await old.cluster.join(full, { role: 'server' })
  await expect.poll(() => old.cluster.status().role).toBe('leader')
  const view = await open('view', { link: await ada.cluster.guestLink({ as: 'reader' }) })
  const rita = await open('rita', { link, mutators })
  await rita.mutate.claim(1).committed
  await old.put('title', 'Replay')
  expect(await view.get('title')).toBe('Replay')
  expect(await old.scan().toArray()).toMatchObject([{ value: 'invite:rita' }, { value: 'Replay' }])
  await old.cluster.revoke('invite:rita')
  await healthOf(rita).toBe('left')
  expect(await ada.cluster.guestLinks()).toMatchObject([{ id: 'invite:reader' }])
})
