/** An app with the devtools, whose panel is in a shadow root. */
import { mountDevtools } from '../../../integrations/devtools/entry.ts'
import { type Database, openDatabase } from '../../../platform/browser/page/entry.ts'
import { collections, mine } from '../../conformance/ways/app.ts'

const all = <E extends HTMLElement>(selector: string): E[] => [
  ...document.querySelector('harmonydb-devtools')!.shadowRoot!.querySelectorAll<E>(selector),
]

export async function start(name: string, guest: string): Promise<void> {
  const db = await openDatabase({ name, cluster: { guest }, collections })
  db.collections.tasks.live(mine).subscribe(() => {})
  mountDevtools(db, { open: true })
  press('Documents')
}

let shared: Database

export async function startWithWitness(via: string): Promise<void> {
  shared = await openDatabase('shared')
  await shared.cluster.share({ via, witness: true })
  mountDevtools(shared, { open: true })
  press('Room')
}

export const unplug = () => shared.cluster.partition(true)

/** Of the elements that are visible. */
export const texts = (selector: string): string[] =>
  all(selector).flatMap(one => (one.offsetWidth > 0 ? [one.textContent ?? ''] : []))

export function press(text: string): void {
  all('button')
    .find(one => one.textContent === text)!
    .click()
}

export function edit(from: string, to: string): void {
  const [box] = all<HTMLTextAreaElement>('textarea')
  box!.value = box!.value.replace(from, to)
  press('Save')
}
