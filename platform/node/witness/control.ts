/** What `harmonydb witness` asks of a witness, and the channel on which a running one answers. */

import http from 'node:http'
import type { WitnessRoom } from '../../../src/hosting/witness/service.ts'
import { newToken, witnessFile } from '../control/address-file.ts'
import { openChannel } from '../control/channel.ts'
import { answerOperation } from '../control/operations.ts'
import { BackupReader } from './backup-reader.ts'
import type { WitnessStore } from './store.ts'

const pageRooms = 500

export const operationsOf = (store: WitnessStore, backups = new BackupReader()) => ({
  /** The next rooms in the order of their names. Empty at the end. */
  async list(after: string): Promise<readonly WitnessRoom[]> {
    const page: WitnessRoom[] = []
    for await (const room of store.service.rooms(after)) if (page.push(room) === pageRooms) break
    return page
  },
  delete: (name: string) => store.delete(name),
  beginBackup: async (id: string) => backups.begin(id, await store.export()),
  readBackup: (id: string) => backups.next(id),
})

export type WitnessOperations = ReturnType<typeof operationsOf>

/** @returns Closes the channel. Never rejects. */
export function openWitnessControl(store: WitnessStore, dir: string): Promise<() => Promise<void>> {
  const token = newToken()
  const operations = operationsOf(store)
  const server = http.createServer((request, response) => void answerOperation(operations, token, request, response))
  return openChannel(server.unref(), token, dir, witnessFile)
}
