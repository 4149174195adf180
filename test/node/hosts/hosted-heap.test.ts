/** A host with a heap of 256 MiB refuses what is past its limits, and goes on serving. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import http from 'node:http'
import { fileURLToPath } from 'node:url'
import { expect, it, onTestFinished, vi } from 'vitest'
import { WebSocket } from 'ws'
import { openDatabase } from '../../../platform/node/entry.ts'
import { patiently } from '../../support/patiently.ts'
import { post } from './hosted-kit.ts'

it('names each limit that it refuses by, and lives', async () => {
  const script = fileURLToPath(new URL('hosted-heap-child.ts', import.meta.url))
  const child = spawn(process.execPath, ['--max-old-space-size=256', script], {
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  onTestFinished(() => void child.kill('SIGKILL'))
  const exited = once(child, 'exit')
  const url = `${(await once(child.stdout, 'data'))[0]}`.trim()
  const call = (name: string, body?: unknown, user = 'ada') =>
    post(`${url}/rooms/hall/calls/${name}`, body, { authorization: `Bearer good:${user}` })
  const naming = (limit: string) => ({ message: expect.stringContaining(limit) })
  const limitIn = (text: string) => /\(limit (\w+)\)/.exec(text)?.[1]

  // As objects, each of these bodies takes twenty times its size.
  const nested = `[${'[],'.repeat(80_000)}[]]`
  const answers = await Promise.all(Array.from({ length: 30 }, () => call('take', nested, 'eve')))
  expect(answers.map(({ status }) => status).sort()).toEqual([...Array(20).fill(200), ...Array(10).fill(429)])
  expect(await call('texts', Array(50_000).fill(1), 'bob')).toMatchObject({
    status: 400,
    body: { issues: { length: 100 } },
  })
  expect(await call('take', `"${'x'.repeat(300_000)}"`)).toMatchObject({ status: 413, body: naming('messageBytes') })
  expect(await call('large')).toMatchObject({ status: 413 })
  expect((await call('fill', 1)).status).toBe(200)
  expect(await call('fill', 2)).toMatchObject({ status: 507, body: naming('bytes') })

  // Bodies that never end fill the memory for messages, and idle sockets the connections.
  const limits = new Set<string | undefined>()
  const stalled = Array.from({ length: 100 }, () => {
    const request = http.request(`${url}/rooms/hall/calls/take`, { method: 'POST', agent: false }, async response =>
      limits.add(limitIn((await response.toArray().catch(() => [])).join(''))),
    )
    request.on('error', () => {}).write(Buffer.alloc(250_000, ' '))
    return request
  })
  await vi.waitFor(() => expect(limits).toContain('memoryBytes'), patiently)
  for (const request of stalled) request.destroy()
  const sockets = Array.from({ length: 160 }, () =>
    new WebSocket(`${url}/rooms/hall/guest`, { origin: url })
      .on('error', () => {})
      .on('message', message => limits.add(limitIn(`${message}`))),
  )
  await vi.waitFor(() => expect(limits).toContain('links'), patiently)
  for (const socket of sockets) socket.terminate()
  await vi.waitFor(async () => expect((await call('take', 1, 'cleo')).status).toBe(200), patiently)

  const create = async (user: string, room: string) =>
    (
      await openDatabase({
        name: 'guest',
        storage: 'memory',
        cluster: { host: url, room, token: `good:${user}`, create: true },
      })
    ).close()
  await create('ada', 'first')
  await expect(create('ada', 'second')).rejects.toMatchObject({ code: 'QUOTA', ...naming('creationsPerUser') })
  await create('bob', 'second')
  await expect(create('cleo', 'third')).rejects.toMatchObject({ code: 'QUOTA', ...naming('roomsMax') })
  child.stdin.end()
  expect(await exited).toEqual([0, null])
})
