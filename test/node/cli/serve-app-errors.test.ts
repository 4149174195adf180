/** Errors of an app that no promise carries: `serve` survives them, and the library leaves them. */
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { expect, it, onTestFinished } from 'vitest'
import { openDatabase, type Transaction } from '../../../platform/node/entry.ts'
import { strict } from '../../support/open-rules.ts'
import { secret } from '../../support/room-secret.ts'
import { bundle, eventOf, initRoom, startServe, temporaryFolder } from '../cli-kit.ts'
import { startHost } from '../guests/guest-kit.ts'

const entry = "strict: true, access: 'guest', visitors: true"
const anything = "{ '~standard': { version: 1, validate: value => ({ value }) } }"
const calls = `{
  reject: { args: ${anything}, run: (tx, seats) => seats.forEach(async seat => tx.get(['seat', seat])) },
  later: { args: ${anything}, run: (tx, text) => void setTimeout(() => { throw new Error(text) }) },
  odd: { args: ${anything}, run: () => void Promise.reject(Object.create(null)) },
  note: { args: ${anything}, run: (tx, value) => tx.put('note', value) },
}`

it('serve reports what a function throws outside of its promise, and goes on', async () => {
  const folder = temporaryFolder()
  const rules = folder.in('stray.mjs')
  writeFileSync(rules, `export default { version: 1, ${entry}, read: () => [['note']], calls: ${calls} }`)
  await initRoom(folder.in('db'), 'shop')
  const args = ['--dir', folder.in('db'), '--room', 'shop', '--rules', rules]
  const host = await startServe((await bundle()).cli, args, { env: { HARMONYDB_SECRET: secret } })
  onTestFinished(() => host.stop().then(folder.remove))
  await host.line(line => eventOf(line, 'joined'), 'joined')

  const nothing = (_tx: Transaction, _argument: number | string | null[]): void => {}
  const mutators = { reject: nothing, later: nothing, odd: nothing, note: nothing }
  const db = await openDatabase({
    name: 'page',
    storage: 'memory',
    cluster: { guest: (host as { guest?: string }).guest ?? '' },
    mutators,
  })
  onTestFinished(() => db.close())
  const reported = (text: RegExp): Promise<string> =>
    host.line(line => (text.test(`${eventOf(line, 'guests')?.message}`) ? line : undefined), `${text}`)

  db.mutate.reject([null])
  await reported(/no code awaits.*key\[1\]/)
  db.mutate.later('x'.repeat(100_000))
  expect((await reported(/no code catches.*stray\.mjs/s)).length).toBeLessThan(5_000)
  db.mutate.odd(0)
  await reported(/null prototype/)
  await db.mutate.note(1).committed
  expect(await db.get('note')).toBe(1)
})

it('serve ends at a failed assertion of its own, also in a promise', async () => {
  const folder = temporaryFolder()
  const rules = folder.in('bug.mjs')
  const bug = `Object.assign(new Error('bug'), { name: 'AssertionError', stack: 'bug\\n    at ' + process.argv[1] + ':1:2' })`
  writeFileSync(
    rules,
    `export default { version: 1, ${entry}, calls: { bug: { args: null, run: () => void Promise.reject(${bug}) } } }`,
  )
  await initRoom(folder.in('db'), 'shop')
  const args = ['--dir', folder.in('db'), '--room', 'shop', '--rules', rules]
  const host = await startServe((await bundle()).cli, args, { env: { HARMONYDB_SECRET: secret } })
  onTestFinished(() => host.stop().then(folder.remove))
  await host.line(line => eventOf(line, 'joined'), 'joined')

  const exit = once(host.process, 'exit').then(([status]) => status)
  const report = host.line(line => eventOf(line, 'guests'), 'a report').catch(() => exit)
  const db = await openDatabase({
    name: 'page',
    storage: 'memory',
    cluster: { guest: (host as { guest?: string }).guest ?? '' },
    mutators: { bug() {} },
  })
  onTestFinished(() => db.close())
  db.mutate.bug()
  expect(await Promise.race([exit, report])).toBe(1)
})

it('a host in another program leaves such errors to that program', async () => {
  const handlers = () => [process.listenerCount('unhandledRejection'), process.listenerCount('uncaughtException')]
  const before = handlers()
  const host = await startHost({ ...strict, version: 1 })
  await host.guest()
  expect(handlers()).toEqual(before)
  await host.close()
})
