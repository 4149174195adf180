/** Everything that needs the Unicode tables. `loaded.ts` loads it on demand. */
import { folded } from './fold.ts'
import { soughtBy } from './sought.ts'
import { addWords, spacedText } from './split.ts'

export const textRules = { folded, addWords, soughtBy, spacedText }
export type TextRules = typeof textRules
