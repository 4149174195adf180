/**
 * The part of the worker's code that is loaded after the database has opened. Only the worker
 * inside the package has such a part (`first-entry.ts`, `scripts/worker-parts.ts`). Everywhere else
 * all code is there from the start.
 */
import { waitingFor } from './progress.ts'

let load: () => Promise<void> = () => Promise.resolve()
let isComplete = false

/**
 * Resolves when all code is there.
 * @throws TIMEOUT if it cannot be loaded now.
 */
export const moreCode = (): Promise<void> => load()

/** Says how a worker that starts without some of its code can load it. */
export function loadsMoreCode(how: () => Promise<void>): void {
  load = () => (isComplete ? Promise.resolve() : waitingFor('scripts', how()))
}

/** The second script calls this when it has run. */
export function codeArrived(): void {
  isComplete = true
}

export const hasAllCode = (): boolean => isComplete
