/** Everything that needs the Unicode tables. `loaded.ts` loads it on demand. */
import { folded } from './fold.ts'
import { hyphenatedText } from './hyphens.ts'
import { soughtBy } from './sought.ts'
import { addWords, plainText } from './split.ts'

export const textRules = { folded, addWords, soughtBy, hyphenatedText, plainText }
export type TextRules = typeof textRules
