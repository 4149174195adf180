/** A day with `examples/notes`. */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Tab } from '../other-browsers/driver/tab.ts'
import { until } from '../other-browsers/driver/until.ts'
import { expect, expectNothingUncaught, fill, isStored, labelled, reconnect, shows, test } from './fixtures.ts'
import {
  choosePhoto,
  continueOn,
  deleteForGood,
  keystrokes,
  linkOf,
  picture,
  status,
  titles,
  write,
} from './notes-page.ts'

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
  expect(app.preamble).toBe('')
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
    await first.run(choosePhoto, labelled('Photo'), 'tram.png')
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
  const mobile = await newTab(phone.url + (await linkOf(second)))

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
    await status(mobile, 'Not synced, changes wait here')
    await shows(mobile, '.trouble')
    await titles(mobile, ...all)
    await shows(mobile, '.waits strong', 'Eggs')
  })

  laptop.mend()
  await reconnect(phone, mobile)
  // The laptop is still off.
  await status(mobile, 'Synced')
  await shows(mobile, '.waits')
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

test('without a witness, the phone waits for the laptop, or continues @once', async ({ app, newDevice, newTab }) => {
  await app.start('start', { WITNESS: 'off' })
  const [laptop, phone] = [await newDevice(), await newDevice()]
  const first = await newTab(laptop.url)
  await write(first, 'Lisbon')
  const mobile = await newTab(phone.url + (await linkOf(first)))
  await mobile.press('Sync both')
  await shows(mobile, 'dialog')
  await status(mobile, 'Synced on 2 devices')
  await first.close()
  await write(mobile, 'Eggs')
  await shows(mobile, '.trouble p', expect.stringContaining('Waiting for your other device'))
  await shows(mobile, '.waits strong', 'Eggs')
  await continueOn(mobile)
  await shows(mobile, '.waits')
  await mobile.press('Lisbon')
  await fill(mobile, labelled('Title'), 'Lisboa')
  await mobile.press('Done')

  const back = await newTab(laptop.url)
  await back.press('Lisbon')
  await fill(back, labelled('Title'), 'Porto')
  await back.press('Done')
  await titles(back, 'Porto')
  await shows(back, '.waits')
  await back.press('Merge my notes')
  for (const tab of [back, mobile]) {
    await fill(tab, labelled('Order'), 'byTitle')
    await titles(tab, 'Eggs', 'Lisboa', 'Porto')
    await status(tab, 'Synced on 2 devices')
    await shows(tab, '.trouble')
  }
  expectNothingUncaught(first, mobile, back)
})

test('one device refills a witness that has lost the notes @once', async ({ app, newDevice, newTab }) => {
  await app.start()
  const [laptop, phone] = [await newDevice(), await newDevice()]
  const first = await newTab(laptop.url)
  await write(first, 'Lisbon')
  const link = await linkOf(first)
  await status(first, 'Synced')
  await isStored(first)
  await app.stop()
  rmSync(join(app.folder, '.harmonydb'), { recursive: true })
  await app.start()
  await reconnect(laptop, first)
  await shows(first, '.trouble p', expect.stringContaining('The server has lost changes'))
  await continueOn(first)
  await status(first, 'Synced')
  await first.close()
  const mobile = await newTab(phone.url + link)
  await mobile.press('Sync both')
  await titles(mobile, 'Lisbon')
})

test('a lost phone is locked out, and the tablet follows with its draft @once', async ({ app, newDevice, newTab }) => {
  await app.start()
  const [laptop, tablet, phone] = [await newDevice(), await newDevice(), await newDevice()]
  const holder = await newTab(`${laptop.url}#/a/route`)
  await write(holder, 'Lisbon')
  const link = await linkOf(holder)
  const [kept, lost] = [await newTab(tablet.url), await newTab(phone.url + link)]
  const open = async (hash: string) => {
    await kept.run(hash => void Object.assign(window, { confirm: () => true }).location.assign(hash), hash)
    await kept.press('Sync both')
    await shows(kept, 'dialog')
  }
  // The tablet has made a room of its own before.
  await linkOf(kept)
  await open(link)
  await lost.press('Sync both')
  await shows(lost, 'dialog')

  const second = await newTab(laptop.url)
  await second.run(() => void Object.assign(window, { confirm: () => true }))
  await second.press('Sync to my phone')
  await second.press('I have lost a device')
  await shows(second, 'dialog h2', expect.stringContaining('Open this new address'))
  await write(holder, 'Secret')
  for (const tab of [kept, lost]) await shows(tab, '.trouble p', expect.stringContaining('new address'))
  await write(lost, 'Thief')
  await write(kept, 'Eggs')
  await open(await linkOf(holder))
  for (const tab of [holder, kept]) await titles(tab, 'Eggs', 'Secret', 'Lisbon')
  await titles(lost, 'Thief', 'Lisbon')
  expectNothingUncaught(holder, second, kept, lost)
})

test('a sentence in a note that is gone for good leaves one notice @once', async ({ app, newDevice, newTab }, info) => {
  const sentence = 'The ferry leaves at nine from gate B, code 4471.'
  await app.start()
  const [laptop, phone] = [await newDevice(), await newDevice()]
  const first = await newTab(laptop.url)
  await write(first, 'Lisbon')
  await write(first, 'Ferry')
  const before = await newTab(phone.url + (await linkOf(first)))
  await before.press('Sync both')
  await shows(before, 'dialog')
  await titles(before, 'Ferry', 'Lisbon')
  await isStored(before)
  await before.close()
  await first.press('Ferry')
  await first.press('Delete')
  await titles(first, 'Lisbon')
  await deleteForGood(first, 'Ferry')
  await status(first, 'Synced')
  await first.close()

  for (const line of [laptop, phone]) line.cut()
  const mobile = await newTab(phone.url)
  await status(mobile, 'Not synced')
  await mobile.press('Ferry')
  await fill(mobile, labelled('Text'), ...keystrokes(sentence))
  await mobile.press('Done')
  await shows(mobile, '.waits span', sentence)
  laptop.mend()
  await reconnect(phone, mobile)
  await titles(mobile, 'Lisbon')
  await shows(mobile, '[role=alert] p', `Not saved: the note was deleted.${sentence}`)
  await picture(mobile, info.outputPath('refusal'))
  await mobile.press('OK')
  await shows(mobile, '[role=alert]')
  expectNothingUncaught(first, before, mobile)
})

/** The editor's text, with a bar at the caret. */
const markedText = (tab: Tab) =>
  tab.run(() => {
    const { value = '', selectionStart = 0 } = document.querySelector<HTMLTextAreaElement>('[name=body]') ?? {}
    return `${value.slice(0, selectionStart)}|${value.slice(selectionStart)}`
  })

const placeCaret = (tab: Tab, after: string) =>
  until(`"${after}" in the editor`, () =>
    tab.run(after => {
      const editor = document.querySelector<HTMLTextAreaElement>('[name=body]')
      if (!editor?.value.includes(after)) return false
      const at = editor.value.indexOf(after) + after.length
      editor.focus()
      editor.setSelectionRange(at, at)
      return true
    }, after),
  )

/** Each key goes wherever the caret is by then. */
async function typeAtCaret(tab: Tab, text: string): Promise<void> {
  for (const key of text) await tab.run(key => void document.execCommand('insertText', false, key), key)
}

test('two devices type into one note, offline and at 300 ms', async ({ app, newDevice, newTab }, info) => {
  await app.start()
  const [laptop, phone] = [await newDevice(), await newDevice()]
  const first = await newTab(laptop.url)
  await write(first, 'Lisbon', 'Friday: tram\nSaturday: market\nSunday: ferry')
  const second = await newTab(phone.url + (await linkOf(first)))
  await second.press('Sync both')
  await shows(second, 'dialog')
  await titles(second, 'Lisbon')
  for (const tab of [first, second]) await isStored(tab)
  // The devices may have a direct link, which no line carries.
  for (const tab of [first, second]) await tab.close()
  for (const line of [laptop, phone]) line.cut()

  async function editOffline(url: string, after: string, text: string): Promise<Tab> {
    const tab = await newTab(url)
    await status(tab, 'Not synced')
    await tab.press('Lisbon')
    await placeCaret(tab, after)
    await typeAtCaret(tab, text)
    await until('the keys to be kept', () =>
      tab.run(() => dispatchEvent(new Event('beforeunload', { cancelable: true }))),
    )
    await tab.reload()
    await shows(tab, '.waits span', expect.stringContaining(after + text))
    return tab
  }
  const desk = await editOffline(laptop.url, 'tram', ' 28')
  const mobile = await editOffline(phone.url, 'market', ' hall')
  await picture(mobile, info.outputPath('offline'))
  for (const line of [laptop, phone]) line.shape = { roundTripMs: 300, bytesPerMs: 1000 }
  await Promise.all([reconnect(laptop, desk), reconnect(phone, mobile)])
  for (const tab of [desk, mobile]) {
    await shows(tab, '.note:not(.waits) span', 'Friday: tram 28\nSaturday: market hall\nSunday: ferry')
    await tab.press('Lisbon')
  }
  await picture(desk, info.outputPath('merged'))

  await test.step('each caret stays in its word', async () => {
    await placeCaret(desk, '28')
    await placeCaret(mobile, 'Saturday: ')
    await Promise.all([typeAtCaret(desk, ' uphill'), typeAtCaret(mobile, 'the ')])
    await placeCaret(desk, 'ferry')
    await Promise.all([typeAtCaret(desk, ' ho'), typeAtCaret(mobile, 'fi')])
    const text = (saturday: string, sunday: string): string =>
      `Friday: tram 28 uphill\nSaturday: the ${saturday}market hall\nSunday: ferry ${sunday}`
    const both = () => Promise.all([desk, mobile].map(markedText))
    await expect.poll(both).toEqual([text('fi', 'ho|'), text('fi|', 'ho')])
    await Promise.all([typeAtCaret(desk, 'me'), typeAtCaret(mobile, 'sh ')])
    await expect.poll(both).toEqual([text('fish ', 'home|'), text('fish |', 'home')])
  })
  await picture(mobile, info.outputPath('online'))
  for (const tab of [desk, mobile]) await shows(tab, '[role=alert]')
  expectNothingUncaught(first, second, desk, mobile)
})

/** Noise does not compress, so it has about 3 MB. Returns its size. */
async function chooseLargePhoto(selector: string): Promise<number> {
  const image = new ImageData(1100, 800)
  for (let at = 0; at < image.data.length; at++) image.data[at] = at % 4 === 3 ? 255 : Math.random() * 256
  const canvas = new OffscreenCanvas(image.width, image.height)
  canvas.getContext('2d')!.putImageData(image, 0, 0)
  const chosen = new DataTransfer()
  chosen.items.add(new File([await canvas.convertToBlob()], 'noise.png', { type: 'image/png' }))
  const input = document.querySelector<HTMLInputElement>(selector)!
  input.files = chosen.files
  input.dispatchEvent(new Event('change', { bubbles: true }))
  return chosen.files[0]!.size
}

const slowly = { timeout: 180_000, intervals: [250] }
const progressOf = (tab: Tab) => tab.run(() => document.querySelector('progress')?.position ?? 0)

test('a photo of 3 MB goes up a slow line over three reloads @deep @once', async ({ app, newDevice, newTab }, info) => {
  test.skip(info.project.name !== 'apps-chromium', 'it takes minutes, and does not depend on the engine')
  test.slow()
  await app.start()
  const [phone, laptop] = [await newDevice(), await newDevice()]
  const tab = await newTab(phone.url)
  const all = ['Lisbon']
  await write(tab, 'Lisbon')
  const link = await linkOf(tab)
  await status(tab, 'Synced')
  await isStored(tab)
  phone.shape = { roundTripMs: 300, bytesPerMs: 30 }
  await tab.reload()
  await tab.press('Lisbon')
  await shows(tab, 'dialog .primary', 'Done')
  const bytes = await tab.run(chooseLargePhoto, labelled('Photo'))
  expect(bytes).toBeGreaterThan(2_600_000)
  await tab.press('Done')

  for (const reload of [1, 2, 3]) {
    await write(tab, `Note ${reload}`)
    all.unshift(`Note ${reload}`)
    await titles(tab, ...all)
    await expect.poll(() => progressOf(tab), slowly).toBeGreaterThan(reload / 5)
    await picture(tab, info.outputPath(`before-reload-${reload}`))
    await tab.reload()
    await titles(tab, ...all)
    await shows(tab, '.note img', '')
  }
  await expect.poll(() => tab.texts('[role=status]'), slowly).toEqual(['Synced'])
  await shows(tab, 'progress')
  // Starting anew at each reload would take 2.2 times the photo.
  expect(phone.sentBytes).toBeLessThan(1.4 * bytes)
  await tab.close()

  // The link has the address of the phone's line.
  phone.shape = { roundTripMs: 50, bytesPerMs: 300 }
  const other = await newTab(laptop.url + link)
  await other.press('Sync both')
  await expect.poll(() => progressOf(other), slowly).toBeGreaterThan(0)
  await picture(other, info.outputPath('first-sync'))
  await expect.poll(() => other.texts('.note strong'), slowly).toEqual(all)
  await expect
    .poll(() => other.run(() => document.querySelector<HTMLImageElement>('.note img')?.naturalWidth))
    .toBe(1100)
  expectNothingUncaught(tab, other)
})

test('a phone follows a move of 3 MB over a cut line, a cancel and two reloads @deep @once', async ({
  app,
  newDevice,
  newTab,
}, info) => {
  test.skip(info.project.name !== 'apps-chromium', 'it takes minutes, and does not depend on the engine')
  test.slow()
  await app.start()
  const [laptop, phone] = [await newDevice(), await newDevice()]
  const first = await newTab(laptop.url)
  await write(first, 'Lisbon')
  await first.press('Lisbon')
  await shows(first, 'dialog .primary', 'Done')
  await first.run(chooseLargePhoto, labelled('Photo'))
  await first.press('Done')
  const tab = await newTab(phone.url + (await linkOf(first)))
  await tab.press('Sync both')
  await shows(tab, '.note img', '')
  await isStored(tab)
  await first.run(() => void Object.assign(window, { confirm: () => true }))
  await first.press('Sync to my phone')
  await first.press('I have lost a device')
  await shows(first, 'dialog h2', expect.stringContaining('Open this new address'))
  await first.press('Done')
  const link = await linkOf(first)
  await status(first, 'Synced')
  await first.close()
  await shows(tab, '.trouble p', expect.stringContaining('new address'))

  const all = ['Lisbon']
  /** The page notes each moment at which it has no note to show. */
  const watch = () =>
    tab.run(() => {
      const look = () => document.querySelector('.note') ?? sessionStorage.setItem('empty', 'yes')
      new MutationObserver(look).observe(document.body, { childList: true, subtree: true })
    })
  const goesOn = async (name: string) => {
    await titles(tab, ...all)
    await shows(tab, '.note img', '')
    await watch()
    await write(tab, name)
    all.unshift(name)
    await titles(tab, ...all)
    await picture(tab, info.outputPath(name))
  }
  await goesOn('Sealed')
  // The link has the address of the laptop's line.
  laptop.shape = { roundTripMs: 300, bytesPerMs: 30 }
  await tab.run(hash => location.assign(hash), link)
  await tab.press('Sync both')
  await expect.poll(() => progressOf(tab), slowly).toBeGreaterThan(0.1)
  await picture(tab, info.outputPath('Switching'))
  for (const line of [laptop, phone]) line.cut()
  await tab.press('Not now')
  await goesOn('Cancelled')
  await tab.reload()
  await goesOn('Offline')
  laptop.mend()
  await reconnect(phone, tab)
  await expect.poll(() => progressOf(tab), slowly).toBeGreaterThan(0.4)
  await tab.reload()
  await goesOn('Reloaded')
  await expect.poll(() => tab.texts('[role=status]'), slowly).toEqual(['Synced'])
  await picture(tab, info.outputPath('Synced'))
  expect(await tab.run(() => sessionStorage.getItem('empty'))).toBeNull()
  laptop.shape = undefined
  await titles(await newTab(laptop.url), ...all)
  expectNothingUncaught(first, tab)
})

test('it compiles against the packed types @once', ({ app }) => {
  expect(app.npm('run', 'build')).toContain('built in')
})

/** Noise does not compress, so it has about 190 kB. */
async function chooseSmallPhoto(selector: string): Promise<void> {
  const image = new ImageData(300, 200)
  for (let at = 0; at < image.data.length; at++) image.data[at] = at % 4 === 3 ? 255 : Math.random() * 256
  const canvas = new OffscreenCanvas(image.width, image.height)
  canvas.getContext('2d')!.putImageData(image, 0, 0)
  const chosen = new DataTransfer()
  chosen.items.add(new File([await canvas.convertToBlob()], 'noise.png', { type: 'image/png' }))
  const input = document.querySelector<HTMLInputElement>(selector)!
  input.files = chosen.files
  input.dispatchEvent(new Event('change', { bubbles: true }))
}

test('a first download breaks, and the phone offers it again @deep @once', async ({ app, newDevice, newTab }, info) => {
  test.skip(info.project.name !== 'apps-chromium', 'it takes a minute, and does not depend on the engine')
  test.slow()
  await app.start()
  const [laptop, phone] = [await newDevice(), await newDevice()]
  const first = await newTab(laptop.url)
  await write(first, 'Lisbon')
  await first.press('Lisbon')
  await shows(first, 'dialog .primary', 'Done')
  await first.run(chooseLargePhoto, labelled('Photo'))
  await first.press('Done')
  await shows(first, '.note img', '')
  const link = await linkOf(first)
  await status(first, 'Synced')
  await first.close()

  // The link has the address of the laptop's line.
  laptop.shape = { roundTripMs: 50, bytesPerMs: 60 }
  const tab = await newTab(phone.url + link)
  await tab.press('Sync both')
  await expect.poll(() => progressOf(tab), slowly).toBeGreaterThan(0)
  await tab.press('Keep writing')
  laptop.cut()
  await write(tab, 'Milk')
  await expect.poll(() => tab.texts('dialog .primary'), slowly).toEqual(['Sync both'])

  laptop.shape = undefined
  laptop.mend()
  await tab.reload()
  await tab.press('Sync both')
  await titles(tab, 'Milk', 'Lisbon')
  await status(tab, 'Synced')
  expectNothingUncaught(first, tab)
})

/** Presses "Export". Returns those of the texts that the file has, or the alert. */
async function exported(tab: Tab, ...texts: readonly string[]): Promise<readonly string[]> {
  await tab.run(() => {
    const note = (outcome: string) => Object.assign(window, { outcome })
    Object.assign(window, { outcome: undefined, alert: note })
    HTMLAnchorElement.prototype.click = async function () {
      note(await (await fetch(this.href)).text())
    }
  })
  await tab.press('Export')
  const look = (texts: readonly string[]) => {
    const { outcome } = window as { outcome?: string }
    return outcome?.startsWith('The notes') ? [outcome] : outcome && texts.filter(text => outcome.includes(text))
  }
  await expect.poll(() => tab.run(look, texts), slowly).toBeTruthy()
  return (await tab.run(look, texts)) as readonly string[]
}

test('a phone merges into a room with photos at 30 kB/s, and its user goes on @deep @once', async ({
  app,
  newDevice,
  newTab,
}, info) => {
  test.skip(info.project.name !== 'apps-chromium', 'it takes a minute, and does not depend on the engine')
  test.slow()
  await app.start()
  const [laptop, phone] = [await newDevice(), await newDevice()]
  const first = await newTab(laptop.url)
  const theirs = ['Porto', 'Lisbon', 'Faro', 'Braga']
  for (const title of theirs.toReversed()) {
    await write(first, title)
    await first.press(title)
    await shows(first, 'dialog .primary', 'Done')
    await first.run(chooseSmallPhoto, labelled('Photo'))
    await first.press('Done')
  }
  const link = await linkOf(first)
  await status(first, 'Synced')
  await first.close()

  const tab = await newTab(phone.url)
  await write(tab, 'Milk', 'Two litres')
  await shows(tab, '.waits')
  await isStored(tab)
  // The link has the address of the laptop's line.
  laptop.shape = { roundTripMs: 300, bytesPerMs: 30 }
  await tab.run(hash => location.assign(hash), link)
  await tab.press('Sync both')
  await expect.poll(() => progressOf(tab), slowly).toBeGreaterThan(0)
  await picture(tab, info.outputPath('joining'))
  await tab.press('Keep writing')

  const text = 'Two litres of oat milk'
  await tab.press('Milk')
  await fill(tab, labelled('Text'), ...keystrokes(text).slice(10))
  await tab.press('Done')
  await write(tab, 'Eggs')
  await titles(tab, 'Eggs', 'Milk')
  await picture(tab, info.outputPath('typed'))
  expect(await exported(tab, 'Milk')).toEqual(['Milk'])

  await tab.reload()
  await expect.poll(() => tab.texts('.note span'), slowly).toEqual([text])
  await shows(tab, 'dialog')
  await picture(tab, info.outputPath('reloaded'))
  await expect.poll(() => tab.texts('[role=status]'), slowly).toEqual(['Synced'])
  await titles(tab, 'Eggs', 'Milk', ...theirs)
  await shows(tab, '.note span', text)
  await shows(tab, '.note img', ...theirs.map(() => ''))
  await shows(tab, '[role=alert]')
  await picture(tab, info.outputPath('merged'))
  expect(await exported(tab, 'Eggs', text, ...theirs)).toEqual(['Eggs', text, ...theirs])
  expectNothingUncaught(first, tab)
})
