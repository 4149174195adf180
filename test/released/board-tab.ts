/** Runs in a page: one shared tab of the application of `board.ts`, with any build. */

import type * as browser from '../../platform/browser/page/entry.ts'
import { type Board, board, timerCode } from './board.ts'
import * as content from './board-content.ts'
import { burstOfDrafts } from './bursts.ts'

export interface TabOptions {
  readonly name: string
  readonly storage: 'opfs' | 'indexeddb'
  /** Makes the user `name` a member of this host's room `home`. */
  readonly host?: string
  readonly worker?: 'auto' | false
}

export type Step = Exclude<keyof typeof content, 'until'>

let db: Board

export async function openBoard(
  { openDatabase }: Pick<typeof browser, 'openDatabase'>,
  { host, ...options }: TabOptions,
) {
  const role = host === undefined ? timerCode : { cluster: { host, room: 'home', token: () => options.name } }
  db = await openDatabase({ ...options, ...board, ...role })
}

export const run = (step: Step, list: string) => ({ ...content })[step](db, list)
export const burst = (list: string) => burstOfDrafts(db, list)
export const logOf = (list: string) => db.get(['log', list])
export const kept = (list: string) => db.mutate.log({ list, text: 'last' }).kept
/** Resolves when the outbox has a built-in draft, which this tab then never sends. */
export async function card(id: string): Promise<void> {
  const request = navigator.locks.request.bind(navigator.locks)
  const isOutbox = (name: string) => name.includes('/outbox')
  navigator.locks.request = ((name: string, ...rest: [never]) =>
    isOutbox(name) ? new Promise(() => {}) : request(name, ...rest)) as never
  await db.draft.cards.insert({ id, title: id, list: 'own', price: 1 }).kept
}
export const cardCount = () => db.collections.cards.count()
export const share = (via?: string) => db.cluster.share(via === undefined ? {} : { via })
let joining: Promise<string>
const codeOf = ({ code }: { code: string }) => code
export function join(link: string, onConflict: 'fail' | 'merge' | 'discard-local'): void {
  joining = db.cluster.join(link, { onConflict, role: 'learner' }).then(() => 'joined', codeOf)
}
export const joined = () => joining
export const health = () => db.cluster.status().health
export const insert = (id: string, title = id) => db.draft.cards.insert({ id, title, list: id, price: 1 }).kept
export const draftStates = () => db.drafts.current!.map(({ state }) => state)
/** Those of the titles that an export has, or the code of its error. */
export async function exported(titles: readonly string[], options?: browser.ExportOptions) {
  try {
    let text = ''
    for await (const chunk of db.export({ format: 'jsonl', ...options })) text += new TextDecoder().decode(chunk)
    return titles.filter(title => text.includes(`"${title}"`))
  } catch (error) {
    return codeOf(error as browser.HarmonyError)
  }
}
export const self = () => db.cluster.status().self
export const close = () => db.close()
