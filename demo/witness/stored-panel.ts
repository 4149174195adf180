/** Shows the size of what the witness holds, and the bytes of its newest entries. */
import { el, setText } from '../../integrations/devtools/dom.ts'
import { formatCount } from '../../integrations/devtools/format.ts'
import { part } from '../page/parts.ts'
import type { StoredLog } from './stored-log.ts'

const problems = {
  none: 'This server has no witness. “npm start” runs one.',
  down: 'The witness cannot be reached, so no sale is confirmed. “npm start” runs one.',
  empty: 'Nothing of this hall.',
}

const hexOf = (data: Uint8Array): string => Array.from(data, byte => byte.toString(16).padStart(2, '0')).join(' ')

export function showStoredLog(log: StoredLog): void {
  const isStored = log.type === 'stored'
  setText(
    part('stored', HTMLElement),
    isStored ? `${formatCount(log.bytes)} bytes, and no key to read them. Its newest entries:` : problems[log.type],
  )
  const rows = (isStored ? log.newest.toReversed() : []).flatMap(({ index, data }) => [
    el('dt', {}, `Entry ${index}, ${formatCount(data.length)} bytes`),
    el('dd', {}, hexOf(data)),
  ])
  const list = part('entries', HTMLElement)
  // Replacing them would end a selection of their text.
  if (list.textContent !== rows.map(row => row.textContent).join('')) list.replaceChildren(...rows)
}
