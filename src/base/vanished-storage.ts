/**
 * The files of an open database were removed or replaced. Writes fail with this error, but `close`
 * does not: programs may remove a temporary directory first, and nothing is left to save.
 */
import { HarmonyError } from './errors.ts'

export class VanishedStorage extends HarmonyError {}
