/** What scrapers make of all the metrics of `host` and `serve`. */
import { expect, onTestFinished, test } from 'vitest'
import { generateSecret, openDatabase } from '../../../platform/node/entry.ts'
import { createHost } from '../../../platform/node/hosting/entry.ts'
import { metricsOfHost } from '../../../platform/node/hosting/metrics.ts'
import { RequestCounts } from '../../../src/base/request-counts.ts'
import { metricsOf } from '../../../tools/cli/metrics.ts'
import { repeatedSeries } from '../../support/metrics-series.ts'
import { temporaryFolder } from '../cli-kit.ts'

const requests = new RequestCounts({ wall: () => 0 })

/** Stands for the numbers of an optional part, whose values do not matter here. */
const zeros = <T extends object>(given: Partial<T> = {}): T =>
  new Proxy(given, { get: (own, name) => own[name as keyof T] ?? 0 }) as T

test('a host in a cell, with a backup, has no series twice', async () => {
  const folder = temporaryFolder()
  onTestFinished(folder.remove)
  await using host = await createHost({ dir: folder.path, key: generateSecret(), control: false })
  const text = metricsOfHost({ ...host.stats(), cell: zeros(), backup: zeros() }, zeros(), requests)
  for (const name of ['jobs', 'actions', 'retries', 'failed'].map(one => `harmonydb_timers_${one}_total`))
    expect(text).toContain(`# TYPE ${name} counter\n${name} 0\n`)
  expect(text).toContain('\nharmonydb_backup_bytes_total 0\n')
  expect(repeatedSeries(text)).toEqual([])
})

test('a peer with guests, timers, a relay and a witness has no series twice', async () => {
  await using db = await openDatabase({ name: 'metrics', storage: 'memory' })
  const guests = zeros<NonNullable<Parameters<typeof metricsOf>[1]>>({ requests: requests.series })
  const signaling = zeros<NonNullable<Parameters<typeof metricsOf>[2]>>({ relay: zeros(), witness: zeros() })
  const text = metricsOf(db, guests, signaling, zeros())
  expect(text).toContain('\nharmonydb_witness_errors_total 0\n')
  expect(repeatedSeries(text)).toEqual([])
})

test.each([
  ['a{b="1"} 1\na{b="2"} 1\na{b="1"} 2\n', ['a{b="1"}', 'a{b="1"}']],
  ['# TYPE a counter\na 1\n# TYPE a_total counter\na_total 1\n', ['a_total']],
])('the check finds the repetition in %j', (text, repeated) => expect(repeatedSeries(text)).toEqual(repeated))
