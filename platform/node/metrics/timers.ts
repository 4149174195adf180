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
  for (const name of ['jobs', 'actions', 'retries', 'failed'] as const)
    text.add(`timers_${name}_total`, timers[name], counter(meanings[name]))
}
