/** Rights that a guest loses while its requests wait. */

import { afterEach, beforeEach, expect, it } from 'vitest'
import { timestamp } from '../../../src/base/ids.ts'
import type { Answer } from '../../../src/hosting/sync/protocol/answers.ts'
import { encodeRequest, type GuestRequest } from '../../../src/hosting/sync/protocol/requests.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { strict } from '../../support/open-rules.ts'
import { until } from '../../support/waiting.ts'
import { startHost, type TestHost } from '../guests/guest-kit.ts'
import { pipelined, RawGuest } from '../guests/raw-guest.ts'

const key = encodeKey(['board', 1])
let host: TestHost
let guest: RawGuest
let release: () => void
let gate: Promise<void>
let number = 0

const rules: Rules = {
  ...strict,
  version: 1,
  read: async (_, read) => ((await read.get('open')) === true ? [['board']] : []),
  write: { all: { prefix: 'free', allow: () => gate.then(() => true) } },
  guests: { limits: { ruleMs: 60_000, requestsBurst: 10_000 } },
}

beforeEach(async () => {
  gate = new Promise(resolve => {
    release = resolve
  })
  host = await startHost(rules)
  await host.db.put('open', true)
  await host.db.put(['board', 1], 'secret')
  guest = await RawGuest.in(host.address, 'admitted')
})
afterEach(async () => {
  release()
  guest.end()
  await host.close()
})

/** Sends the request. Returns its answer, once that is there. */
function ask(request: GuestRequest & { readonly number: number }): () => Answer | undefined {
  guest.send(encodeRequest(pipelined(request)))
  return () => {
    const found = guest.received.find(one => one.type === 'answer' && one.number === request.number)
    return found?.type === 'answer' ? found.answer : undefined
  }
}

const get = () => ask({ type: 'get', number: ++number, at: { state: 0, staleMs: 0, seen: 0 }, keys: [key] })

/** Closes the board when the host has all requests, and waits until it refuses new ones. */
async function close(): Promise<void> {
  const arrived = ask({ type: 'ping', number: ++number })
  await until(() => arrived() !== undefined, 'the requests are there')
  await host.db.put('open', false)
  const asked: (() => Answer | undefined)[] = []
  await until(() => {
    asked.push(get())
    return asked.some(answer => answer()?.type === 'error')
  }, 'the right is lost')
}

it('U11 a read that waits for a state is refused if the guest has lost the right to it', async () => {
  const core = host.core as { snapshot: Core['snapshot'] }
  const snapshot = core.snapshot.bind(core)
  core.snapshot = async options => {
    if (options.isWhole === true) await gate
    return snapshot(options)
  }
  const waiting = get()
  await close()
  release()
  await until(() => waiting() !== undefined, 'its answer')
  expect(waiting()).toMatchObject({ type: 'error', code: 'FORBIDDEN' })
})

it('U12 a write that waits for others tells nothing of what the guest may no longer read', async () => {
  const write = (serial: number, at: number | undefined) => {
    const ops = [{ type: 'put', key: encodeKey('free'), value: encodeValue(serial) }] as const
    const checks = at === undefined ? [] : [{ key, at: timestamp(at) }]
    const rest = { startVersion: 1_000, idempotencyKey: undefined, ranges: [] }
    return ask({ type: 'write', number: ++number, serial, ops, checks, ...rest })
  }
  const first = write(1, undefined)
  const second = write(2, 1)
  await close()
  release()
  await until(() => second() !== undefined, 'its answer')
  expect(first()).toMatchObject({ type: 'written' })
  expect(second()).toMatchObject({ type: 'error', code: 'FORBIDDEN' })
})
