/**
 * A Directory in one IndexedDB database (`connection.ts` has the format), for any realm of a
 * browser. The caller already holds the slot's Web Lock: IndexedDB itself would allow two writers
 * at once.
 *
 * A file that was created but never synced exists only in memory. Its first sync writes its name
 * together with its content (DIR2).
 */
import type { HarmonyError } from '../../../../../src/base/errors.ts'
import { wrongKind } from '../../../../../src/base/storage-errors.ts'
import type { Completion } from '../../../../../src/platform.ts'
import { type HostFiles, SerialDirectory } from '../serial-directory.ts'
import { Connection, fireAndForget, rangeFrom } from './connection.ts'
import { openLogFile } from './log-file.ts'
import { IndexedDbPageFile } from './page-file.ts'
import { dropBallast } from './space-trial.ts'

/** Errors: CORRUPT (another application's database), VERSION_MISMATCH, QUOTA, STORAGE_LOST. */
export function openDirectory(name: string, done: Completion<SerialDirectory>): void {
  open(name).then(
    value => done({ ok: true, value }),
    (error: HarmonyError) => done({ ok: false, error }),
  )
}

async function open(name: string): Promise<SerialDirectory> {
  const connection = await Connection.open(name)
  try {
    const keys = await connection.read(['files'], transaction => transaction.objectStore('files').getAllKeys())
    return new SerialDirectory(filesIn(connection, new Set(keys)))
  } catch (error) {
    connection.close()
    throw error
  }
}

/** @param names Also gets those of new files, which the database does not have yet. */
function filesIn(connection: Connection, names: Set<string>): HostFiles {
  const recordOf = (name: string) =>
    connection.read(['files'], transaction => transaction.objectStore('files').get(name))

  return {
    name: connection.name,
    get lost() {
      return connection.lost
    },
    async openLog(name, beginAt, onClosed) {
      const stored = await recordOf(name)
      if (stored !== undefined && stored.kind !== 'log') throw wrongKind(name, stored.kind)
      const log = await openLogFile(connection, name, stored ?? beginAt, onClosed)
      names.add(name)
      return log
    },
    async openPages(name, onClosed) {
      const [stored, ballast] = await connection.read(['files', 'log'], transaction =>
        Promise.all([
          transaction.objectStore('files').get(name),
          transaction.objectStore('log').getKey(rangeFrom(name, 0)),
        ]),
      )
      if (stored !== undefined && stored.kind !== 'pages') throw wrongKind(name, stored.kind)
      // A page has ended during a trial. If this fails, the next opening tries again.
      if (ballast !== undefined) await connection.alone(write => dropBallast(write, name))
      names.add(name)
      return new IndexedDbPageFile(connection, name, stored, onClosed)
    },
    list: async () => names,
    async remove(name) {
      const error = await connection.write(['files', 'log', 'pages'], async transaction => {
        const all = rangeFrom(name, 0)
        fireAndForget(transaction.objectStore('files').delete(name))
        fireAndForget(transaction.objectStore('log').delete(all))
        fireAndForget(transaction.objectStore('pages').delete(all))
      })
      if (error !== undefined) throw error
      names.delete(name)
    },
    close: () => connection.close(),
  }
}
