/** What `/metrics` says of the requests of users. */

import { once } from 'node:events'
import http from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { defineRules, generateSecret, openDatabase, type Transaction } from '../../../platform/node/entry.ts'
import { createHost } from '../../../platform/node/hosting/entry.ts'
import { strict } from '../../support/open-rules.ts'
import { sleep } from '../../support/waiting.ts'
import { temporaryFolder } from '../cli-kit.ts'

it('counts each request once, by its kind and outcome, in a histogram', async () => {
  const folder = temporaryFolder()
  const slow = { args: null, run: () => sleep(30) }
  const rules = defineRules({ ...strict, version: 1, read: () => [['open']], calls: { slow } })
  const host = await createHost({ dir: folder.in('rooms'), key: generateSecret(), rules })
  const server = http.createServer().listen(0, '127.0.0.1')
  host.attach(server)
  onTestFinished(() => host.close().then(() => void server.close(folder.remove)))
  await Promise.all([once(server, 'listening'), host.rooms.create('hall')])
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const open = (room: string) => openDatabase({ name: room, storage: 'memory', cluster: { host: url, room } })

  await expect(open('none')).rejects.toMatchObject({ code: 'ABSENT' })
  const db = await open('hall')
  await Promise.allSettled([db.get(['open', 1]), db.put('closed', 1)])
  await db.get('closed').catch(() => {})
  await db.close()
  for (const login of [{}, { authorization: 'Bearer wrong' }]) {
    const headers = { 'content-type': 'application/json', connection: 'close', ...login }
    await (await fetch(`${url}/rooms/hall/calls/slow`, { method: 'POST', headers, body: 'null' })).text()
  }

  const text = host.metrics()
  const counted = [...text.matchAll(/^harmonydb_requests_total{kind="(\w+)",outcome="(\w+)"} 1$/gm)]
  expect(counted.map(([, kind, outcome]) => `${kind} ${outcome}`).sort()).toEqual([
    ...['call UNAUTHORIZED', 'call ok', 'connect ABSENT', 'connect ok'],
    ...['read FORBIDDEN', 'read ok', 'write FORBIDDEN'],
  ])
  expect(text).toContain('_duration_seconds_bucket{kind="call",outcome="ok",le="0.025"} 0\n')
  expect(text).toContain('_duration_seconds_bucket{kind="call",outcome="ok",le="+Inf"} 1\n')
  for (const zero of ['requests_total{kind="write",outcome="QUOTA"}', 'timers_failed_total'])
    expect(text).toContain(`\nharmonydb_${zero} 0\n`)
})

it("counts each refusal by a user's limit once, from 0", async () => {
  const folder = temporaryFolder()
  const limits = { writesPerSecond: 0.001, writesBurst: 2 }
  const calls = { store: { args: z.unknown(), run: (tx: Transaction) => tx.put('a', 1) } }
  const rules = defineRules({ ...strict, version: 1, calls, guests: { limits } })
  const host = await createHost({ dir: folder.in('rooms'), key: generateSecret(), rules })
  const server = http.createServer().listen(0, '127.0.0.1')
  host.attach(server)
  onTestFinished(() => host.close().then(() => void server.close(folder.remove)))
  await Promise.all([once(server, 'listening'), host.rooms.create('hall')])
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const before = host.stats().refusals
  expect(before).toMatchObject({ writesPerSecond: 0, messageBytes: 0, watches: 0 })

  const headers = { 'content-type': 'application/json', connection: 'close' }
  for (const body of [`"${'x'.repeat(300_000)}"`, '1', '1', '1', '1'])
    await (await fetch(`${url}/rooms/hall/calls/store`, { method: 'POST', headers, body })).text()
  expect(host.stats().refusals).toEqual({ ...before, messageBytes: 1, writesPerSecond: 2 })
  expect(host.metrics()).toContain('refusals_total{limit="writesPerSecond"} 2\n')
})
