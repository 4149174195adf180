/** `examples/notes` keeps the edits of two devices, and handles tags, empty notes and imports. */
import { App, type Line } from '../../apps/app.ts'
import {
  test as base,
  click,
  expect,
  expectNothingUncaught,
  fill,
  isStored,
  labelled,
  shows,
} from '../../apps/fixtures.ts'
import {
  choosePhoto,
  continueOn,
  deleteForGood,
  linkOf,
  picture,
  status,
  titles,
  write,
} from '../../apps/notes-page.ts'
import type { Tab } from '../../other-browsers/driver/tab.ts'
import { until } from '../../other-browsers/driver/until.ts'

type Edit = (tab: Tab) => Promise<void>

/**
 * Pairs two devices that have the note "Lisbon". The phone edits it offline. Then the laptop edits
 * it and syncs, and then the phone comes back. Returns a tab of each, once both are synced. They
 * also show the note "Back".
 */
type EditApart = (offline: Edit, online: Edit) => Promise<Tab[]>

const test = base.extend<{ editApart: EditApart }>({
  // The fixtures take these two from the names of the project and of the file.
  engine: ['chromium', { scope: 'worker' }],
  app: async ({ tarball }, use) => {
    const app = new App('notes', tarball)
    await use(app)
    await app.dispose()
  },
  editApart: ({ app, newDevice, newTab }, use) =>
    use(async (offline, online) => {
      await app.start()
      const lines: [Line, Line] = [await newDevice(), await newDevice()]
      const [laptop, phone] = lines
      const first = await newTab(laptop.url)
      await write(first, 'Lisbon', 'Friday: tram', 'travel')
      const second = await newTab(phone.url + (await linkOf(first)))
      await second.press('Sync both')
      await shows(second, 'dialog')
      await titles(second, 'Lisbon')
      for (const tab of [first, second]) await status(tab, 'Synced on 2 devices')
      await isStored(second)
      // The devices may have a direct link, which no line carries.
      for (const tab of [first, second]) await tab.close()

      for (const line of lines) line.cut()
      const alone = await newTab(phone.url)
      await status(alone, 'Not synced')
      await edit(alone, 'Lisbon', offline)
      await status(alone, 'Not synced, changes wait here')
      // Drafts are kept and sent in order, so this note shows when the edits before it have been.
      await open(alone, 'New note')
      await type('Title', 'Back')(alone)
      await until('the drafts to be kept', () =>
        alone.run(() => dispatchEvent(new Event('beforeunload', { cancelable: true }))),
      )
      await alone.close()

      for (const line of lines) line.mend()
      const desk = await newTab(laptop.url)
      await edit(desk, 'Lisbon', online)
      await status(desk, 'Synced')
      const mobile = await newTab(phone.url)
      for (const tab of [desk, mobile]) {
        await expect.poll(() => tab.texts('.note:not(.waits) strong')).toContain('Back')
        await status(tab, 'Synced on 2 devices')
      }
      return [desk, mobile]
    }),
})

async function open(tab: Tab, title: string): Promise<void> {
  await tab.press(title)
  await shows(tab, 'dialog .primary', 'Done')
}

/** Opens a note, makes the change, and closes the editor unless the change has done that. */
async function edit(tab: Tab, title: string, change: Edit): Promise<void> {
  await open(tab, title)
  await change(tab)
  await tab.run(() => document.querySelector<HTMLElement>('dialog .primary')?.click())
  await shows(tab, 'dialog')
}

const type = (label: string, text: string) => async (tab: Tab) => void (await fill(tab, labelled(label), text))

const showsPhotos = (tab: Tab, ...names: readonly string[]) =>
  expect
    .poll(() =>
      tab.run(() => Array.from(document.querySelectorAll<HTMLImageElement>('dialog img'), img => img.alt).sort()),
    )
    .toEqual(names)

const attach = (name: string) => async (tab: Tab) => {
  await tab.run(choosePhoto, labelled('Photo'), name)
  await showsPhotos(tab, name)
}

async function remove(tab: Tab): Promise<void> {
  await tab.press('Delete')
  await titles(tab)
}

/** Escape does the same. */
async function dismissEditor(tab: Tab): Promise<void> {
  await tab.run(() => document.querySelector('dialog')!.requestClose())
  await shows(tab, 'dialog')
}

test('the tags that two devices add both stay', async ({ editApart }) => {
  const tabs = await editApart(type('Tags', 'travel food'), type('Tags', 'travel may'))
  for (const tab of tabs) await shows(tab, '.note small', '', '#travel #may #food')
  await edit(tabs[0]!, 'Lisbon', async tab => void (await click(tab, labelled('Remove the tag may'))))
  for (const tab of tabs) await shows(tab, '.note small', '', '#travel #food')
  expectNothingUncaught(...tabs)
})

test('an older edit of a title joins the newer one, on a line of its own', async ({ editApart }) => {
  const tabs = await editApart(type('Title', 'Lisboa'), type('Title', 'Porto'))
  for (const tab of tabs) await titles(tab, 'Back', 'Porto\nLisboa')
  await open(tabs[0]!, 'Porto')
  expect(await tabs[0]!.run(() => document.querySelector<HTMLInputElement>('[name=title]')!.value)).toBe(
    'Porto\nLisboa',
  )
  expectNothingUncaught(...tabs)
})

test('the photos that two devices attach both stay, and each can be removed', async ({ editApart }, info) => {
  const tabs = await editApart(attach('ferry.png'), attach('tram.png'))
  await picture(tabs[0]!, info.outputPath('list'))
  for (const tab of tabs) {
    await open(tab, 'Lisbon')
    await showsPhotos(tab, 'ferry.png', 'tram.png')
  }
  await picture(tabs[0]!, info.outputPath('editor'))
  await tabs[0]!.press('Remove photo')
  for (const tab of tabs) await showsPhotos(tab, 'tram.png')
  expectNothingUncaught(...tabs)
})

for (const [what, isReloaded] of [
  ['a merge', false],
  ['a merge with a reload', true],
] as const)
  test(`a note that ${what} keeps twice has the photos of both devices`, async ({ app, newDevice, newTab }) => {
    await app.start('start', { WITNESS: 'off' })
    const [laptop, phone] = [await newDevice(), await newDevice()]
    const first = await newTab(laptop.url)
    await write(first, 'Lisbon')
    const mobile = await newTab(phone.url + (await linkOf(first)))
    await mobile.press('Sync both')
    await shows(mobile, 'dialog')
    await status(mobile, 'Synced on 2 devices')
    await first.close()
    await continueOn(mobile)
    const rename = async (tab: Tab, title: string, photo: string) => {
      await edit(tab, 'Lisbon', async () => {
        await attach(photo)(tab)
        await type('Title', title)(tab)
      })
      await shows(tab, '.note:not(.waits) strong', title)
    }
    await rename(mobile, 'Lisboa', 'ferry.png')
    const back = await newTab(laptop.url)
    await rename(back, 'Porto', 'tram.png')
    // Without this lock, the page cannot copy the conflicts before its reload.
    if (isReloaded) await back.run(() => void navigator.locks.request('conflicts', () => new Promise(() => {})))
    await back.press('Merge my notes')
    if (isReloaded) {
      await titles(back, 'Lisboa')
      await back.reload()
    }
    for (const tab of [mobile, back]) {
      await expect.poll(async () => (await tab.texts('.note strong')).sort()).toEqual(['Lisboa', 'Porto'])
      for (const title of ['Lisboa', 'Porto']) await edit(tab, title, () => showsPhotos(tab, 'ferry.png', 'tram.png'))
    }
    expectNothingUncaught(first, mobile, back)
  })

const longer = 'Friday: tram\nSunday: ferry'

const removeForGood: Edit = async tab => {
  await remove(tab)
  await deleteForGood(tab, 'Lisbon')
}

for (const [what, offline, online] of [
  ['an offline deletion', remove, type('Text', longer)],
  ['an offline deletion for good', removeForGood, type('Text', longer)],
  ['a deletion that has synced before it', type('Text', longer), remove],
] as const)
  test(`new text beats ${what}`, async ({ editApart }) => {
    const tabs = await editApart(offline, online)
    for (const tab of tabs) {
      await titles(tab, 'Back', 'Lisbon')
      await shows(tab, '.note span', longer)
      await shows(tab, '[role=alert]')
    }
    expectNothingUncaught(...tabs)
  })

test('a new photo beats an offline deletion', async ({ editApart }) => {
  for (const tab of await editApart(remove, attach('tram.png'))) {
    await titles(tab, 'Back', 'Lisbon')
    await edit(tab, 'Lisbon', () => showsPhotos(tab, 'tram.png'))
  }
})

test.describe('on one device', () => {
  let tab: Tab
  test.beforeEach(async ({ app, newDevice, newTab }) => {
    await app.start()
    tab = await newTab((await newDevice()).url)
  })
  test.afterEach(() => expectNothingUncaught(tab))

  test('a deleted note comes back from the trash with its photo, until it is deleted for good', async () => {
    await write(tab, 'Lisbon', '', 'travel')
    await edit(tab, 'Lisbon', attach('tram.png'))
    await edit(tab, 'Lisbon', remove)
    await shows(tab, 'nav button', 'Trash')
    await tab.press('Trash')
    await edit(tab, 'Lisbon', async () => {
      await tab.press('Restore')
      await shows(tab, '.empty', 'The trash is empty.')
    })
    await tab.press('Trash')
    await edit(tab, 'Lisbon', () => showsPhotos(tab, 'tram.png'))
    await edit(tab, 'Lisbon', removeForGood)
    await write(tab, 'Milk')
    await shows(tab, '.note:not(.waits) strong', 'Milk')
    await shows(tab, '[role=alert]')
  })

  test('a tag keeps its "#", counts once, and is added by Enter or by closing the editor', async () => {
    await write(tab, 'Code', '', 'C# work work, #home')
    await shows(tab, '.note small', '#C# #work #home')
    await open(tab, 'Code')
    await type('Tags', 'work F#')(tab)
    await tab.run(() => {
      const enter = new KeyboardEvent('keydown', { key: 'Enter', bubbles: true })
      document.querySelector('[name=tags]')!.dispatchEvent(enter)
    })
    await shows(tab, '.note small', '#C# #work #home #F#')
    await type('Tags', 'late')(tab)
    await dismissEditor(tab)
    await shows(tab, '.note small', '#C# #work #home #F# #late')
  })

  test('the browser asks before it drops a tag that is only typed', async () => {
    const mayLeave = () => tab.run(() => dispatchEvent(new Event('beforeunload', { cancelable: true })))
    await open(tab, 'New note')
    await type('Tags', 'travel')(tab)
    await expect.poll(mayLeave).toBe(false)
    await dismissEditor(tab)
    await shows(tab, '.note:not(.waits) small', '#travel')
    await expect.poll(mayLeave).toBe(true)
  })

  test('a new note that stays empty is not kept', async () => {
    await open(tab, 'New note')
    await dismissEditor(tab)
    await open(tab, 'New note')
    await tab.reload()
    await open(tab, 'New note')
    await type('Title', 'x')(tab)
    await titles(tab, 'x')
    await type('Title', '')(tab)
    await titles(tab, 'Untitled')
    await dismissEditor(tab)
    await write(tab, 'Milk')
    await shows(tab, '.note:not(.waits) strong', 'Milk')
    await titles(tab, 'Milk')
  })

  test('an import brings back the exported notes, and a wrong file changes nothing', async () => {
    await write(tab, 'Lisbon')
    await edit(tab, 'Lisbon', attach('tram.png'))
    await write(tab, 'Milk')
    await shows(tab, '.note:not(.waits) strong', 'Milk', 'Lisbon')
    await exportNotes(tab)
    await write(tab, 'Later')
    await shows(tab, '.note:not(.waits) strong', 'Later', 'Milk', 'Lisbon')
    await shows(tab, 'header button', 'Sync to my phone', 'Export', 'Import', 'Log out')
    for (const wrong of ['cut off', 'text', 'empty'] as const) {
      await tab.run(chooseBackup, labelled('Backup'), wrong)
      await shows(tab, 'output', 'Nothing was imported: the file is damaged, or is no export.')
      await titles(tab, 'Later', 'Milk', 'Lisbon')
    }
    await tab.run(chooseBackup, labelled('Backup'), 'whole')
    await shows(tab, 'output', 'The notes were imported.')
    await titles(tab, 'Milk', 'Lisbon')
    await edit(tab, 'Lisbon', () => showsPhotos(tab, 'tram.png'))
  })

  test('an export says that it lacks pending changes', async ({ app }) => {
    await write(tab, 'Lisbon')
    await linkOf(tab)
    await status(tab, 'Synced')
    await app.stop()
    await write(tab, 'Milk')
    await status(tab, 'Not synced, changes wait here')
    await exportNotes(tab)
    await shows(tab, 'output', 'The exported file lacks the changes that were not synced yet.')
  })
})

/** Keeps the file in the page, instead of downloading it. */
async function exportNotes(tab: Tab): Promise<void> {
  await tab.run(() => {
    HTMLAnchorElement.prototype.click = async function () {
      Object.assign(window, { backup: await (await fetch(this.href)).blob() })
    }
  })
  await tab.press('Export')
  await until('the export', () => tab.run(() => 'backup' in window))
}

function chooseBackup(selector: string, kind: 'whole' | 'cut off' | 'text' | 'empty'): void {
  const { backup } = Object.assign(window, { confirm: () => true }) as unknown as { backup: Blob }
  const content = { whole: backup, 'cut off': backup.slice(0, -10), text: 'Buy milk', empty: '' }[kind]
  const chosen = new DataTransfer()
  chosen.items.add(new File([content], 'notes.backup'))
  const input = document.querySelector<HTMLInputElement>(selector)!
  input.files = chosen.files
  input.dispatchEvent(new Event('change', { bubbles: true }))
}
