/** MinIO with one bucket, named `bucket`. It listens on loopback only, and looks for no update. */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { AwsClient } from 'aws4fetch'

const minioPath = process.env.MINIO_PATH ?? 'minio'
const keys = { accessKeyId: 'harmonydb', secretAccessKey: 'a-key-for-this-test' }
const startMsMax = 60_000

export const hasMinio = (): boolean => spawnSync(minioPath, ['--version']).status === 0
export const minioAbsence = `backups against MinIO are skipped: "${minioPath}" does not run. Install it (conda-forge has minio-server), and put it on the PATH or name it in MINIO_PATH`

export async function startMinio(dir: string) {
  const probe = createServer().listen(0, '127.0.0.1')
  await once(probe, 'listening')
  const address = `127.0.0.1:${(probe.address() as { port: number }).port}`
  await once(probe.close(), 'close')
  const login = { MINIO_ROOT_USER: keys.accessKeyId, MINIO_ROOT_PASSWORD: keys.secretAccessKey }
  const env = { PATH: process.env.PATH, HOME: dir, MINIO_BROWSER: 'off', MINIO_UPDATE: 'off', ...login }
  const args = ['server', '--quiet', '--address', address, join(dir, 'objects')]
  const minio = spawn(minioPath, args, { env, stdio: ['ignore', 'ignore', 'inherit'] })
  const close = async (): Promise<void> => {
    if (minio.kill('SIGKILL')) await once(minio, 'exit')
  }
  const endpoint = `http://${address}`
  const client = new AwsClient({ ...keys, service: 's3', retries: 0 })
  for (const untilMs = Date.now() + startMsMax; Date.now() < untilMs && minio.exitCode === null; await sleep(250)) {
    const answer = await client.fetch(`${endpoint}/bucket`, { method: 'PUT' }).catch(() => undefined)
    if (answer?.ok) return { access: { endpoint, ...keys }, close }
  }
  await close()
  throw new Error('MinIO has not started')
}
