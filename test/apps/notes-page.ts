/** What a user does and sees on the page of `examples/notes`. */
import { writeFileSync } from 'node:fs'
import type { Tab } from '../other-browsers/driver/tab.ts'
import { until } from '../other-browsers/driver/until.ts'
import { fill, labelled, shows } from './fixtures.ts'

export const titles = (tab: Tab, ...wanted: readonly string[]) => shows(tab, '.note strong', ...wanted)
export const status = (tab: Tab, text: string) => shows(tab, '[role=status]', text)
export const keystrokes = (text: string): string[] => [...text].map((_, at) => text.slice(0, at + 1))

export async function write(tab: Tab, title: string, body = '', tags = ''): Promise<void> {
  await tab.press('New note')
  await fill(tab, labelled('Title'), ...keystrokes(title))
  await fill(tab, labelled('Text'), body)
  await fill(tab, labelled('Tags'), tags)
  await tab.press('Done')
  await shows(tab, 'dialog')
}

export async function linkOf(tab: Tab): Promise<string> {
  await tab.press('Sync to my phone')
  const address = await until('the link', () =>
    tab.run(() => document.querySelector<HTMLInputElement>('[name=address]')?.value),
  )
  await tab.press('Done')
  return new URL(address).hash
}

export async function continueOn(tab: Tab): Promise<void> {
  await tab.run(() => void Object.assign(window, { confirm: () => true }))
  await tab.press('Continue on this device')
  await shows(tab, '.trouble')
}

export async function choosePhoto(selector: string, name: string): Promise<void> {
  const canvas = new OffscreenCanvas(321, 200)
  canvas.getContext('2d')!.fillRect(0, 0, 100, 100)
  const chosen = new DataTransfer()
  chosen.items.add(new File([await canvas.convertToBlob()], name, { type: 'image/png' }))
  const input = document.querySelector<HTMLInputElement>(selector)!
  input.files = chosen.files
  input.dispatchEvent(new Event('change', { bubbles: true }))
}

export async function picture(tab: Tab, path: string): Promise<void> {
  for (const width of [1200, 375]) writeFileSync(`${path}-${width}.png`, await tab.picture(width))
}

/** Deletes the only note in the trash, and goes back to the list. */
export async function deleteForGood(tab: Tab, title: string): Promise<void> {
  await tab.run(() => void Object.assign(window, { confirm: () => true }))
  await tab.press('Trash')
  await titles(tab, title)
  await tab.press(title)
  await tab.press('Delete for good')
  await shows(tab, '.empty', 'The trash is empty.')
  await tab.press('Trash')
}
