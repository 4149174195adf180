/** An action is taken over while its peer is cut off. */
import { expect, onTestFinished, test } from 'vitest'
import { generateSecret, openDatabase, startSignalingServer } from '../../../platform/node/entry.ts'
import type { ActionContext } from '../../../src/api/types.ts'

test('an action that heeds its signal is finished by another peer, and does not fail', async () => {
  const server = await startSignalingServer({ port: 0 })
  onTestFinished(() => server.close())
  const room = { room: 'shop', secret: generateSecret(), signaling: server.url }
  const events: string[] = []
  const onEvent = ({ type }: { readonly type: string }): void => void events.push(type)
  let answer = (): void => {}
  const answered = new Promise<void>(resolve => {
    answer = resolve
  })
  async function send(_: unknown, { db, signal, tries }: ActionContext): Promise<void> {
    if (tries === 1) {
      db.cluster.partition(true)
      await answered
      if (signal.aborted) throw signal.reason
    }
    await db.put('sent', true)
  }
  await using leader = await openDatabase({ name: 'shop', storage: 'memory' })
  await leader.cluster.join({ ...room, bootstrap: true })
  await using first = await openDatabase({ name: 'shop', storage: 'memory', actions: { send }, onEvent })
  await first.cluster.join({ ...room, role: 'learner' })
  await leader.transaction(tx => void tx.schedule('send'))
  await expect.poll(() => leader.timers.list(), { timeout: 10_000 }).toMatchObject([{ state: 'running' }])
  await using second = await openDatabase({ name: 'shop', storage: 'memory', actions: { send }, onEvent })
  await second.cluster.join({ ...room, role: 'learner' })
  await expect.poll(() => leader.get('sent'), { timeout: 25_000 }).toBe(true)

  first.cluster.partition(false)
  await expect.poll(() => first.get('sent'), { timeout: 15_000 }).toBe(true)
  answer()
  await expect.poll(() => first.timers.list()).toEqual([])
  expect(events).not.toContain('timerFailed')
})
