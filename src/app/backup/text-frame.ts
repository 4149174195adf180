/**
 * The first and the last line of a text backup. Text that is cut off between two lines is still
 * well-formed, so only a missing last line shows the loss. Files of releases up to 0.10, and those
 * that an app makes itself, have neither line, and pass as whole.
 *
 * The lines in between are not counted, so that a user can edit them, or join two files.
 */
import { HarmonyError } from '../../base/errors.ts'

export const firstLine = '{"harmonydb":"begin"}'
export const lastLine = '{"harmonydb":"end"}'
/** What releases from 0.5 to 0.10 wrote for an empty database. */
const emptyLine = '{"empty":true}'

/** A tool that rewrites JSON may add spaces. Longer lines are not searched for them. */
const lineLengthMax = 64

export class TextFrame {
  private isOpen = false

  /** Whether this line belongs to the frame, and so is no record. @throws CORRUPT */
  takes(text: string): boolean {
    const line = text.length > lineLengthMax ? '' : text.replace(/\s/g, '')
    if (line !== firstLine && line !== lastLine) return line === emptyLine
    if (line === firstLine) this.assertClosed()
    this.isOpen = line === firstLine
    return true
  }

  /** Call it at the end of the file. @throws CORRUPT */
  assertClosed(): void {
    if (!this.isOpen) return
    throw new HarmonyError(
      'CORRUPT',
      `the file is cut off: it lacks its last line, ${lastLine}; use another copy of it`,
    )
  }
}
