/** The refusal of `harmonydb/local`, which has no code for rooms, guests or hosts (LOCAL3). */
import { withDetails } from '../../base/error-details.ts'
import type { HarmonyError } from '../../base/errors.ts'
import { invalid } from './options.ts'

/** @param what The call, the option or the database, as the subject of a sentence. */
export const needsRooms = (what: string): HarmonyError =>
  withDetails(invalid(`${what} needs the main entry: import from 'harmonydb' instead of 'harmonydb/local'`), {
    needsRooms: true,
  })

export const wasInRoom = (): HarmonyError => needsRooms('a database that is in a room, or has begun to join one,')
