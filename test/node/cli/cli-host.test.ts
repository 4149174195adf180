/** `harmonydb serve --rules` as an operator runs it: behind a proxy, watched, and restarted. */
import { writeFileSync } from 'node:fs'
import { afterAll, expect, test } from 'vitest'
import { openDatabase } from '../../../platform/node/entry.ts'
import { repeatedSeries } from '../../support/metrics-series.ts'
import { secret } from '../../support/room-secret.ts'
import { bundle, eventOf, initRoom, type Listening, startServe, temporaryFolder, type Watched } from '../cli-kit.ts'

const folder = temporaryFolder()
const running: Watched[] = []

afterAll(async () => {
  await Promise.all(running.map(host => host.stop('SIGKILL')))
  folder.remove()
})

async function serve(...args: readonly string[]): Promise<Watched & Listening> {
  const host = await startServe((await bundle()).cli, ['--dir', folder.in('db'), ...args])
  running.push(host)
  return host
}

test('a host runs TypeScript, has metrics, lets watches outlast SIGTERM, and notices a changed import', async () => {
  const [rules, shared] = [folder.in('rules.ts'), folder.in('shared.ts')]
  const write = '{ all: { prefix: "seat", allow: (): boolean => true } }'
  const entry = "strict: true, access: 'guest', visitors: true"
  writeFileSync(
    rules,
    `import { read } from './shared'; export default { version: 1, ${entry}, read, write: ${write} }`,
  )
  writeFileSync(shared, 'export const read = (): string[][] => [["seat"]]')
  await initRoom(folder.in('db'), 'shop')
  const args = [
    '--room',
    'shop',
    '--secret',
    secret,
    '--rules',
    rules,
    '--metrics-port',
    '0',
    '--trust-proxy',
    'loopback,10.0.0.0/8',
  ]
  const host = await serve(...args)
  const { guest = '', metrics = '' } = host as Listening & { guest?: string; metrics?: string }
  await host.line(line => eventOf(line, 'joined'), 'joined')
  await using db = await openDatabase({ name: 'page', cluster: { guest } })
  const { version } = await db.put(['seat', 1], 'first')
  const watch = db.watch({ prefix: 'seat' }, { since: version })
  await db.put(['seat', 1], 'before')
  expect((await watch.next()).value).toMatchObject({ events: [{ value: 'before' }] })
  const next = watch.next()
  next.catch(() => {})

  const lines = (await (await fetch(metrics)).text()).trimEnd().split('\n')
  const wanted = [
    'harmonydb_guests_connections 1',
    '# TYPE harmonydb_log_syncs counter',
    '# TYPE harmonydb_storage_keys gauge',
  ]
  expect(lines).toEqual(expect.arrayContaining(wanted))
  const namesIn = (start: RegExp) => [...new Set(lines.flatMap(line => start.exec(line)?.[1] ?? []))]
  const sampled = namesIn(/^(\w+_duration_seconds|\w+)/)
  expect(namesIn(/^# HELP (\w+) \S/)).toEqual(sampled)
  expect(namesIn(/^# TYPE (\w+) (gauge|counter|histogram)$/)).toEqual(sampled)
  expect(repeatedSeries(lines.join('\n'))).toEqual([])
  const headers = { 'x-forwarded-host': 'shop.example', 'x-forwarded-proto': 'https' }
  const proxied = await (await fetch(new URL('guest.json', host.url), { headers })).json()
  expect(proxied).toEqual({ guest: `wss://shop.example/guest#${guest.split('#')[1]}` })

  expect(await host.stop('SIGTERM')).toBe(0)
  const again = await serve(...args, '--port', new URL(host.url).port)
  await db.put(['seat', 1], 'after', { timeoutMs: 60_000 })
  expect((await next).value).toMatchObject({ events: [{ value: 'after' }] })

  await again.stop('SIGTERM')
  writeFileSync(shared, 'export const read = () => [[]]')
  writeFileSync(folder.in('token'), 'scraper\n')
  const withToken = args.toSpliced(args.indexOf('--metrics-port'), 2, '--metrics-token-file', folder.in('token'))
  const changed = await serve(...withToken, '--web', folder.path)
  const { message } = await changed.line(line => eventOf(line, 'guests'), 'a refusal')
  expect(message).toContain('a module that they import')

  const get = (path: string, token: string) =>
    fetch(new URL(path, changed.url), { headers: { authorization: `Bearer ${token}` } })
  expect(await (await get('metrics', 'scraper')).text()).toContain('harmonydb_guests_admitting 0')
  expect((await get('metrics', 'another')).status).toBe(401)
  expect((await get('token', 'scraper')).status).toBe(404)
})
