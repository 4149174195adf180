/**
 * The first and the last line of a text backup. Text that is cut off between two lines is still
 * well-formed, so the loss shows only in that one of the two lines lacks the other. Files of
 * releases up to 0.10, and those that an app makes itself, have neither line, and pass as whole.
 * The last line alone passes here, because it ends an unfinished import (`resume.ts`). `import.ts`
 * refuses it where there is none.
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
  /** `endAlone`: the file so far is a last line, which nothing may follow. */
  private place: 'start' | 'outside' | 'inside' | 'endAlone' = 'start'

  get isLastLineAlone(): boolean {
    return this.place === 'endAlone'
  }

  /** Whether this line belongs to the frame, and so is no record. @throws CORRUPT */
  takes(text: string): boolean {
    const { place } = this
    const line = text.length > lineLengthMax ? '' : text.replace(/\s/g, '')
    if (place === 'endAlone' || (place === 'outside' && line === lastLine)) throw lacksBeginning()
    if (line === firstLine) {
      this.assertClosed()
      this.place = 'inside'
    } else if (line === lastLine) this.place = place === 'inside' ? 'outside' : 'endAlone'
    else if (place === 'start') this.place = 'outside'
    return line === firstLine || line === lastLine || line === emptyLine
  }

  /** Call it at the end of the file. @throws CORRUPT */
  assertClosed(): void {
    if (this.place === 'inside') throw lacks('last', lastLine)
  }
}

export const lacksBeginning = (): HarmonyError => lacks('first', firstLine)

const lacks = (which: string, line: string): HarmonyError =>
  new HarmonyError('CORRUPT', `the file is cut off: it lacks its ${which} line, ${line}; use another copy of it`)
