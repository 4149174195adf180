/** Runs in the page: one input over a document, and a typist who edits as the keyboard does. */
import { openDatabase } from '../../../platform/browser/page/entry.ts'
import { sleep } from '../../support/waiting.ts'
import { collections, mutators } from './fields-app.ts'
import type * as Views from './fields-views.ts'

export type Way = 'a draft' | 'a mutator' | 'a direct write' | 'a draft, read by a join'

const opened = (host?: string) =>
  openDatabase({
    name: 'fields',
    collections,
    mutators,
    offline: true,
    ...(host && { cluster: { host, room: 'shop' } }),
  })

let db: Awaited<ReturnType<typeof opened>>
let showItem: (id: string) => void
const lost: string[] = []

export async function start(host?: string): Promise<void> {
  db = await opened(host)
}

/** @param views The address of a build of `fields-views.ts`. */
export async function mount(
  library: string,
  way: Way,
  views = '/test/other-browsers/integrations/fields-views.ts',
): Promise<void> {
  const { libraries } = (await import(views)) as typeof Views
  const { items } = db.collections
  const joined = (id: string) =>
    db.live(['joined', id], async ({ collections: { items } }) => {
      const item = await items.get(id)
      return item ? { ...item, all: await items.find() } : null
    })
  const box = document.createElement('div')
  document.body.replaceChildren(box)
  showItem = libraries[library]!(box, {
    live: id => (way === 'a draft, read by a join' ? joined(id) : items.liveOne(id)),
    save(id, name) {
      if (way === 'a direct write') return items.update(id, { name })
      return way === 'a mutator' ? db.mutate.rename({ id, name }) : db.draft.items.update(id, { name })
    },
    onLost: text => lost.push(text),
  })
}

export const show = (id: string): void => showItem(id)

export const put = async (id: string, name: string): Promise<void> =>
  void (await db.collections.items.put({ id, name }))

export const health = () => db.cluster.status().health

export const stored = async (id: string) => (await db.collections.items.get(id))?.name

/** The text has `|` for the caret. */
export function seen() {
  const input = document.querySelector('input')
  if (input === null || input.readOnly) return {}
  const { value, selectionStart, title } = input
  const text = `${value.slice(0, selectionStart!)}|${value.slice(selectionStart!)}`
  return { text, error: title, isInvalid: input.getAttribute('aria-invalid'), drafts: db.drafts.current!.length, lost }
}

export function select(start: number, end = start): void {
  const input = document.querySelector('input')!
  input.focus()
  input.setSelectionRange(start, end)
}

/** Not all engines let their driver press keys. `\b` deletes. */
export async function type(keys: string, pauseMs = 70): Promise<void> {
  for (const key of keys) {
    const isDone = key === '\b' ? document.execCommand('delete') : document.execCommand('insertText', false, key)
    if (!isDone) throw new Error(`the input has not taken ${JSON.stringify(key)}`)
    await sleep(pauseMs)
  }
}
