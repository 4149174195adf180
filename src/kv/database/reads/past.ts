/** `Database.history()`: the changes of one key, fetched in parts. */

import type { Key, PastVersion, ReadOptions } from '../../../api/types.ts'
import { encodeKey } from '../../encoding/key.ts'
import { aborted } from '../../options/options.ts'
import { EntryReader } from '../../ports/entries.ts'
import { asPeer } from '../../ports/peers-only.ts'
import type { CoreVersions, Data, PastVersions } from '../../ports/ports.ts'
import { unlessAborted } from '../abort.ts'
import { decodeEntry, type EntriesReader } from './reader.ts'

export async function* changesOf<V>(
  core: Data,
  reader: EntriesReader,
  key: Key,
  options: ReadOptions | undefined,
): AsyncGenerator<PastVersion<V>, undefined, undefined> {
  const { read, signal } = reader.reading(options)
  const { maxStalenessMs, timeoutMs } = read
  const encoded = encodeKey(key)
  const member = asPeer<PastVersions>(core, 'read past versions')
  let { consistency } = read
  let before: string | undefined
  for (let done = false; !done;) {
    const asked = member.history({ key: encoded, before, consistency, maxStalenessMs, timeoutMs })
    const part: CoreVersions = await unlessAborted(asked, signal, false)
    const entries = new EntryReader(part.entries)
    while (entries.next()) {
      const { value, version } = decodeEntry<V | undefined>(entries)
      before = version
      yield value === undefined ? { version } : { version, value }
      reader.assertOpen()
      if (signal?.aborted === true) throw aborted(signal, false)
    }
    done = part.done
    // Older changes are immutable, so the further parts need no quorum.
    consistency = 'local'
  }
  return undefined
}
