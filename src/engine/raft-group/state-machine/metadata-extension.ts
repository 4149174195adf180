/**
 * Stores the epochs in the state machine's metadata (`apply-metadata.ts`) whose format has no
 * field for them. Stores and snapshots have had them in this form since 0.4.
 *
 * The epochs are disguised as stored answers of a session. No release writes two outcomes for one
 * serial, and every release keeps only the last one if it reads several. So the extension is a run
 * of `held` outcomes before the first real outcome of a session, all with the serial of that one.
 *
 *   their texts together = base64 of: bool isDue | epochs (`epochs.ts`)
 *                                     | [skips (`version-base.ts`)] | fields of later versions
 *
 * Releases up to 0.10 do not read the skips, and leave them out of what they write.
 */
import { base64Decode, base64Encode } from '../../../base/base64.ts'
import { ByteReader, ByteWriter } from '../../../base/byte-codec.ts'
import { readSkips, type Skip, writeSkips } from '../version-base.ts'
import { type EpochTable, readEpochs, writeEpochs } from './epochs.ts'
import { idBytesMax } from './phase.ts'
import { type Outcome, outcomesPerSessionMax, type SessionTable } from './sessions.ts'

type SessionList = SessionTable['sessions']

/** Before a group's first write no session has an outcome, and the epochs are left out (EPOCH2). */
export function withExtension(
  sessions: SessionList,
  epochs: EpochTable | undefined,
  skips: readonly Skip[] = [],
): SessionList {
  if (epochs === undefined || (epochs.known.length === 0 && !epochs.isDue)) return sessions
  const writer = writeEpochs(new ByteWriter(64).bool(epochs.isDue), epochs.known)
  if (skips.length > 0) writeSkips(writer, skips)
  const text = base64Encode(writer.finish())
  const parts: Outcome[] = []
  for (let at = 0; at < text.length; at += idBytesMax) parts.push({ type: 'held', by: text.slice(at, at + idBytesMax) })
  const carrier = sessions.find(
    ({ outcomes: { length } }) => length > 0 && length + parts.length <= outcomesPerSessionMax,
  )
  if (carrier === undefined) return sessions
  const [serial] = carrier.outcomes[0]!
  const outcomes = [...parts.map(part => [serial, part] as const), ...carrier.outcomes]
  return sessions.map(session => (session === carrier ? { ...carrier, outcomes } : session))
}

/** Never throws. Undefined if the extension is malformed. */
export function splitExtension(
  found: SessionList,
): { readonly sessions: SessionList; readonly epochs?: EpochTable; readonly skips?: readonly Skip[] } | undefined {
  let text = ''
  const sessions = found.map(session => {
    const { outcomes } = session
    let parts = 0
    for (const [serial, outcome] of outcomes) {
      if (outcome.type !== 'held' || outcomes[parts + 1]?.[0] !== serial) break
      text += outcome.by
      parts++
    }
    return parts === 0 ? session : { ...session, outcomes: outcomes.slice(parts) }
  })
  if (text === '') return { sessions }
  const reader = new ByteReader(base64Decode(text) ?? new Uint8Array(0))
  const epochs = { isDue: reader.bool(), known: readEpochs(reader) }
  const later = reader.remaining > 0 ? { skips: readSkips(reader) } : {}
  return reader.failed ? undefined : { sessions, epochs, ...later }
}
