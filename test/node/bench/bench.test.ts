/**
 * Tiny runs of `npm run bench`: what it prints, and its message where it cannot measure. Their
 * figures mean nothing.
 */
import { spawn } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { type Bundle, bundle } from '../cli-kit.ts'

const root = join(import.meta.dirname, '../../..')
let built: Bundle

beforeAll(async () => {
  built = await bundle()
})

const tiny = ['--records', '200', '--rounds', '1', '--seconds', '0.02']

function bench(...args: string[]): Promise<{ status: number | null; out: string; err: string }> {
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, [join(root, 'test/bench/run.mjs'), ...args])
    let [out, err] = ['', '']
    child.stdout.setEncoding('utf8').on('data', text => (out += text))
    child.stderr.setEncoding('utf8').on('data', text => (err += text))
    child.on('error', reject)
    child.on('close', status => resolve({ status, out, err }))
  })
}

const parsed = (out: string): Record<string, unknown>[] =>
  out
    .trimEnd()
    .split('\n')
    .map(line => JSON.parse(line) as Record<string, unknown>)

const cases = ['put-64', 'scan-100', 'ycsb-a', 'disk']

test('--json prints one line for each case and engine, with rate, median and 99th percentile', async () => {
  const chosen = cases.flatMap(name => ['--case', name])
  const engines = ['--engine', 'harmonydb', '--engine', 'lmdb']
  const { status, out, err } = await bench('storage', '--json', ...tiny, ...engines, ...chosen, '--module', built.index)
  expect(status, err).toBe(0)
  const lines = parsed(out)
  const found = lines.map(line => `${line.case} ${line.engine}`)
  expect(found).toEqual(cases.flatMap(name => [`${name} harmonydb`, `${name} lmdb`]))
  for (const line of lines) {
    expect(line).toMatchObject({ suite: 'storage', records: 200, rounds: 1 })
    for (const field of ['opsPerSecond', 'p50Ms', 'p99Ms']) expect(line[field], field).toBeGreaterThan(0)
    expect(line.p99Ms).toBeGreaterThanOrEqual(Number(line.p50Ms))
    if (line.case === 'disk') expect(line.bytes).toBeGreaterThan(200 * 116)
    else expect(line).not.toHaveProperty('bytes')
    if (line.case !== 'disk') expect(line.coldOpsPerSecond).toBeGreaterThan(0)
  }
})

test('--scale: what operations cost at each size, and what the data takes', async () => {
  const sizes = ['--records', '200', '--seconds', '0.02', '--engine', 'harmonydb']
  const { status, out, err } = await bench('storage', '--scale', '--json', ...sizes, '--module', built.index)
  expect(status, err).toBe(0)
  const names = ['load', 'start', 'get', 'scan-100', 'put-64', 'get-8x', 'disk', 'memory']
  const expected = [
    [200, 100],
    [10, 10_240],
  ].flatMap(([records, valueBytes]) => names.map(name => ({ case: name, records, valueBytes })))
  expect(parsed(out)).toMatchObject(expected)
  for (const line of parsed(out)) {
    expect(line.cost).toBeGreaterThan(0)
    if (line.case !== 'disk' && line.case !== 'memory') expect(line.clockCost).toBeGreaterThan(0)
  }
})

test('all: goes on after a run has failed, and keeps the table and the lines of documents', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'harmonydb-bench-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  // The suite `threads` refuses this engine.
  const chosen = ['--cases', 'threads,documents', '--engines', 'harmonydb,harmonydb-offline', '--module', built.index]
  const { status, err } = await bench('all', ...tiny, ...chosen, '--out', dir)
  expect(status, err).toBe(1)
  expect(err).toMatch(/Failed: threads\n$/)
  const read = (name: string): string => readFileSync(join(dir, name), 'utf8')
  expect(read('threads.log')).toContain('there is no engine harmonydb')
  expect(read('documents.md')).toMatch(/\| offline: page-50-warm +\| [\d.]+ ms/)
  const lines = parsed(read('documents.jsonl'))
  const repeated = [
    'insert-one',
    'update-one',
    'get',
    'page-50',
    'read-all',
    'filter-all',
    'sort-20',
    'page-named',
    'page-planned',
  ]
  const names = ['insert-1000-cold', ...repeated.flatMap(name => [`${name}-cold`, `${name}-warm`])]
  expect(lines).toMatchObject([
    ...names.map(name => ({ case: name })),
    ...names.map(name => ({ case: name, offline: true })),
  ])
  for (const line of lines) {
    expect(line).toMatchObject({ suite: 'documents', engine: 'harmonydb', records: 200, rounds: 1 })
    expect(line.ms).toBeGreaterThan(0)
  }
})

test('threads: the owner alone, several threads, and batches made together', async () => {
  const engines = ['--engine', 'owner', '--engine', 'threads-2']
  const { status, out, err } = await bench('threads', '--json', ...tiny, ...engines, '--module', built.index)
  expect(status, err).toBe(0)
  const found = parsed(out)
  const names = ['get-100000', 'put-10000', 'batch-1000', 'batch-10000']
  expect(found.map(line => `${line.case} ${line.engine}`)).toEqual(
    names.flatMap(name => [`${name} owner`, `${name} threads-2`]),
  )
  for (const line of found) expect(line.opsPerSecond).toBeGreaterThan(0)
})

test('transactions: optimistic and locking, with the numbers of retries and waits', async () => {
  const chosen = ['--cases', 'increment-64-hot,transfer-1', '--engines', 'harmonydb,harmonydb-pessimistic,lmdb']
  const { status, out, err } = await bench('transactions', '--json', ...tiny, ...chosen, '--module', built.index)
  expect(status, err).toBe(0)
  const lines = parsed(out)
  const names = ['harmonydb', 'harmonydb-pessimistic', 'lmdb']
  expect(lines.map(line => `${line.case} ${line.engine}`)).toEqual(
    ['increment-64-hot', 'transfer-1'].flatMap(name => names.map(engine => `${name} ${engine}`)),
  )
  for (const line of lines) expect(line).toMatchObject({ suite: 'transactions', retriesPerOp: expect.any(Number) })
  const [optimistic, pessimistic, lmdb, alone] = lines
  expect(optimistic!.waitsPerOp).toBe(0)
  expect(pessimistic!.waitsPerOp).toBeGreaterThan(0)
  expect(lmdb).not.toHaveProperty('waitsPerOp')
  expect(alone!.retriesPerOp).toBe(0)
})

test('transactions: cold and warm, beside the bare disk and another build', async () => {
  const dist = mkdtempSync(join(tmpdir(), 'harmonydb-bench-'))
  onTestFinished(() => rmSync(dist, { recursive: true }))
  mkdirSync(join(dist, 'node'))
  writeFileSync(join(dist, 'node/index.js'), `export * from '${pathToFileURL(built.index)}'`)
  const chosen = ['--case', 'increment-1', '--engines', 'harmonydb,raw', '--other', dist, '--module', built.index]
  const { status, out, err } = await bench('transactions', ...tiny, ...chosen)
  expect(status, err).toBe(0)
  expect(out).toMatch(/\| harmonydb +\| raw \(ratio\) +\| harmonydb-other \(ratio\)/)
  expect(out).toMatch(/\| increment-1-cold .*\n\| increment-1-warm +\| [\d.k]+\/s, 1\.00 runs/)
})

test.each([
  ['replication', ['get-1', 'put-1']],
  ['transactions', ['three-increment-1']],
])('%s: each case on three nodes, cold and warm', async (suite, names) => {
  const chosen = ['--cases', names.join(','), '--engine', 'harmonydb', '--module', built.index]
  const { status, out, err } = await bench(suite, '--json', ...tiny, ...chosen)
  expect(status, err).toBe(0)
  const lines = parsed(out)
  expect(lines.map(line => line.case)).toEqual(names.flatMap(name => [`${name}-cold`, `${name}-warm`]))
  for (const line of lines) expect(line.opsPerSecond).toBeGreaterThan(0)
})

test('ways: the same case through keys and documents', async () => {
  const ways = ['keys', 'collections', 'updates']
  const chosen = ['--case', 'increment-64-hot', '--engines', ways.join(','), '--module', built.index]
  const { status, out, err } = await bench('ways', '--json', ...tiny, ...chosen)
  expect(status, err).toBe(0)
  expect(parsed(out)).toMatchObject(
    ways.map(way => ({ case: `${way}: increment-64-hot`, retriesPerOp: expect.any(Number) })),
  )
})

test('guests: the same callers without guests and with them', async () => {
  const few = ['--records', '100', '--rounds', '1', '--seconds', '0.1']
  const { status, out, err } = await bench('guests', '--json', ...few)
  expect(status, err).toBe(0)
  const [alone, together] = parsed(out)
  expect([alone?.engine, together?.engine]).toEqual(['alone', 'with-guests'])
  for (const line of [alone, together]) expect(line!.opsPerCpuSecond).toBeGreaterThan(0)
  expect(err).not.toContain('a guest:')
})

const fewRooms = ['--records', '100', '--rounds', '1', '--engine', 'harmonydb']

test.runIf(process.platform === 'linux')('host: what a room costs, and a start that opens none', async () => {
  const chosen = ['--cases', 'create,wake,put-64', '--seconds', '0.02', '--module', built.index]
  const { status, out, err } = await bench('host', '--json', ...fewRooms, ...chosen)
  expect(status, err).toBe(0)
  const values = Object.fromEntries(parsed(out).map(line => [line.case, line.value]))
  for (const name of ['create', 'wake-all', 'disk-awake', 'put-64', 'first-write'])
    expect(values[name], name).toBeGreaterThan(0)
  expect(values['start-opened']).toBe(0)
  expect(values['disk-asleep']).toBeLessThan(48)
})

/** It takes a minute. */
test.runIf(process.platform === 'linux' && process.env.DEEP === '1')('host: a cell, timers and a backup', async () => {
  const chosen = ['--cases', 'first-write-three,kill,timers,backup', '--seconds', '1', '--module', built.index]
  const { status, out, err } = await bench('host', '--json', ...fewRooms, ...chosen)
  expect(status, err).toBe(0)
  const values = Object.fromEntries(parsed(out).map(line => [line.case, line.value]))
  expect(values).toMatchObject({ timers: 100, kill: expect.any(Number) })
  // None of the 33 idle rooms makes a request. The host makes three to see that it still owns the
  // backup: after its last upload, and every 30 seconds, when it also renews its claim.
  expect(values['backup-idle']).toBeLessThan(10)
})

/** A cut link times out after four seconds, and reconnecting takes a few more. */
const enduranceMsMax = 180_000

/** It takes most of a minute. */
test.skipIf(process.env.DEEP !== '1')(
  'endurance: a follower receives the snapshot over broken links, and a dead one costs nothing',
  async () => {
    const few = ['--records', '200', '--rounds', '1', '--seconds', '0.5', '--cases', 'return,dead-follower']
    const { status, out, err } = await bench('endurance', '--json', ...few, '--module', built.index)
    expect(status, err).toBe(0)
    const [back, dead] = parsed(out)
    expect(back).toMatchObject({ suite: 'endurance', case: 'return', records: 200, cuts: 3, restarts: 0 })
    for (const field of ['ratio', 'putsPerSecondBefore', 'transferMs']) expect(back![field], field).toBeGreaterThan(0)
    expect(back!.awayPuts).toBeGreaterThanOrEqual(200)
    expect(back!.receivedBytes).toBeGreaterThanOrEqual(12 * 1024 * 1024)
    expect(dead).toMatchObject({ case: 'dead-follower', puts: 2000 })
    expect(dead!.logBytesMost).toBeGreaterThan(2000 * 116)
  },
  enduranceMsMax,
)

test('a database reopens with its records after its process was killed during writes', async () => {
  const only = ['--engine', 'harmonydb', '--case', 'crash-start', '--module', built.index]
  const { status, out, err } = await bench('storage', ...tiny, ...only)
  expect(status, err).toBe(0)
  expect(out).toMatch(/\| crash-start \| [\d.]+ ms/)
})

describe('reports what it cannot measure', () => {
  test('tells how to install a missing engine, and prints no figure for it', async () => {
    const { status, out, err } = await bench('storage', '--json', '--engine', 'harmonydb', '--module', 'dist/none.js')
    expect(out).toBe('')
    expect(err).toMatch(/skipping harmonydb: .*none\.js does not exist; run npm run build/)
    expect(status).toBe(1)
  })

  test.each([
    [['storage', '--case', 'get-all'], 'there is no case get-all; there are: put-1, '],
    [['network'], 'there is no suite network; there is: storage'],
  ])('%j', async (args, message) => {
    const { status, out, err } = await bench(...args, '--module', built.index)
    expect({ status, out }).toEqual({ status: 2, out: '' })
    expect(err).toContain(message)
  })
})

test('migration: steps for fields and convertDocument give the same documents, in each case', async () => {
  const { status, out, err } = await bench('migration', '--json', ...tiny, '--module', built.index)
  expect(status, err).toBe(0)
  expect(parsed(out).map(line => `${line.case} ${line.engine}`)).toEqual(
    ['read', 'read-cpu', 'rewrite', 'rewrite-cpu'].flatMap(name => [`${name} harmonydb`, `${name} function`]),
  )
})
