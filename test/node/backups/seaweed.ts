/**
 * SeaweedFS with one bucket, named `bucket`. It listens on loopback only, and sends no telemetry.
 * `WEED_PATH` names another program than `weed`.
 */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { AwsClient } from 'aws4fetch'
import { expect, vi } from 'vitest'
import { isDeep } from '../../support/seeds.ts'
import { originOf } from '../hosts/hosted-kit.ts'
import { s3Keys } from './s3-mock.ts'

const weedPath = process.env.WEED_PATH ?? 'weed'

export const usesSeaweed = isDeep && spawnSync(weedPath, ['version']).status === 0

export async function startSeaweed() {
  const root = mkdtempSync(join(tmpdir(), 'harmonydb-weed-'))
  const credentials = [{ accessKey: s3Keys.accessKeyId, secretKey: s3Keys.secretAccessKey }]
  const identities = [{ name: 'host', credentials, actions: ['Admin', 'Read', 'List', 'Write'] }]
  writeFileSync(join(root, 's3.json'), JSON.stringify({ identities }))
  mkdirSync(join(root, 'weed'))
  const flags = ['s3', 'master', 'volume', 'filer'].flatMap(part => [`-${part}.port`, `-${part}.port.grpc`])
  const servers = flags.map(() => createServer())
  const origins = await Promise.all(servers.map(originOf))
  await Promise.all(servers.map(server => once(server.close(), 'close')))
  const endpoint = origins[0]!
  const ports = flags.map((flag, i) => `${flag}=${new URL(origins[i]!).port}`)
  const local = ['-ip=127.0.0.1', '-ip.bind=127.0.0.1', '-master.telemetry=false', '-s3.port.iceberg=0']
  const storage = ['-dir=weed', '-master.volumeSizeLimitMB=64', '-volume.max=32', '-s3', '-s3.config=s3.json']
  const weed = spawn(weedPath, ['server', ...local, ...ports, ...storage], { cwd: root, stdio: 'ignore' })
  const client = new AwsClient({ ...s3Keys, service: 's3', retries: 0 })
  const create = async () => (await client.fetch(`${endpoint}/bucket`, { method: 'PUT' })).status
  const close = async (): Promise<void> => {
    if (weed.kill('SIGKILL')) await once(weed, 'exit')
    rmSync(root, { recursive: true, force: true })
  }
  await vi
    .waitFor(async () => expect(await create()).toBe(200), { timeout: 120_000, interval: 250 })
    .catch(error => close().then(() => Promise.reject(error)))
  return { root, weed, endpoint, close }
}
