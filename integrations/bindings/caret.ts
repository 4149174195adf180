/** Changes the text of an input that has the focus. Browsers would move the caret to its end. */
import { movedCaret } from './text-positions.ts'

export type TextElement = HTMLInputElement | HTMLTextAreaElement

/** It stays true while the user is in another window. */
export const hasFocus = (element: TextElement): boolean =>
  (element.getRootNode?.() as Document | ShadowRoot | undefined)?.activeElement === element

/** Keeps the selection beside the same characters. */
export function replaceText(element: TextElement, stored: string): void {
  // A textarea turns each line break into `\n`, and counts its positions in that text.
  const text = stored.replace(/\r\n?/g, '\n')
  const { value, selectionStart, selectionEnd, selectionDirection } = element
  // Some inputs, such as those for `email`, have no selection. In Safari, setting one takes focus.
  if (value === text || typeof selectionStart !== 'number' || !hasFocus(element)) return
  const start = movedCaret(value, text, selectionStart)
  const end = selectionEnd === selectionStart ? start : movedCaret(value, text, selectionEnd!)
  // React would miss `setRangeText`, and then ignore a keystroke that restores the old text.
  element.value = text
  element.setSelectionRange(start, end, selectionDirection ?? undefined)
}
