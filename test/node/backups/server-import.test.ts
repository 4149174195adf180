import { describe, expect, test, vi } from 'vitest'

/** Browser globals that a server lacks or has in another form. Any access fails the test. */
// @vitest-environment-options { "isolated": "backups/server-import" }
const browserGlobals = [
  'window',
  'document',
  'self',
  'location',
  'indexedDB',
  'sessionStorage',
  'localStorage',
  'navigator',
  'Worker',
  'RTCPeerConnection',
  'BroadcastChannel',
  'addEventListener',
]

describe('the browser build on a server', () => {
  test('refuses to open, with a reason', async () => {
    const { openDatabase } = await import('../../../platform/browser/page/entry.ts')
    await expect(openDatabase('x')).rejects.toMatchObject({
      code: 'VALIDATION',
      message: expect.stringContaining('browsers'),
    })
  })

  test('in a test environment with some browser globals, says what to do', async () => {
    const { openDatabase } = await import('../../../platform/browser/page/entry.ts')
    const before = new Map(
      ['addEventListener', 'MessageChannel', 'Worker'].map(name => [name, Reflect.get(globalThis, name)]),
    )
    const set = (name: string, value: unknown): boolean => Reflect.set(globalThis, name, value)
    try {
      set('addEventListener', () => {})
      for (const missing of ['Worker', 'MessageChannel']) {
        set(missing, undefined)
        const message = expect.stringMatching(`no ${missing} here.*customExportConditions`)
        await expect(openDatabase({ name: 'x', storage: 'memory' })).rejects.toMatchObject({
          code: 'VALIDATION',
          message,
        })
      }
    } finally {
      for (const [name, value] of before)
        if (value === undefined) Reflect.deleteProperty(globalThis, name)
        else set(name, value)
    }
  })

  test('in a service worker, sends its user to a page', async () => {
    const { openDatabase } = await import('../../../platform/browser/page/entry.ts')
    vi.stubGlobal('addEventListener', () => {})
    vi.stubGlobal('ServiceWorkerGlobalScope', class {})
    vi.stubGlobal('Worker', undefined)
    try {
      const message = expect.stringContaining('open the database in a page')
      for (const worker of ['auto', () => undefined] as const)
        await expect(openDatabase({ name: 'x', worker })).rejects.toMatchObject({ code: 'VALIDATION', message })
    } finally {
      vi.unstubAllGlobals()
    }
  })

  test('touches no browser global when it is imported', async () => {
    const touched: string[] = []
    const before = new Map<string, PropertyDescriptor | undefined>()
    for (const name of browserGlobals) {
      before.set(name, Object.getOwnPropertyDescriptor(globalThis, name))
      Object.defineProperty(globalThis, name, {
        configurable: true,
        get() {
          touched.push(name)
          return undefined
        },
      })
    }
    try {
      const harmony = await import('../../../platform/browser/page/entry.ts')
      expect(typeof harmony.openDatabase).toBe('function')
      expect(harmony.isHarmonyError(new Error('x'))).toBe(false)
      expect(touched).toEqual([])
    } finally {
      for (const [name, descriptor] of before) {
        if (descriptor === undefined) Reflect.deleteProperty(globalThis, name)
        else Object.defineProperty(globalThis, name, descriptor)
      }
    }
  })
})
