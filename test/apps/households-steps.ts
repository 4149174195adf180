/** What a user does and sees in `examples/households`. */
import type { Tab } from '../other-browsers/driver/tab.ts'
import { expect, fill, labelled, shows } from './fixtures.ts'

export const status = (tab: Tab, text: string) => shows(tab, '[role=status]', text)
export const column = (tab: Tab, name: string, ...titles: readonly string[]) =>
  shows(tab, `${labelled(name)} h3`, ...titles)

export async function signIn(tab: Tab, name: string, household: string, button = 'Come in'): Promise<void> {
  await fill(tab, '[name=name]', name)
  await fill(tab, '[name=household]', household)
  await tab.press(button)
}

export async function add(tab: Tab, title: string): Promise<void> {
  await fill(tab, labelled('New card'), title)
  await tab.press('Add')
  await expect.poll(() => tab.texts('h3')).toContain(title)
  await expect.poll(() => tab.run(() => document.querySelector('input')!.value)).toBe('')
}

export async function invite(owner: Tab, name: string): Promise<void> {
  await fill(owner, labelled('New flatmate'), name)
  await owner.press('Invite')
  await expect.poll(() => owner.texts('.person .name')).toContain(name.toLowerCase())
}

/** Presses "Sign out", and returns the question that the page has asked, if any. */
export async function signOut(tab: Tab, agrees = true): Promise<string | undefined> {
  await tab.run(agrees => {
    delete document.body.dataset.question
    window.confirm = question => {
      document.body.dataset.question = question
      return agrees
    }
  }, agrees)
  await tab.press('Sign out')
  return tab.run(() => document.body.dataset.question)
}

export const isSignedOut = (tab: Tab) => shows(tab, 'form h1', 'Households')
