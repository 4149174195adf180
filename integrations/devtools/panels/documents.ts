/** The panel of documents: a page of one collection, and beside it the editor of one document. */
import { action, el, field, hasFocus, setAvailable, setChoices, setData, setText, textBox } from '../dom.ts'
import { countOf } from '../format.ts'
import { createPager } from '../pager.ts'
import { poll } from '../poll.ts'
import { problemOf, problemText } from '../problem.ts'
import type { Answer } from '../source/source.ts'
import { createTable } from '../table.ts'
import { createEditor, type Edited } from './document-editor.ts'
import { createAlert, type Panel, type PanelContext } from './panel.ts'

const typingMs = 200
/** Characters that a narrow column has room for. */
const shortMax = 10
const jsonHint = 'A date is {"$date": "2026-11-23T00:00:00Z"}. Several values are {"anyOf": ["a", "b"]}.'

export function documentsPanel(context: PanelContext): Panel {
  const { source, space, pageRows } = context
  const chooser = el('select', { 'data-testid': 'collection' })
  const queryBox = textBox({
    'data-testid': 'query',
    list: 'queries',
    placeholder: 'beginning of an id, or {"where": {"done": true}, "orderBy": "due"}',
  })
  const suggestions = el('datalist', { id: 'queries' })
  const count = el('span', { class: 'quiet', 'data-testid': 'document-count' })
  const planned = el('span', { class: 'quiet', 'data-testid': 'query-plan' })
  const hint = el('p', { class: 'quiet', 'data-testid': 'query-hint', hidden: '' })
  const table = createTable('Documents', 'document-row')
  const alert = createAlert()
  const add = action('New', () => void alert.during(open(undefined)), { 'aria-label': 'New document' })
  let collections: Answer<'collections'> = []
  let edited: Edited | undefined

  const chosen = () => collections.find(({ name }) => name === chooser.value)
  const selected = () => ({ space, collection: chooser.value, query: queryBox.value })
  const showNothing = (why: string): void => {
    table.show([], [], why)
    pager.arrived(undefined)
    showHint(undefined)
    setText(planned, '')
  }

  const listing = poll(
    () => source.collections({ space }),
    showCollections,
    error => showNothing(problemText(error)),
  )
  const reading = poll(
    async () => chosen() && source.documents({ ...selected(), after: pager.after(), rows: pageRows }),
    page => page && showPage(page),
    error => {
      const [allowed] = chosen()?.queries ?? []
      if (problemOf(error).code !== 'FORBIDDEN') return showNothing(problemText(error))
      if (queryBox.value !== '' || allowed === undefined || hasFocus(queryBox))
        return showNothing(`${problemText(error)}. Type a query that the rules allow.`)
      queryBox.value = allowed
      select()
    },
  )
  // By itself, because it reads all documents, and a page must not wait for that.
  const counting = poll(
    async () => chosen() && source.countDocuments(selected()),
    total => setText(count, total === undefined ? '' : countOf(total, 'document')),
    () => setText(count, ''),
  )
  const pager = createPager(reading.start)

  function showCollections(all: Answer<'collections'>): void {
    const before = chosen()?.name
    collections = all
    setChoices(
      chooser,
      all.map(({ name }) => [name, name]),
    )
    setAvailable(add, all.length > 0)
    if (all.length === 0) showNothing('There are no collections here.')
    else if (chosen()?.name !== before) choose()
    else suggest()
  }

  function showHint(warning: string | undefined): void {
    hint.hidden = warning === undefined && !queryBox.value.trimStart().startsWith('{')
    hint.className = warning === undefined ? 'quiet' : 'warning'
    setText(hint, warning ?? jsonHint)
  }

  function showPage({ columns, rows, next, warning, plan }: Answer<'documents'>): void {
    showHint(warning)
    const access = plan.index === null ? 'no index' : `index ${plan.index}`
    setText(
      planned,
      queryBox.value.trim() === '' ? '' : `Plan: ${access}, ${plan.sorts ? 'sorts in memory' : 'no sort'}`,
    )
    const shown = rows.map(({ id, cells }) => ({
      id,
      label: cells[0] ?? id,
      cells,
      stamp: cells.join(),
      tone: id === edited?.opened?.id ? ('chosen' as const) : undefined,
      actions: { Edit: () => void alert.during(open(id)) },
    }))
    const isWhole = queryBox.value.trim() === '' && pager.after() === undefined
    const titles = columns.map((title, i) => {
      const isShort = title.length <= shortMax && rows.every(({ cells }) => cells[i]!.length <= shortMax)
      return { title, kind: isShort ? 'mono narrow' : 'mono' }
    })
    table.show(titles, shown, isWhole ? 'No documents yet.' : 'No document matches.')
    pager.arrived(next)
  }

  function select(): void {
    pager.reset()
    setText(count, '')
    reading.start()
    counting.start()
  }

  function suggest(): void {
    const { queries = [], orders = [] } = chosen() ?? {}
    const all = [...queries, ...orders, '{"reverse":true}']
    setChoices(
      suggestions,
      [...new Set(all)].map(text => [text, '']),
    )
  }

  function choose(): void {
    suggest()
    queryBox.value = ''
    showEditor(undefined)
    select()
  }

  async function open(id: string | undefined): Promise<void> {
    const collection = chosen()
    if (collection === undefined) return
    const opened = id === undefined ? undefined : await source.openDocument({ space, collection: collection.name, id })
    if (chosen()?.name !== collection.name) return
    showEditor({ collection, opened })
    reading.start()
  }

  function showEditor(next: Edited | undefined): void {
    edited = next
    setData(element, 'editing', String(next !== undefined))
    element.querySelector('.editor')?.remove()
    if (next === undefined) return
    const editor = createEditor(context, next, {
      written() {
        reading.start()
        counting.soon()
      },
      close() {
        if (edited !== next) return
        showEditor(undefined)
        table.focus(next.opened?.id)
        reading.start()
      },
    })
    element.append(editor.element)
    editor.focus()
  }

  chooser.addEventListener('change', choose)
  let typing: ReturnType<typeof setTimeout> | undefined
  queryBox.addEventListener('input', () => {
    // A query may read every document, so it waits for a pause in the typing.
    for (const one of [reading, counting]) one.stop()
    pager.reset()
    clearTimeout(typing)
    typing = setTimeout(() => element.isConnected && select(), typingMs)
  })
  const bar = el(
    'div',
    { class: 'bar' },
    field('Collection', chooser),
    field('Find', queryBox, 'grows'),
    suggestions,
    add,
  )
  const foot = el('div', { class: 'bar spread' }, count, planned, pager.element)
  const list = el('div', { class: 'stack' }, bar, hint, alert.element, table.element, foot)
  const element = el('div', { class: 'documents' }, list)
  return { element, polls: [listing, reading, counting] }
}
