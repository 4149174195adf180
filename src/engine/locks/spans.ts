/**
 * Spans of keys. A key is a string here, one character a byte, because such strings compare as the
 * bytes do and can be keys of a map.
 */

import { keyText } from '../../base/key-map.ts'

/** The most spans in one request, and in all requests of one transaction. */
export const lockSpansMax = 10_000

/** from ≤ key < to; no upper end if `to` is undefined. */
export interface Span {
  readonly from: string
  readonly to: string | undefined
}

export const keySpan = (key: Uint8Array): Span => {
  const from = keyText(key)
  return { from, to: `${from}\0` }
}

export const rangeSpan = (from: Uint8Array | undefined, to: Uint8Array | undefined): Span => ({
  from: from === undefined ? '' : keyText(from),
  to: to === undefined ? undefined : keyText(to),
})

export const isOneKey = ({ from, to }: Span): boolean =>
  to?.length === from.length + 1 && to.charCodeAt(from.length) === 0 && to.startsWith(from)

export const isEmpty = ({ from, to }: Span): boolean => to !== undefined && to <= from

export const overlap = (a: Span, b: Span): boolean =>
  (b.to === undefined || a.from < b.to) && (a.to === undefined || b.from < a.to)

/** Whether `inner` lies entirely in `outer`. */
export const covers = (outer: Span, inner: Span): boolean =>
  outer.from <= inner.from && (outer.to === undefined || (inner.to !== undefined && inner.to <= outer.to))
