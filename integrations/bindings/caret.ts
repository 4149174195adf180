/** Changes the text of an input that has the focus. Browsers would move the caret to its end. */

export type TextElement = HTMLInputElement | HTMLTextAreaElement

/** It stays true while the user is in another window. */
export const hasFocus = (element: TextElement): boolean =>
  (element.getRootNode?.() as Document | ShadowRoot | undefined)?.activeElement === element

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
  // React would miss `setRangeText`, and then ignore a keystroke that restores the old text.
  element.value = text
  element.setSelectionRange(moved(selectionStart), moved(selectionEnd!), selectionDirection ?? undefined)
}
