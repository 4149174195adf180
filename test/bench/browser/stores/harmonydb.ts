/**
 * HarmonyDB as its users run it: the built package with default settings. In the page, `open`
 * starts its worker; inside the benchmark's worker, `worker: false` runs the database right there.
 */
import type * as Package from '../../../../platform/browser/page/entry.ts'
import { harmonyStore } from '../../stores/harmonydb-store.ts'
import type { Place } from '../task.ts'
import type { Engine } from './engine.ts'

export async function createHarmonyEngine(place: Place): Promise<Engine> {
  const path = '/harmonydb/index.js'
  const { openDatabase } = (await import(path)) as typeof Package
  const worker = place === 'page' ? 'auto' : false
  return { open: async name => harmonyStore(await openDatabase({ tabs: 'separate', name, worker })) }
}
