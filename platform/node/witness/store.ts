/** The database of a witness, and the service on it: for a server, or for a command without one. */
import { assemble, type DatabaseEvent } from '../../../src/index.ts'
import type { Directory } from '../../../src/platform.ts'
import { WitnessService } from '../../../src/witness/server/service.ts'
import { nodeClock } from '../host.ts'
import { openNodeCore } from '../open.ts'
import { openDirectory } from '../storage/directory.ts'
import { systemFiles } from '../storage/files.ts'

/** Most rows are written once, and read once by each other device. */
const cacheBytes = 16 * 1_048_576
/** The defaults would give a witness with one small room many mebibytes of log. */
const checkpointBytes = 512 * 1_024
const segmentBytesMax = 256 * 1_024

type ServiceOptions = Omit<Parameters<typeof WitnessService.open>[0], 'db' | 'clock'>

export interface WitnessStore {
  readonly service: WitnessService
  close(): Promise<void>
}

/** @throws HarmonyError LOCKED, CORRUPT, VERSION_MISMATCH, QUOTA, STORAGE_LOST, VALIDATION */
export async function openWitnessStore(
  dir: string,
  options: ServiceOptions,
  onEvent?: (event: DatabaseEvent) => void,
): Promise<WitnessStore> {
  const directory = await new Promise<Directory>((done, fail) => {
    openDirectory(dir, result => (result.ok ? done(result.value) : fail(result.error)), systemFiles, segmentBytesMax)
  })
  // A store that began anew after damage would have forgotten its votes.
  const safety = { durability: 'strict', refuseDamaged: true } as const
  const core = await openNodeCore(
    { name: 'witness', storage: { dir }, cacheBytes, checkpointBytes, onEvent, ...safety },
    directory,
  )
  const db = await assemble(core, { layers: {}, onEvent })
  try {
    const service = await WitnessService.open({ ...options, db, clock: nodeClock })
    return {
      service,
      async close() {
        try {
          await service.close()
        } finally {
          await db.close()
        }
      },
    }
  } catch (error) {
    await db.close().catch(() => {})
    throw error
  }
}
