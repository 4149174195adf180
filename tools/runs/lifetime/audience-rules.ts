/** The rules by which the devices of a run serve the holders of guest links (`audience.ts`). */
import { turnsOf } from '../../../platform/simulation/clock.ts'
import type { SimulatedProcess } from '../../../platform/simulation/process.ts'
import type { Transaction, TypeOfRules } from '../../../src/api/types.ts'
import type { OwnerPart } from '../../../src/app/assembly/guest-links.ts'
import { assertRoomRules, ownerOn } from '../../../src/hosting/links/owner.ts'

const anything = { '~standard': { version: 1, vendor: 'lifetime', validate: (value: unknown) => ({ value }) } }

async function cheer(tx: Transaction, { number }: { number: number }): Promise<void> {
  tx.put('cheers', [...((await tx.get<number[]>('cheers')) ?? []), number])
}

const rules = {
  version: 1,
  strict: true,
  visitors: true,
  access: 'member',
  calls: { cheer: { args: anything, run: cheer } },
}

/** What `openRoom` needs in this process to serve the audience. */
export function serving({ platform, rendezvous }: SimulatedProcess): { rules: TypeOfRules; part: OwnerPart } {
  const own = { random: platform.random, nextTurn: turnsOf(platform.clock), rendezvous: () => rendezvous }
  const part: OwnerPart = { assertRoomRules, ownerOf: (db, options) => ownerOn(own, db, options) }
  return { rules: rules as unknown as TypeOfRules, part }
}
