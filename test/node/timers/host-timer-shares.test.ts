/** A host shares its time among the users who have caused timers. The code really computes. */
import { expect, it, onTestFinished } from 'vitest'
import { generateSecret, type Transaction } from '../../../platform/node/entry.ts'
import { createHost } from '../../../platform/node/hosting/entry.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { until } from '../../support/waiting.ts'
import { temporaryFolder } from '../cli-kit.ts'

const rooms = Array.from({ length: 20 }, (_, i) => `room${i}`)
const order = (tx: Transaction, { name, count }: { name: string; count: number }) => {
  for (let i = 0; i < count; i++) tx.schedule(name, tx.who.id)
}

async function hostWith(code: Partial<Rules>) {
  const folder = temporaryFolder()
  const rules = { ...strict, version: 1, calls: withAnyArgs({ order }), ...code } as Rules
  const host = await createHost({ dir: folder.in('rooms'), key: generateSecret(), rules, control: false })
  onTestFinished(() => host.close().then(folder.remove))
  /** The timers wait for `resume`. */
  async function ask(as: string, room: string, name: string, count: number): Promise<void> {
    await host.rooms.create(room)
    await host.rooms.update(room, { timersPaused: true })
    await host.use(room, db => (db.call as { order(args: object): unknown }).order({ name, count }), { as })
  }
  const resume = (names: string[]) => Promise.all(names.map(room => host.rooms.update(room, { timersPaused: false })))
  return { ask, resume }
}

it.each(['job', 'action'])('FAIR1: a user with many rooms gets every other turn for its %ss', async name => {
  const ran: string[] = []
  const action = (user: string): void => {
    ran.push(user)
    if (ran.filter(one => one === 'app:ada').length < 4) for (const end = Date.now() + 8; Date.now() < end;);
  }
  const job = (_: Transaction, user: string) => action(user)
  const { ask, resume } = await hostWith({ jobs: { job }, actions: { action } })
  for (const room of rooms) await ask('app:bob', room, name, 16)
  await ask('app:ada', 'quiet', name, 4)
  await resume([...rooms, 'quiet'])
  await until(() => ran.length === 16 * rooms.length + 4, 'all timers')
  expect(ran.lastIndexOf('app:ada')).toBeLessThan(45)
})

it.each(['wait', 'relay'])('FAIR1: the slow actions of one user leave places to the others: %s', async name => {
  const running: string[] = []
  const wait = (user: string) => new Promise(() => running.push(user))
  const relay = (tx: Transaction, user: string) => tx.schedule('wait', user)
  const { ask, resume } = await hostWith({ jobs: { relay }, actions: { wait } })
  for (const room of rooms) await ask('app:bob', room, name, 16)
  await ask('app:ada', 'quiet', 'wait', 16)
  await resume(rooms)
  await until(() => running.length >= 128, 'the actions of bob')
  await resume(['quiet'])
  await expect.poll(() => running.filter(user => user === 'app:ada').length, { timeout: 20_000 }).toBe(16)
})
