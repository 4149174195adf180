/** Changes the text of an input that has the focus. Browsers would move the caret to its end. */

export type TextElement = HTMLInputElement | HTMLTextAreaElement

/** It stays true while the user is in another window. */
export const hasFocus = (element: TextElement): boolean =>
  (element.getRootNode?.() as Document | ShadowRoot | undefined)?.activeElement === element

type Selection = readonly [text: string, start: number, end: number]

/**
 * The selection that the user has made, and what replacements have made of it. A refused draft
 * leaves the value before its error arrives, and then the typed text returns.
 */
const replaced = new WeakMap<TextElement, { readonly ofUser: Selection; readonly result: Selection }>()

/** Keeps the selection beside the same characters. */
export function replaceText(element: TextElement, text: string): void {
  const { value, selectionStart, selectionEnd, selectionDirection } = element
  // Some inputs, such as those for `email`, have no selection. In Safari, setting one takes focus.
  if (value === text || typeof selectionStart !== 'number' || !hasFocus(element)) return
  // A space that `trim` has dropped would hide that both texts end alike.
  const old = text === text.trimEnd() && !text.startsWith(value.trimEnd()) ? value.trimEnd() : value
  const shared = Math.min(old.length, text.length)
  let [head, tail] = [0, 0]
  while (head < shared && old[head] === text[head]) head++
  while (head + tail < shared && old.at(-1 - tail) === text.at(-1 - tail)) tail++
  const moved = (at: number): number =>
    at > head && at >= old.length - tail ? at + text.length - old.length : Math.min(at, text.length - tail)
  const present: Selection = [value, selectionStart, selectionEnd!]
  const last = replaced.get(element)
  const ofUser = last?.result.every((part, at) => part === present[at]) ? last.ofUser : present
  const result: Selection = text === ofUser[0] ? ofUser : [text, moved(selectionStart), moved(selectionEnd!)]
  replaced.set(element, { ofUser, result })
  // React would miss `setRangeText`, and then ignore a keystroke that restores the old text.
  element.value = text
  element.setSelectionRange(result[1], result[2], selectionDirection ?? undefined)
}
