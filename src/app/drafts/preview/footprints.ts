/** Finds out which keys the waiting drafts would read and write now, by a preview (K33). */
import { readOptions } from '../../../kv/options/options.ts'
import type { Backend } from '../../../kv/ports/ports.ts'
import type { Call } from '../lifecycle/call.ts'
import type { Footprint } from '../lifecycle/state.ts'
import { groundOf, Preview, type PreviewDeps } from './preview.ts'

/**
 * Leaves out a draft whose code is not here, or whose run has not ended by itself.
 * @throws The errors of the core.
 */
export async function footprintsOf(core: Backend, deps: PreviewDeps): Promise<ReadonlyMap<Call, Footprint>> {
  const state = await core.snapshot(readOptions({ consistency: 'local' }))
  try {
    const { executions } = await Preview.of(groundOf(core, state), deps.state.undecided.all, deps)
    const found = new Map<Call, Footprint>()
    for (const { call, trace, ops, error, refusal } of executions.slice()) {
      const isWhole = trace.reach === 'any state' && (error === undefined || refusal !== undefined)
      if (isWhole && deps.mutators.has(call.mutator))
        found.set(call, { read: trace.ranges, written: ops.map(({ key }) => key) })
    }
    return found
  } finally {
    core.release(state.name)
  }
}
