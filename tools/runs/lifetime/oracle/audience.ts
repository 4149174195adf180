/**
 * Judges the holders of guest links. The room has each cheer of the player once and in order, and
 * none of the spectator. So every list on a screen counts up from 0. The spectator shows no cheer
 * that was made after its revocation.
 */
import type { History } from './history.ts'

export function* faultsOfAudience({ audience, isSingle }: History): Iterable<string> {
  if (audience === undefined) return
  const { cheers, screens, revokedMs = Number.POSITIVE_INFINITY, end } = audience
  if (screens.some(({ list }) => list.includes(-1))) yield 'the spectator has written'
  // Another history may lack cheers, and the revocation.
  if (!isSingle) return
  const wrong = screens.find(({ list }) => list.some((number, at) => number !== at))
  if (wrong !== undefined) return yield `the ${wrong.guest} shows the cheers ${wrong.list}`
  const late = screens.find(
    ({ guest, list }) => guest === 'spectator' && list.some(at => cheers[at]!.madeMs > revokedMs),
  )
  if (late !== undefined) yield `the spectator shows cheer ${late.list.at(-1)}, from after its revocation`
  if (end !== undefined && `${end}` !== `${[...cheers.keys()]}`)
    yield `of the player's ${cheers.length} cheers, the room has ${end}`
}
