/**
 * Tiny runs of the benchmarks `storage-browser` and `app`, without optional packages. Their figures
 * mean nothing.
 */
import { spawn } from 'node:child_process'
import { existsSync, readdirSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, test } from '@playwright/test'

const root = fileURLToPath(new URL('../../..', import.meta.url))

function bench(
  ...args: string[]
): Promise<{ status: number | null; out: string; err: string; pid: number | undefined }> {
  return new Promise((resolve, reject) => {
    const command = [`${root}test/bench/run.mjs`, ...args]
    const child = spawn(process.execPath, command, { stdio: ['ignore', 'pipe', 'pipe'] })
    let [out, err] = ['', '']
    child.stdout.setEncoding('utf8').on('data', text => (out += text))
    child.stderr.setEncoding('utf8').on('data', text => (err += text))
    child.on('error', reject)
    child.on('close', status => resolve({ status, out, err, pid: child.pid }))
  })
}

const tiny = ['--records', '200', '--rounds', '1', '--seconds', '0.02']
const cases = ['put-64', 'scan-100', 'ycsb-a', 'start', 'get-in-worker']

test('storage-browser --json prints one line for each case and engine, and leaves nothing behind', async () => {
  const { status, out, err, pid } = await bench(
    ...['storage-browser', '--json', ...tiny, '--engines', 'harmonydb,indexeddb', '--cases', cases.join(',')],
  )
  expect(status, err).toBe(0)
  const lines = out
    .trimEnd()
    .split('\n')
    .map(line => JSON.parse(line) as Record<string, unknown>)
  const withTransaction = ['harmonydb', 'indexeddb', 'indexeddb-transaction']
  expect(lines.map(line => `${line.case} ${line.engine}`)).toEqual(
    cases.flatMap(name =>
      (name === 'put-64' ? withTransaction : withTransaction.slice(0, 2)).map(engine => `${name} ${engine}`),
    ),
  )
  for (const line of lines) {
    expect(line).toMatchObject({ suite: 'storage-browser', records: 200, rounds: 1 })
    expect(line.opsPerSecond).toBeGreaterThan(0)
    // A get inside the worker is faster than the browser's clock can resolve, so it may be 0.
    expect(line.p50Ms).toBeGreaterThanOrEqual(0)
    expect(line.p99Ms).toBeGreaterThanOrEqual(Number(line.p50Ms))
  }
  const scratch = `${root}node_modules/.cache`
  const left = existsSync(scratch) ? readdirSync(scratch) : []
  expect(left).not.toContain(`harmonydb-bench-${pid}`)
})

test('storage-browser: after a browser is killed while it writes, the next one finds the records', async () => {
  const { status, out, err } = await bench('storage-browser', ...tiny, '--engine', 'harmonydb', '--case', 'crash-start')
  expect(status, err).toBe(0)
  expect(out).toMatch(/\| crash-start \| [\d.]+ ms/)
})

test('storage-browser: a missing engine is reported without a figure', async () => {
  const { status, out, err } = await bench(
    'storage-browser',
    '--json',
    '--engine',
    'harmonydb',
    '--module',
    'dist/none.js',
  )
  expect(out).toBe('')
  expect(err).toMatch(/skipping harmonydb: .*none\.js does not exist; run npm run build/)
  expect(status).toBe(1)
})

test('app: visits, reloads and calls are measured from the page', async () => {
  test.skip(process.platform === 'win32', 'the driver needs process groups')
  const names = [
    'first-visit',
    'reload-after-writes',
    'second-tab',
    'insert-1000',
    'page-50',
    'sort-20',
    'insert-until-live',
    'delete-1000',
    'drafts-longest-task',
  ]
  const chosen = ['--browser', 'chromium', '--engine', 'harmonydb', '--cases', names.join(',')]
  const dir = test.info().outputPath('longer-than-the-path-of-a-socket-'.repeat(4))
  const { status, out, err } = await bench('app', ...tiny, ...chosen, '--dir', dir)
  expect(status, err).toBe(0)
  expect(Array.from(out.matchAll(/^\| (\S+) +\| [\d.]+ ms/gm), row => row[1])).toEqual([
    ...names.slice(0, 3),
    // With so few notes, the cases with batches have only one pass.
    'insert-1000-cold',
    ...['page-50', 'sort-20', 'insert-until-live'].flatMap(name => [`${name}-cold`, `${name}-warm`]),
    'delete-1000-cold',
    'drafts-longest-task',
  ])
})

test('start: an app that Vite has built is measured beside the floor', async () => {
  test.skip(process.platform === 'win32', 'the driver needs process groups')
  const chosen = [
    '--browser',
    'chromium',
    '--engines',
    'harmonydb,floor',
    '--cases',
    'reload,service-worker,member-reload',
  ]
  const { status, out, err } = await bench('start', ...tiny, ...chosen)
  expect(status, err).toBe(0)
  expect(out).toMatch(/^\| reload +\| [\d.]+ ms +\| [\d.]+ ms/m)
  expect(out).toMatch(/^\| member-reload +\| [\d.]+ ms/m)
  expect(out).toMatch(/^\| service-worker +\| harmonydb +\| \d+ /m)
})

test('sync measures members, peers and Yjs, in Node and in a page', async () => {
  const engines = ['member-draft-chromium', 'link-draft', 'yjs']
  const { status, out, err } = await bench(
    'sync',
    '--json',
    ...tiny,
    '--engines',
    engines.join(),
    '--cases',
    'burst,backlog',
  )
  expect(status, err).toBe(0)
  const lines = out
    .trimEnd()
    .split('\n')
    .map(line => JSON.parse(line) as Record<string, unknown>)
  expect(lines.map(line => `${line.case} ${line.engine}`)).toEqual([
    ...engines.map(engine => `burst ${engine}`),
    'backlog-200 link-draft',
  ])
  expect(lines.pop()!.processorMs).toBeGreaterThan(0)
  // Less would mean that an edit has gone around the proxy.
  for (const line of lines) expect(line.roundTrips).toBeGreaterThan(0.9)
})
