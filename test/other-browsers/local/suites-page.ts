/** Runs the conformance suites in a page, over `harmonydb/local`. */
import { openDatabase } from '../../../platform/browser/page/local-entry.ts'
import { runAll } from '../../browser/vitest-in-page.ts'
import { appSuite, keySuites, type StoreSetup } from '../../conformance/store-suites.ts'

export interface Setup extends Omit<StoreSetup, 'open'> {
  readonly storage: 'opfs' | 'indexeddb' | 'memory'
  readonly worker?: false
}

let outcome: { readonly rules: number; readonly failures: readonly string[] } | undefined

/** It takes longer than a driver waits for one call, so `finished` has the result. */
export function start(part: 'keys' | 'app', { storage, worker, ...given }: Setup): void {
  const setup: StoreSetup = { ...given, open: options => openDatabase({ ...options, storage, worker }) }
  const close = part === 'keys' ? keySuites(storage, setup) : appSuite(storage, setup)
  void runAll().then(async outcomes => {
    await close?.()
    const failures = outcomes.flatMap(({ name, error }) => (error === undefined ? [] : `${name}: ${error}`))
    outcome = { rules: outcomes.length, failures }
  })
}

export const finished = () => outcome
