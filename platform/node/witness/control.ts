/** What `harmonydb witness` asks of a witness, and the channel on which a running one answers. */
import http from 'node:http'
import type { WitnessRoom, WitnessService } from '../../../src/witness/server/service.ts'
import { newToken, witnessFile } from '../control/address-file.ts'
import { openChannel } from '../control/channel.ts'
import { answerOperation } from '../control/operations.ts'

const pageRooms = 500

export const operationsOf = (service: WitnessService) => ({
  /** The next rooms in the order of their names. Empty at the end. */
  async list(after: string): Promise<readonly WitnessRoom[]> {
    const page: WitnessRoom[] = []
    for await (const room of service.rooms(after)) if (page.push(room) === pageRooms) break
    return page
  },
  delete: (name: string) => service.delete(name),
})

export type WitnessOperations = ReturnType<typeof operationsOf>

/** @returns Closes the channel. Never rejects. */
export function openWitnessControl(service: WitnessService, dir: string): Promise<() => Promise<void>> {
  const token = newToken()
  const operations = operationsOf(service)
  const server = http.createServer((request, response) => void answerOperation(operations, token, request, response))
  return openChannel(server.unref(), token, dir, witnessFile)
}
