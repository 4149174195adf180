/** The uses of `editText` in one draft. */
import type { DecodedDraft } from '../../database/draft-format/types.ts'

export type Text = Extract<DecodedDraft, { readonly texts: unknown }>['texts'][number]

/** What a text inherits from a predecessor that fails (D42). */
export type TextStart = Omit<Text, 'to'>

const none: readonly Text[] = []

export const textsIn = (decoded: DecodedDraft | undefined): readonly Text[] =>
  decoded !== undefined && 'texts' in decoded ? decoded.texts : none

/** The last of these that is at the same place of the document. */
export const atPlaceOf = <T extends TextStart>({ place }: TextStart, texts: readonly T[]): T | undefined =>
  texts.findLast(one => one.place.length === place.length && one.place.every((name, i) => name === place[i]))
