/**
 * `harmonydb/vite` in Vite's dev server. `test/apps` has it in builds, and in the preview server.
 */
import { mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createServer, type ViteDevServer } from 'vite'
import { expect, it, onTestFinished } from 'vitest'
import { type HarmonyPluginOptions, harmonydb } from '../../../integrations/vite/entry.ts'
import { defineRules, openDatabase, startSignalingServer } from '../../../platform/node/entry.ts'
import { createHost } from '../../../platform/node/hosting/entry.ts'

const rules = defineRules({ version: 1, strict: true, access: 'guest' })

async function start(options: HarmonyPluginOptions): Promise<ViteDevServer> {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'harmonydb-vite-')))
  // Before the start, because Vite restarts when `.env` changes.
  for (const file of ['.env', 'open.txt']) writeFileSync(join(root, file), 'text')
  const server = { host: '127.0.0.1', port: 0 }
  const vite = await createServer({
    root,
    configFile: false,
    logLevel: 'silent',
    plugins: [harmonydb(options)],
    server,
  })
  onTestFinished(async () => {
    await vite.close()
    rmSync(root, { recursive: true, force: true })
  })
  return vite.listen()
}

const get = (vite: ViteDevServer, path: string) =>
  fetch(new URL(path, vite.resolvedUrls!.local[0]), { headers: { connection: 'close' } })

it('keeps its host over a restart, and gives the folder up when Vite closes', async () => {
  const vite = await start({ rules, signaling: true })
  const folder = join(vite.config.root, '.harmonydb')
  const key = readFileSync(join(folder, 'host.key'), 'utf8').trim()
  const { httpServer: first } = vite
  await vite.restart()
  expect(vite.httpServer).not.toBe(first)
  expect(await (await get(vite, '/db/ready')).json()).toMatchObject({ ready: true })
  expect(await (await get(vite, '/signal')).json()).toMatchObject({ service: 'harmonydb-signal' })
  await vite.close()
  await (await createHost({ dir: join(folder, 'rooms'), key, rules })).close()
})

it('keeps its witness over a restart, and gives its folder up when Vite closes', async () => {
  const vite = await start({ witness: true })
  await vite.restart()
  const db = await openDatabase({ name: 'device', storage: 'memory' })
  onTestFinished(() => db.close())
  await db.cluster.share({ via: `${vite.resolvedUrls!.local[0]!.replace('http', 'ws')}signal`, witness: true })
  await expect.poll(() => db.cluster.status().witness, { timeout: 20_000 }).toBe('ok')
  expect((await get(vite, '/.harmonydb/witness/.witness.json')).status).toBe(403)
  await vite.close()
  const next = await startSignalingServer({ port: 0, witness: { dir: join(vite.config.root, '.harmonydb/witness') } })
  onTestFinished(next.close)
  expect(next.stats().witness?.rooms).toBe(1)
})

it('serves neither its data nor what Vite closes itself', async () => {
  const vite = await start({ rules })
  const { root } = vite.config
  expect((await get(vite, '/open.txt')).status).toBe(200)
  for (const file of ['/.env', '/.harmonydb/host.key', '/.harmonydb/rooms/.host.json'])
    for (const path of [file, `/@fs${root}${file}`]) expect((await get(vite, path)).status, path).toBe(403)
})

it('refuses an option that it does not know', () => {
  expect(() => harmonydb({ signalling: true } as HarmonyPluginOptions)).toThrow(/signalling/)
})
