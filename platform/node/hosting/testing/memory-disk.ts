/** The disk of a test host. A store loses its data when it closes, so its room must not sleep. */
import { isId128 } from '../../../../src/base/ids.ts'
import type { HostDisk } from '../../../../src/hosting/host/ports.ts'
import { createMemoryDirectory } from '../../../memory/directory.ts'

export function memoryDisk(): HostDisk {
  const stores = new Set<string>()
  const files = new Map<string, Uint8Array>()
  const roomIds = (): string[] => [...stores].filter(isId128).sort()
  const remove = async (name: string): Promise<void> => {
    stores.delete(name)
    files.delete(name)
  }
  return {
    has: name => stores.has(name),
    hasRooms: () => roomIds().length > 0,
    freeBytes: () => Number.POSITIVE_INFINITY,
    roomIds,
    readRow: id => files.get(id),
    writeRow: (id, bytes) => void files.set(id, bytes),
    readSummary: () => files.get('summary'),
    writeSummary: bytes => void files.set('summary', bytes),
    async open(name) {
      stores.add(name)
      return createMemoryDirectory()
    },
    remove,
    setAside: name => remove(name).then(() => 'memory'),
    pathOf: () => 'memory',
  }
}
