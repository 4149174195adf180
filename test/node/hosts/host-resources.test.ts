/** The memory, the damaged files and the open files of a host. */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import fs from 'node:fs'
import http from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, onTestFinished, test } from 'vitest'
import { createHost, type HostOptions } from '../../../platform/node/hosting/create-host.ts'
import { openFilesWarning } from '../../../platform/node/hosting/open-files.ts'
import type { Transaction } from '../../../src/api/types.ts'
import { hostKey } from '../../../tools/runs/hosts/machine.ts'

function newOptions(): HostOptions {
  const dir = fs.mkdtempSync(join(tmpdir(), 'harmonydb-resources-'))
  onTestFinished(() => fs.rmSync(dir, { recursive: true }))
  return { dir, key: hostKey, control: false, onError() {} }
}

function bufferMebibytes(): number {
  setFlagsFromString('--expose-gc')
  runInNewContext('gc(); gc()')
  return process.memoryUsage().arrayBuffers / 2 ** 20
}

test('memoryBytes bounds what watched rooms keep of their writes, and a late watch misses none', async () => {
  const host = await createHost({ ...newOptions(), limits: { memoryBytes: 8 << 20 } })
  onTestFinished(host.close)
  const names = Array.from({ length: 30 }, (_, n) => `r${n}`)
  for (const name of names) await host.rooms.create(name)
  const before = bufferMebibytes()
  for (const name of names) {
    await host.use(name, async db => {
      const { version: since } = await db.put('first', 0)
      const watch = db.watch({}, { since })[Symbol.asyncIterator]()
      await Promise.all([watch.next(), db.put('second', 0)])
      for (const n of [0, 1, 2]) await db.put(n, new Uint8Array(randomBytes(600_000)))
      for (const n of [0, 1, 2]) expect((await watch.next()).value.events[0].key).toEqual([n])
      expect(await db.get(0)).toHaveLength(600_000)
    })
  }
  // The process keeps up to 12 MiB of spare buffers.
  expect(bufferMebibytes() - before).toBeLessThan(8 + 12 + names.length / 2)
})

test.each(['access', 'call'])('damage that the %s meets is CORRUPT, and is counted', async reader => {
  const rules: HostOptions['rules'] = {
    version: 1,
    strict: true,
    authenticate: async sub => ({ sub, expiresMs: Date.now() + 60_000 }),
    access: async (_, db) => (reader !== 'access' || (await db.get('photo')) !== undefined) && 'member',
    calls: { look: { args: null, run: async (tx: Transaction) => void (await tx.get('photo')) } },
  }
  const options = { ...newOptions(), rules }
  const first = await createHost(options)
  const { id } = await first.rooms.create('hall')
  const photo = randomBytes(200_000)
  await first.use('hall', db => db.put('photo', new Uint8Array(photo)))
  await first.close()
  const path = join(options.dir, 'rooms', id.slice(0, 2), id, 'pages.pages')
  const bytes = fs.readFileSync(path)
  bytes[bytes.indexOf(photo.subarray(100_000, 100_016))]! ^= 1
  fs.writeFileSync(path, bytes)

  const host = await createHost(options)
  const server = http.createServer().listen(0, '127.0.0.1')
  onTestFinished(() => host.close().then(() => void server.close()))
  host.attach(server)
  await once(server, 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/rooms/hall/calls/look`
  for (const _ of [1, 2]) {
    const answer = await fetch(url, { method: 'POST', headers: { authorization: 'Bearer ada' } })
    expect(await answer.json()).toMatchObject({ code: 'CORRUPT', retryable: false })
  }
  expect(host.metrics()).toContain('corruptions_total 1')
})

test('names a limit of open files that is too low for awakeMax', async () => {
  expect(openFilesWarning({ awakeMax: 1000, roomsMax: 5000 }, 1024)?.message).toMatch(/open files is 1024.*4064/)
  expect(openFilesWarning({ awakeMax: 200, roomsMax: 5000 }, 1024)).toBeUndefined()
  const told: unknown[] = []
  const limits = { awakeMax: 2 ** 30, roomsMax: 2 ** 30 }
  await (await createHost({ ...newOptions(), limits, onError: error => told.push(error) })).close()
  if (process.platform === 'linux') expect(String(told)).toMatch(/limit of open files is \d+/)
})
