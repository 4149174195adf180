/** A guest in a page. The page's globals are stubs, the host is real. */
// @vitest-environment-options { "isolated": "guests/page-guest" }
import { afterEach, expect, it, vi } from 'vitest'
import { WebSocket } from 'ws'
import { openDatabase } from '../../../platform/browser/page/entry.ts'
import type { Transaction } from '../../../src/api/types.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { startHost } from './guest-kit.ts'

afterEach(() => {
  vi.unstubAllGlobals()
})

/** @param page What `navigator` has. */
function startPage(page: object): WebSocket[] {
  const sockets: WebSocket[] = []
  class PageSocket extends WebSocket {
    constructor(url: string) {
      super(url)
      sockets.push(this)
    }
  }
  vi.stubGlobal('WebSocket', PageSocket)
  vi.stubGlobal('Worker', class {})
  vi.stubGlobal('addEventListener', () => {})
  vi.stubGlobal('navigator', { userAgent: '', ...page })
  return sockets
}

it('a guest whose outbox does not open leaves its host', async () => {
  const sockets = startPage({ locks: { request: () => Promise.reject(new Error('refused')) } })
  const host = await startHost({ ...strict, version: 1, read: () => [['shop']] })
  try {
    const mutators = { order: () => {} }
    const opening = openDatabase({ name: 'app', cluster: { guest: host.address }, mutators })
    await expect(opening).rejects.toThrow('indexedDB')
    expect(sockets.length).toBeGreaterThan(0)
    expect(sockets.map(({ readyState }) => readyState >= WebSocket.CLOSING)).toEqual(sockets.map(() => true))
  } finally {
    await host.close()
  }
})

it('a page without TLS, which has no locks, sends drafts, too', async () => {
  startPage({})
  const host = await startHost({
    ...strict,
    version: 1,
    read: () => [['shop']],
    calls: withAnyArgs({ order: (tx: Transaction) => tx.put('shop', 1) }),
  })
  try {
    const db = await openDatabase({ name: 'app', cluster: { guest: host.address }, mutators: { order: () => {} } })
    await db.mutate.order().committed
    expect(await db.get('shop')).toBe(1)
    await db.close()
  } finally {
    await host.close()
  }
})
