/** The process of a host, or of a witness, which answers each message with its statistics. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type * as harmonydb from '../../../platform/node/entry.ts'
import type * as hosting from '../../../platform/node/hosting/entry.ts'

const [engine, build, dir] = process.argv.slice(2) as [string, string, string]
const { defineRules, generateSecret, startSignalingServer }: typeof harmonydb = await import(build)
process.on('disconnect', () => process.exit())

if (engine === 'witness') {
  // All rooms come from one address.
  const server = await startSignalingServer({ port: 0, witness: { dir, limits: { newRoomsPerHourMax: Infinity } } })
  // `maxRSS` would begin at the memory of the parent.
  let peakBytes = 0
  setInterval(() => {
    peakBytes = Math.max(peakBytes, process.memoryUsage.rss())
  }, 50)
  process.on('message', () => process.send!({ ...server.stats().witness, peakBytes }))
  process.send!(server.port)
} else {
  const { createHost }: typeof hosting = await import(new URL('host.js', build).href)
  const authenticate = async (sub: string) => ({ sub, expiresMs: Date.now() + 86_400_000 })
  // The cases of the disk write without a pause, and measure sizes, not rates.
  const members = { write: 'allow', limits: { writesBurst: 10_000 } } as const
  const rules = defineRules({ version: 1, strict: true, authenticate, access: () => 'member', members })
  const host = await createHost({ dir, key: generateSecret(), rules })
  const server = createServer()
  host.attach(server, { path: '/db' })
  await host.rooms.create('home')
  await once(server.listen(0, '127.0.0.1'), 'listening')
  process.send!((server.address() as AddressInfo).port)
}
