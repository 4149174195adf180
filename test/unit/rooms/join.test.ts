import { describe, expect, test } from 'vitest'
import type { JoinOptions, OpenOptions, Signaling } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { rooms } from '../../../src/app/assembly/rooms.ts'
import { openOptions } from '../../../src/kv/database/options/open-options.ts'
import { MemoryCore } from '../../conformance/memory-core.ts'

const secret = 'a secret of the room'

async function joined(options: Partial<JoinOptions>) {
  const core = new MemoryCore()
  await createDatabase(core).cluster.join({ room: 'r', secret, ...options })
  return core.joins[0]!
}

describe('what the core is told to join', () => {
  test('defaults are filled in', async () => {
    expect(await joined({})).toEqual({
      room: 'r',
      secret,
      signaling: undefined,
      ownSignaling: undefined,
      rtc: undefined,
      role: 'auto',
      bootstrap: 'auto',
      onConflict: 'fail',
    })
  })

  test('signaling is an address, several, or an implementation', async () => {
    expect(await joined({ signaling: 'ws://localhost:1' })).toMatchObject({ signaling: ['ws://localhost:1'] })
    expect(await joined({ signaling: ['ws://a', 'wss://b/c'] })).toMatchObject({ signaling: ['ws://a', 'wss://b/c'] })
    const own: Signaling = { connect: () => Promise.reject(new Error('no')) }
    expect(await joined({ signaling: own })).toMatchObject({ signaling: undefined, ownSignaling: own })
  })

  test('of rtc only what can be cloned and is used', async () => {
    const rtc = {
      iceServers: [{ urls: 'stun:a' }, { urls: ['turn:b', 'turn:c'], username: 'u', credential: 'p' }],
      iceTransportPolicy: 'relay' as const,
      certificates: [() => 1],
    }
    const { certificates: _, ...used } = rtc
    expect((await joined({ rtc })).rtc).toEqual(used)
    expect(structuredClone((await joined({ rtc })).rtc)).toEqual(used)
  })

  test('of rtc a copy, if a reactive library has wrapped it in proxies', async () => {
    const reactive = <T extends object>(value: T): T =>
      new Proxy(value, {
        get(target, name) {
          const found: unknown = Reflect.get(target, name)
          return typeof found === 'object' && found !== null ? reactive(found) : found
        },
      })
    const rtc = { iceServers: [{ urls: ['stun:a', 'stun:b'] }] }
    expect(structuredClone((await joined({ rtc: reactive(rtc) })).rtc)).toEqual(rtc)
  })
})

describe('what every host checks when it opens', () => {
  test('a name alone is enough', () => {
    expect(openOptions('shop', rooms)).toEqual({ name: 'shop' })
    expect(openOptions({ name: 'über shop 1.2', storage: { dir: '/x' } }, rooms)).toMatchObject({
      storage: { dir: '/x' },
    })
  })

  test.each<[string, unknown]>([
    ['nothing', undefined],
    ['an empty name', ''],
    ['a path', './a'],
    ['half a character', 'a:\ud800'],
    ['a name that is hidden', '.a'],
    ['the parent', '..'],
    ['a zero', 'a\0b'],
    ['a long name', 'x'.repeat(513)],
    ['a number', 7],
    ['no name', {}],
    ['an unknown storage', { name: 'a', storage: 'cloud' }],
    ['a storage without a directory', { name: 'a', storage: { dir: '' } }],
    ['an unknown mode for tabs', { name: 'a', tabs: 'all' }],
    ['a room without a secret', { name: 'a', cluster: { room: 'r' } }],
    ['onEvent that cannot be called', { name: 'a', onEvent: 1 }],
  ])('%s is VALIDATION', (_, options) => {
    expect(() => openOptions(options as OpenOptions, rooms)).toThrow(expect.objectContaining({ code: 'VALIDATION' }))
  })
})
