/** The numbers of timers, which have the same names in `serve` and in a host. */
import { counter, type MetricsText } from './text.ts'

const meanings = {
  jobs: 'Jobs that have taken effect.',
  actions: 'Actions that have returned.',
  retries: 'Failed tries after which another one follows.',
  failed: 'Timers that were given up after ten tries.',
}

export function addTimerCounts(
  text: MetricsText,
  timers: Readonly<Record<'jobs' | 'actions' | 'retries' | 'failed', number>>,
): void {
  for (const name of ['jobs', 'actions', 'retries', 'failed'] as const) {
    // Python's parser appends `_total` to a counter that lacks it, which would double the series.
    // It gives both the same family name, so a map by that name keeps the later one.
    text.add(`timers_${name}`, timers[name], ['untyped', `The former name of timers_${name}_total.`])
    text.add(`timers_${name}_total`, timers[name], counter(meanings[name]))
  }
}
