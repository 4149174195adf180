/**
 * Wraps the storage engine for clients' reads. A read that hits a corrupt page still fails, but the
 * peer hears of it too, and can recover. Reads of snapshots are wrapped in the same way.
 */
import type { HarmonyError } from '../../../base/errors.ts'
import type { Completion } from '../../../platform.ts'
import type { GroupEngine } from '../../storage/engine.ts'

export type ReadableEngine = Pick<GroupEngine, 'read' | 'peek' | 'snapshot'>

export function reportingDamage(engine: ReadableEngine, damaged: (error: HarmonyError) => void): ReadableEngine {
  const reported =
    <T>(done: Completion<T>): Completion<T> =>
    result => {
      if (!result.ok && result.error.code === 'CORRUPT') damaged(result.error)
      done(result)
    }
  return {
    peek: operation => engine.peek(operation),
    read: (operation, done) => engine.read(operation, reported(done)),
    snapshot: done =>
      engine.snapshot(taken => {
        if (!taken.ok) return reported(done)(taken)
        const { value: snapshot } = taken
        done({
          ok: true,
          value: {
            applied: snapshot.applied,
            status: () => snapshot.status(),
            peek: operation => snapshot.peek(operation),
            read: (operation, end) => snapshot.read(operation, reported(end)),
            release: () => snapshot.release(),
          },
        })
      }),
  }
}
