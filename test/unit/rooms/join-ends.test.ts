/** A join can be refused at once, bounded and given up. */

import { expect, test } from 'vitest'
import type { JoinOptions } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { MemoryCore } from '../../conformance/memory-core.ts'
import { secret } from '../../support/room-secret.ts'

const room = { room: 'r', secret }

class SlowCore extends MemoryCore {
  readonly called: string[] = []
  private refuse: (error: Error) => void = () => {}

  override join(): Promise<void> {
    this.called.push('join')
    return new Promise((_, reject) => {
      this.refuse = reject
    })
  }

  override async leave(): Promise<void> {
    this.called.push('leave')
    this.refuse(new Error('left'))
  }
}

test.each([
  'http://localhost:8080',
  'https://example.com',
  'localhost:8080',
  'ws://',
  'ws://localhost:99999',
  'ws://localhost:0',
  'ws://a b',
  'ws://a?room=1',
])('signaling %s is refused before anything is sent', async signaling => {
  const core = new MemoryCore()
  const joining = createDatabase(core).cluster.join({ ...room, signaling })
  await expect(joining).rejects.toMatchObject({ code: 'VALIDATION' })
  expect(core.joins).toEqual([])
})

test('an http address is answered with the right one', async () => {
  const joining = createDatabase(new MemoryCore()).cluster.join({ ...room, signaling: 'https://a:1/b' })
  await expect(joining).rejects.toThrow('"wss://a:1/b"')
})

test.each<[string, (stop: AbortController) => Partial<JoinOptions>]>([
  ['TIMEOUT', () => ({ timeoutMs: 5 })],
  ['ABORTED', ({ signal }) => ({ signal })],
])('%s ends a join, the peer leaves, and can join again', async (code, options) => {
  const stop = new AbortController()
  const core = new SlowCore()
  const { cluster } = createDatabase(core)
  const joining = cluster.join({ ...room, ...options(stop) })
  stop.abort()
  await expect(joining).rejects.toMatchObject({ code })
  expect(core.called).toEqual(['join', 'leave'])
  const again = cluster.join({ ...room, timeoutMs: 5 })
  await expect(again).rejects.toMatchObject({ code: 'TIMEOUT' })
  expect(core.called).toEqual(['join', 'leave', 'join', 'leave'])
})

test('a signal that has fired already ends it before it begins', async () => {
  const core = new SlowCore()
  const joining = createDatabase(core).cluster.join({ ...room, signal: AbortSignal.abort() })
  await expect(joining).rejects.toMatchObject({ code: 'ABORTED' })
  expect(core.called).toEqual([])
})

test('a peer that cannot leave after a join that took too long can join again', async () => {
  class FullCore extends SlowCore {
    private complete = (): void => {}

    override join(): Promise<void> {
      return new Promise(resolve => {
        this.complete = resolve
      })
    }

    override async leave(): Promise<void> {
      this.complete()
      throw new HarmonyError('QUOTA', 'the disk is full')
    }
  }
  const { cluster } = createDatabase(new FullCore())
  for (let i = 0; i < 2; i++)
    await expect(cluster.join({ ...room, timeoutMs: 5 })).rejects.toMatchObject({ code: 'TIMEOUT' })
})
