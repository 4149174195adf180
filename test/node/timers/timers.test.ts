/** Jobs and actions in real processes: `open`, `serve --rules` and `createHost`. */
import { writeFileSync } from 'node:fs'
import { afterAll, expect, test } from 'vitest'
import {
  type ActionContext,
  defineRules,
  generateSecret,
  openDatabase,
  type Transaction,
} from '../../../platform/node/entry.ts'
import { createHost } from '../../../platform/node/hosting/entry.ts'
import { strict } from '../../support/open-rules.ts'
import { patiently } from '../../support/patiently.ts'
import { secret } from '../../support/room-secret.ts'
import { bundle, eventOf, initRoom, type Listening, runText, startServe, temporaryFolder } from '../cli-kit.ts'

const folder = temporaryFolder()
afterAll(() => folder.remove())

test('a timer keeps the process running, and the wait for new ones does not', async () => {
  const script = `
    const { openDatabase } = await import(${JSON.stringify((await bundle()).index)})
    const actions = { say: (text, { signal }) => console.log(text, signal instanceof AbortSignal) }
    const db = await openDatabase({ name: 'x', storage: 'memory', actions })
    await db.transaction(tx => [tx.schedule('say', 'late', { afterMs: 300 }), tx.schedule('unknown')])`
  expect(await runText(script)).toEqual({ status: 0, out: 'late true\n', err: '' })
})

test('wrong code and wrong timers are refused with the reason', async () => {
  const run = () => {}
  const openWith = (options: object) => openDatabase({ name: 'x', storage: 'memory', ...options })
  await expect(openWith({ jobs: { a: 1 } })).rejects.toThrow('jobs.a must be a function')
  await expect(openWith({ jobs: { a: run }, actions: { a: run } })).rejects.toThrow('of a job and of an action')
  await expect(openWith({ jobs: {}, cluster: { guest: 'ws://127.0.0.1:9' } })).rejects.toThrow('a guest runs no jobs')
  expect(() => defineRules({ ...strict, version: 1, actions: { a: 1 as never } })).toThrow(
    'actions.a must be a function',
  )
  await using db = await openWith({})
  const wrong: readonly [Parameters<Transaction['schedule']>, string][] = [
    [[''], 'VALIDATION'],
    [['a', 1, { afterMs: Number.NaN }], 'VALIDATION'],
    [['a', 1, { afterMs: 1, atMs: 1 }], 'VALIDATION'],
    [['a', 1, { atMs: new Date() as never }], 'VALIDATION'],
    [['a', 1, { delay: 1 } as never], 'VALIDATION'],
    [['a', 1, { id: 'i'.repeat(257) }], 'VALIDATION'],
    [['a', run], 'INVALID_VALUE'],
    [['a', new Uint8Array(300_000)], 'TOO_LARGE'],
  ]
  for (const [args, code] of wrong)
    await expect(db.transaction(tx => tx.schedule(...args))).rejects.toMatchObject({ code })
  await expect(db.transaction(tx => tx.schedule('a'), { readOnly: true })).rejects.toMatchObject({ code: 'READ_ONLY' })
  expect(await db.timers.list()).toEqual([])
})

test('serve runs what the call of a guest schedules, and tells of failures', async () => {
  const rules = folder.in('rules.mjs')
  writeFileSync(
    rules,
    `export default {
      version: 1,
      strict: true,
      access: 'guest',
      visitors: true,
      read: () => [['seat']],
      calls: {
        hold: { args: null, run: tx => void [tx.put(['seat'], 'held'), tx.schedule('release'), tx.schedule('mail')] },
      },
      jobs: { release: tx => tx.put(['seat'], 'free') },
      actions: { mail: () => { throw new Error('no mail today') } },
    }`,
  )
  await initRoom(folder.in('db'), 'shop')
  const args = ['--dir', folder.in('db'), '--room', 'shop', '--secret', secret, '--rules', rules, '--metrics-port', '0']
  const host = await startServe((await bundle()).cli, args)
  try {
    const { guest = '', metrics = '' } = host as Listening & { guest?: string; metrics?: string }
    await host.line(line => eventOf(line, 'joined'), 'joined')
    const mutators = { hold: (tx: Transaction) => tx.schedule('release') }
    await using db = await openDatabase({ name: 'page', storage: 'memory', cluster: { guest }, mutators })
    await db.mutate.hold().committed
    await expect.poll(() => db.get(['seat']), patiently).toBe('free')
    const failure = await host.line(line => eventOf(line, 'timerFailed'), 'a failure')
    expect(failure).toMatchObject({ name: 'mail', tries: 1, message: expect.stringContaining('no mail today') })
    await expect.poll(async () => (await fetch(metrics)).text(), patiently).toMatch(/^harmonydb_timers_jobs_total 1$/m)
  } finally {
    await host.stop('SIGKILL')
  }
})

test('a host runs what setUp has scheduled, after a restart and without a visitor', async () => {
  const mails: unknown[] = []
  const dir = folder.in('rooms')
  const key = generateSecret()
  const setUp = (tx: Transaction) => tx.schedule('welcome', 'ada')
  await using first = await createHost({ dir, key, rules: defineRules({ ...strict, version: 1, setUp }) })
  await first.rooms.create('hall')
  await first.close()
  const rules = defineRules({
    ...strict,
    version: 2,
    jobs: { welcome: (tx, to: string) => tx.schedule('mail', to, { afterMs: 200 }) },
    actions: { mail: (to: string, { room, signal }: ActionContext) => mails.push([to, room, signal.aborted]) },
  })
  await using host = await createHost({ dir, key, rules, sleepAfterMs: 0 })
  await expect.poll(() => host.stats().timers, patiently).toEqual({ jobs: 1, actions: 1, retries: 0, failed: 0 })
  expect(mails).toEqual([['ada', 'hall', false]])
})
