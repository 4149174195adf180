/** Marks the temporary rows of an upload (`part-rows.ts`). The history of versions omits them. */
export const partTag = 0x0e

export const isPartKey = (key: Uint8Array): boolean => key[0] === partTag
