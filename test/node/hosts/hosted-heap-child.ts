/**
 * A host with small limits, for `hosted-heap.test.ts`. It prints its address, and ends with its
 * input.
 */
import { once } from 'node:events'
import { z } from 'zod'
import { defineRules } from '../../../platform/node/entry.ts'
import { authenticate, startHosted } from './hosted-kit.ts'

const rules = defineRules({
  version: 1,
  strict: true,
  access: 'guest',
  visitors: true,
  authenticate,
  create: () => true,
  calls: {
    take: { args: z.unknown(), run: () => true },
    texts: { args: z.array(z.string()), run: () => true },
    fill: { args: z.number(), run: (tx, key) => tx.put(['k', key], new Uint8Array(60_000)) },
    large: { args: null, run: () => new Uint8Array(5_000_000) },
  },
  guests: {
    limits: {
      links: 150,
      memoryBytes: 20_000_000,
      handshakesPerSecond: 400,
      writesPerSecond: 0.01,
      ruleMs: 60_000,
      busyMsBurst: 60_000,
    },
  },
})
await using hosted = await startHosted(rules, {
  limits: { roomsMax: 3, creationsPerUser: 1 },
  roomLimits: { bytes: 100_000 },
})
await hosted.host.rooms.create('hall')
console.log(hosted.url)
await once(process.stdin.resume(), 'end')
