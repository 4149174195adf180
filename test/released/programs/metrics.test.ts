/** Dashboards that were written for the metrics of a release. */
import { expect } from 'vitest'
import { seriesIn } from '../../support/metrics-series.ts'
import { type Setting, testProgram } from './program.ts'

const named = (suffix: string): string[] =>
  ['jobs', 'actions', 'retries', 'failed'].map(name => `harmonydb_timers_${name}${suffix}`)

async function scraped({ harmony, site }: Setting): Promise<string> {
  return (await site.host(harmony, 'rooms', { rules: { version: 1, members: { write: 'deny' } } })).metrics()
}

testProgram('0.5', 'a dashboard finds the counters of timers, once with either scraper', async setting => {
  const text = await scraped(setting)
  expect(seriesIn(text, 'prometheus').filter(one => named('').includes(one))).toEqual(named(''))
  expect(seriesIn(text, 'python').filter(one => named('_total').includes(one))).toEqual(named('_total'))
})

testProgram('0.6', 'a dashboard finds the counters of timers by their names with _total', async setting => {
  const text = await scraped(setting)
  for (const name of named('_total')) expect(text).toContain(`# TYPE ${name} counter\n${name} 0\n`)
})
