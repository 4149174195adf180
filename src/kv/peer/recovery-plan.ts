/** What `Cluster.recover` would keep and lose, found out without starting a peer. */

import type { KeyPart } from '../../api/types.ts'
import { planRecovery, type RecoveryPlan } from '../../engine/recovery/lost-majority.ts'
import { closeFiles, openStore, type StoreOptions } from '../../engine/recovery/store.ts'
import { partsOf } from '../encoding/key.ts'
import { outcome } from './outcome.ts'

export interface NamedRecoveryPlan extends Omit<RecoveryPlan, 'keptSpaces' | 'lostSpaces'> {
  readonly keptSpaces: readonly (readonly KeyPart[])[]
  readonly lostSpaces: readonly (readonly KeyPart[])[]
}

/**
 * The directory stays open.
 * @throws HarmonyError VALIDATION (there is nothing to recover), CORRUPT, and those of the storage.
 */
export async function recoveryPlanOf(options: StoreOptions): Promise<NamedRecoveryPlan> {
  const { keptSpaces, lostSpaces, ...plan } = await outcome<RecoveryPlan>(done =>
    openStore(options, store => {
      if (!store.ok) return done(store.error)
      planRecovery(store.value, found => {
        closeFiles(store.value, () => done(found.ok ? found.value : found.error))
      })
    }),
  )
  return { ...plan, keptSpaces: keptSpaces.map(partsOf), lostSpaces: lostSpaces.map(partsOf) }
}
