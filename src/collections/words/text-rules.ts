/** Everything that needs the Unicode tables. `loaded.ts` loads it on demand. */
import { folded } from './fold.ts'
import { hyphenatedText } from './hyphens.ts'
import { soughtBy } from './sought.ts'
import { addWords } from './split.ts'

export const textRules = { folded, addWords, soughtBy, hyphenatedText }
export type TextRules = typeof textRules
