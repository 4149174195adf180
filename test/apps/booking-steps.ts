/** What a customer does and sees in `examples/booking`, and what its server has sent. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import type { Tab } from '../other-browsers/driver/tab.ts'
import { until } from '../other-browsers/driver/until.ts'
import type { App } from './app.ts'
import { click, expect, fill, labelled, shows } from './fixtures.ts'

export const seats = (tab: Tab, text: string, workshop = 'wheel') => shows(tab, `#${workshop} small`, text)
export const mine = (tab: Tab, ...texts: readonly string[]) =>
  shows(tab, '.mine', ...texts.map(expect.stringContaining))

export async function signIn(tab: Tab, mail: string): Promise<void> {
  await fill(tab, labelled('Mail address'), mail)
  await click(tab, 'header button')
  await shows(tab, 'header form small', mail.toLowerCase())
}

/** A busy host answers 503, and the call has had no effect then. */
export async function call(app: App, name: string, token: string, args: object): Promise<Response> {
  const answer = await fetch(`http://127.0.0.1:${app.port}/db/rooms/studio/calls/${name}`, {
    method: 'POST',
    headers: { authorization: `Bearer ${token}`, connection: 'close' },
    body: JSON.stringify(args),
  })
  return answer.status === 503 ? call(app, name, token, args) : answer
}

export const outbox = async (app: App): Promise<string[]> =>
  (await (await fetch(`http://127.0.0.1:${app.port}/stand-in/outbox`)).text()).split('\n')

export const checkoutIn = (tab: Tab): Promise<string> =>
  until('the link to pay', () => tab.run(() => document.querySelector<HTMLAnchorElement>('a.primary')?.href))

export async function pay(tab: Tab, checkout: string): Promise<void> {
  await tab.goto(checkout)
  // Later, because the page would be gone before it answers.
  await tab.run(() => void setTimeout(() => document.querySelector('button')!.click()))
  await until('the studio', async () => (await tab.texts('.workshop')).length > 0)
}

/** The timer of a hold has the id of its booking. */
export const makeDue = (app: App, id: string) =>
  promisify(execFile)(
    process.execPath,
    ['node_modules/harmonydb/dist/node/cli.js', 'timers', 'retry', id, '--dir', '.harmonydb/rooms', '--room', 'studio'],
    { cwd: app.folder },
  )
