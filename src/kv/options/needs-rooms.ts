/** The refusal of `harmonydb/local`, which has no code for rooms, guests or hosts (LOCAL3). */
import type { HarmonyError } from '../../base/errors.ts'
import { invalid } from './options.ts'

/** @param what The call or the option, as the subject of a sentence. */
export const needsRooms = (what: string): HarmonyError =>
  invalid(`${what} needs the main entry: import from 'harmonydb' instead of 'harmonydb/local'`)
