/** Puts back the simulated disks of a room in which a release has run. */
import { type FileKind, StoredFile } from '../../../platform/simulation/disk/stored-file.ts'
import { readFixture } from '../../released/fixture.ts'
import type { MixedRoom } from './mixed-builds.ts'

interface File {
  readonly name: string
  readonly kind: FileKind
  /** Of `bytes`. A log has dropped what came before. */
  readonly start: number
  readonly bytes: Uint8Array
}

interface StoredDisks {
  readonly nowMs: number
  /** By the name of the process: `d0` for the room's first device, and so on, and `witness`. */
  readonly disks: Readonly<Record<string, readonly File[]>>
  /** Of a room that has moved. */
  readonly link?: string
}

/** Adds the devices that the room lacks, and starts the witness. The devices stay closed. */
export async function putBackDisks(room: MixedRoom, release: string, title: string): Promise<StoredDisks> {
  const stored = readFixture<Record<string, StoredDisks>>(release, 'disks')[title]!
  const { cluster } = room
  await cluster.advance(stored.nowMs)
  const witness = 'witness' in stored.disks ? await cluster.addWitness() : undefined
  witness?.crash()
  witness?.wipe()
  while (`d${room.devices.length}` in stored.disks) room.device()
  for (const [process, files] of Object.entries(stored.disks))
    for (const { name, kind, start, bytes } of files) {
      const file = new StoredFile(kind)
      file.write(start, bytes)
      if (start > 0) file.dropFront(start)
      file.settle(file.position)
      cluster.world.process(process).disk['files'].set(name, file)
    }
  await witness?.open()
  return stored
}
