/** A day with `examples/notes`. */
import type { Tab } from '../engines/driver/tab.ts'
import { until } from '../engines/driver/until.ts'
import { expect, expectNothingUncaught, fill, isStored, labelled, reconnect, shows, test } from './fixtures.ts'

const titles = (tab: Tab, ...wanted: readonly string[]) => shows(tab, '.note strong', ...wanted)
const status = (tab: Tab, text: string) => shows(tab, '[role=status]', text)
const keystrokes = (text: string): string[] => [...text].map((_, at) => text.slice(0, at + 1))

async function write(tab: Tab, title: string, body = '', tags = ''): Promise<void> {
  await tab.press('New note')
  await fill(tab, labelled('Title'), ...keystrokes(title))
  await fill(tab, labelled('Text'), body)
  await fill(tab, labelled('Tags'), tags)
  await tab.press('Done')
  await shows(tab, 'dialog')
}

async function choosePhoto(selector: string): Promise<void> {
  const canvas = new OffscreenCanvas(321, 200)
  canvas.getContext('2d')!.fillRect(0, 0, 100, 100)
  const chosen = new DataTransfer()
  chosen.items.add(new File([await canvas.convertToBlob()], 'tram.png', { type: 'image/png' }))
  const input = document.querySelector<HTMLInputElement>(selector)!
  input.files = chosen.files
  input.dispatchEvent(new Event('change', { bubbles: true }))
}

const showsPhoto = (tab: Tab) =>
  expect
    .poll(() =>
      tab.run(() =>
        Array.from(document.querySelectorAll<HTMLImageElement>('.note img'), img => [img.alt, img.naturalWidth]),
      ),
    )
    .toEqual([['tram.png', 321]])

test('notes are written alone, synced to a phone, and deleted', async ({ app, newDevice, newTab }) => {
  await app.start()
  const [laptop, phone] = [await newDevice(), await newDevice()]
  const first = await newTab(laptop.url)

  await test.step('tags, search and order', async () => {
    await status(first, 'On this device')
    await write(first, 'Lisbon', 'The Café by the miradouro', 'travel food')
    await write(first, 'bread', 'Flour, water, salt', 'food')
    await write(first, 'Taxes', 'Due in May')
    await titles(first, 'Taxes', 'bread', 'Lisbon')
    await fill(first, labelled('Order'), 'byTitle')
    await titles(first, 'bread', 'Lisbon', 'Taxes')
    await first.press('#food')
    await titles(first, 'bread', 'Lisbon')
    await fill(first, labelled('Search'), ...keystrokes('cafe MIR'))
    await titles(first, 'Lisbon')
    await fill(first, labelled('Search'), 'may')
    await shows(first, '.empty', 'Nothing found.')
    await first.press('#food')
    await titles(first, 'Taxes')
    await fill(first, labelled('Search'), '')
  })

  const second = await newTab(laptop.url)
  await test.step('a photo, in two tabs', async () => {
    await first.press('Lisbon')
    await shows(first, 'dialog .primary', 'Done')
    await first.run(choosePhoto, labelled('Photo'))
    await first.press('Done')
    await showsPhoto(second)
  })

  await test.step('without a network', async () => {
    await isStored(first)
    laptop.cut()
    await first.close()
    await second.reload()
    await write(second, 'Train')
    await titles(second, 'Train', 'Taxes', 'bread', 'Lisbon')
    await shows(second, '.waits')
    await second.reload()
    await titles(second, 'Train', 'Taxes', 'bread', 'Lisbon')
    await showsPhoto(second)
    await reconnect(laptop, second)
  })

  const all = ['Milk', 'Train', 'Taxes', 'bread', 'Lisbon']
  const before = await newTab(phone.url)
  await write(before, 'Milk')
  await titles(before, 'Milk')
  await shows(before, '.waits')
  await before.close()
  await second.press('Sync to my phone')
  const address = await until('the link', () =>
    second.run(() => document.querySelector<HTMLInputElement>('[name=address]')?.value),
  )
  await second.press('Done')
  const mobile = await newTab(phone.url + new URL(address).hash)

  await test.step('sync, with notes on both devices', async () => {
    await mobile.press('Sync both')
    await shows(mobile, 'dialog')
    for (const tab of [second, mobile]) {
      await titles(tab, ...all)
      await status(tab, 'Synced on 2 devices')
    }
    await showsPhoto(mobile)
  })

  await test.step('the phone is alone', async () => {
    await isStored(mobile)
    // The devices may have a direct link, which no line carries.
    await second.close()
    for (const line of [laptop, phone]) line.cut()
    await mobile.reload()
    await write(mobile, 'Eggs')
    all.unshift('Eggs')
    await status(mobile, 'Offline, changes wait here')
    await titles(mobile, ...all)
    await shows(mobile, '.waits strong', 'Eggs')
  })

  laptop.mend()
  await reconnect(phone, mobile)
  const [third, fourth] = [await newTab(laptop.url), await newTab(laptop.url)]
  await test.step('log out and delete', async () => {
    for (const tab of [third, fourth]) await titles(tab, ...all)
    await shows(mobile, '.waits')
    await third.run(() => void Object.assign(window, { confirm: () => true }))
    await third.press('Log out')
    for (const tab of [third, fourth]) await shows(tab, 'h1', 'Logged out')
    await third.press('Start again')
    await shows(third, '.empty', 'No notes yet.')
    await status(third, 'On this device')
    // The phone has the vote now.
    await mobile.press('Lisbon')
    await mobile.press('Delete')
    await titles(mobile, ...all.slice(0, -1))
    await write(mobile, 'Mine')
    await titles(mobile, 'Mine', ...all.slice(0, -1))
    await shows(mobile, '.waits')
    await shows(mobile, '[role=alert]')
    await third.reload()
    await shows(third, '.empty', 'No notes yet.')
  })
  expectNothingUncaught(first, second, third, fourth, before, mobile)
})

test('it compiles against the packed types @once', ({ app }) => {
  expect(app.npm('run', 'build')).toContain('built in')
})
