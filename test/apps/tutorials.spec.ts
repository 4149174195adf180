/** Follows the pages of docs/tutorials/, and checks each "you should see". */
import { randomBytes } from 'node:crypto'
import { expect, type Page } from '@playwright/test'
import { type Terminal, type Tutorial, textOf } from './tutorial.ts'
import { screenshot, test } from './tutorial-fixtures.ts'

const row = (page: Page, name: string) => page.getByRole('listitem').filter({ hasText: name })
const box = (page: Page, name: string) => row(page, name).getByRole('checkbox')
const press = (page: Page, name: string) => page.getByRole('button', { name, exact: true }).click()
const remove = (page: Page, name: string) => row(page, name).getByRole('button').click()
const says = (page: Page, text: string) => expect(page.locator('body')).toContainText(text)
const status = (page: Page, text: string) => expect(page.getByRole('status')).toHaveText(text)
const lists = (page: Page, ...names: readonly string[]) =>
  expect(page.getByRole('listitem')).toHaveText(names.map(name => new RegExp(`^${name}`)))

async function add(page: Page, ...names: readonly string[]): Promise<void> {
  const field = page.getByPlaceholder('What do you need?')
  for (const name of names) {
    await field.fill(name)
    await press(page, 'Add')
    await expect(row(page, name)).toBeVisible()
    await expect(field).toHaveValue('')
  }
}

/** Another tab shows a write only once it is on the disk, so a reload cannot lose it after that. */
async function inSecondTab(page: Page, check: (tab: Page) => Promise<void>): Promise<void> {
  const tab = await page.context().newPage()
  await tab.goto('/')
  await check(tab)
  await tab.close()
}

/** The pages leave first: Vite would reload them at a moment that the test does not know. */
async function stopVite(tutorial: Tutorial, ...pages: readonly Page[]): Promise<void> {
  for (const page of pages) await page.goto('about:blank')
  await tutorial.stop()
}

test('the first tutorial shows rows early @once', () => {
  const words = (text: string) => text.trim().split(/\s+/).length
  const text = textOf('first-app')
  expect(words(text.slice(0, text.indexOf('![')))).toBeLessThanOrEqual(500)
})

test('the first app syncs a list, and works offline @once', async ({ tutorial, newDevice }) => {
  test.slow()
  const follow = (step: number) => tutorial.follow('first-app', step)
  const devices = [await newDevice(), await newDevice()] as const
  const [first, second] = devices
  const problems: string[] = []
  for (const page of devices) page.on('pageerror', error => problems.push(error.message))
  follow(1)
  const vite = follow(2)

  await test.step('show a list', async () => {
    await tutorial.serve(vite)
    await first.goto('/')
    await add(first, 'Milk', 'Bread', 'Apples')
    await inSecondTab(first, tab => lists(tab, 'Apples', 'Bread', 'Milk'))
    await first.reload()
    await lists(first, 'Apples', 'Bread', 'Milk')
    await screenshot(first, 'list')
  })

  await test.step('tick and delete items', async () => {
    await stopVite(tutorial, first)
    follow(3)
    await tutorial.serve(vite)
    await first.goto('/')
    await inSecondTab(first, async tab => {
      await says(tab, '3 left to buy')
      await box(first, 'Milk').click()
      await remove(first, 'Apples')
      for (const page of [first, tab]) await says(page, '1 left to buy')
    })
    await screenshot(first, 'ticked')
    await add(first, 'leeks')
    await lists(first, 'Bread', 'leeks', 'Milk')
    await remove(first, 'leeks')
    await says(first, '1 left to buy')
  })

  await test.step('sync with a second device', async () => {
    await stopVite(tutorial, first)
    await tutorial.serve(follow(4))
    tutorial.run('npx tsc')
    await first.goto('/')
    await press(first, 'Share this list')
    await status(first, 'Synced')
    await second.goto('/')
    await status(second, 'Only on this device')
    await says(second, '0 left to buy')
    await add(second, 'Milk')
    await lists(second, 'Milk')
    await second.getByPlaceholder('Or paste a link').fill(await first.getByLabel('Link').inputValue())
    const conflict = second.waitForEvent('dialog').then(dialog => dialog.accept().then(() => dialog.message()))
    await press(second, 'Join')
    expect(await conflict).toBe('Milk was not added: that is on the list already')
    await lists(second, 'Bread', 'Milk')
    await add(second, 'Tea')
    for (const page of devices) await lists(page, 'Bread', 'Milk', 'Tea')
    for (const page of devices) await status(page, 'Synced')
    await screenshot(first, 'synced')
  })

  await test.step('go offline', async () => {
    await stopVite(tutorial, ...devices)
    await tutorial.serve(follow(5))
    for (const page of devices) {
      await page.goto('/')
      await page.waitForFunction(() => navigator.serviceWorker.controller !== null)
      await status(page, 'Synced')
    }
    await tutorial.stop()
    await box(first, 'Bread').click()
    await remove(second, 'Tea')
    for (const page of devices) {
      await add(page, 'Eggs')
      await inSecondTab(page, tab => status(tab, 'Offline, 2 pending'))
      await page.reload()
      await status(page, 'Offline, 2 pending')
    }
    await lists(first, 'Bread', 'Eggs', 'Milk', 'Tea')
    await lists(second, 'Bread', 'Eggs', 'Milk')
    await expect(box(first, 'Bread')).toBeChecked()
    await expect(box(second, 'Bread')).not.toBeChecked()
    await screenshot(first, 'offline')
  })

  await test.step('come back online', async () => {
    await tutorial.serve(follow(6))
    for (const page of devices) {
      await status(page, 'Synced')
      await lists(page, 'Bread', 'Eggs', 'Milk')
      await expect(box(page, 'Bread')).toBeChecked()
    }
    const notices = (page: Page) => page.getByRole('alert').count()
    await expect.poll(async () => (await notices(first)) + (await notices(second))).toBe(1)
    const later = (await notices(first)) === 1 ? first : second
    await screenshot(later, 'refused')
    await later.reload()
    await says(later, 'Not saved: that is on the list already')
    await press(later, 'OK')
    await expect(later.getByRole('alert')).toHaveCount(0)
  })
  expect(problems).toEqual([])
})

test('the first app offers Join again after a broken download @deep @once', async ({ tutorial, line, newDevice }) => {
  test.slow()
  for (const step of [1, 2, 3, 4]) tutorial.follow('first-app', step)
  await tutorial.serve(tutorial.follow('first-app', 5))
  const [first, second] = [await newDevice(), await newDevice()]
  for (const page of [first, second]) await page.goto('/')
  await press(first, 'Share this list')
  await status(first, 'Synced')
  // Noise does not compress, so the download takes long enough to be cut.
  const names = Array.from({ length: 600 }, () => randomBytes(600).toString('base64'))
  await first.getByPlaceholder('What do you need?').evaluate((input: HTMLInputElement, names) => {
    for (const name of names) {
      input.value = name
      input.form!.requestSubmit()
    }
  }, names)
  await says(first, '600 left to buy')
  await status(first, 'Synced')
  const link = await first.getByLabel('Link').inputValue()
  await first.close()
  await second.waitForFunction(() => navigator.serviceWorker.controller !== null)
  const field = second.getByPlaceholder('Or paste a link')

  line.shape = { roundTripMs: 50, bytesPerMs: 30 }
  await field.fill(link)
  await press(second, 'Join')
  await expect.poll(() => line.receivedBytes, { intervals: [100] }).toBeGreaterThan(280_000)
  line.cut()
  await (await second.waitForEvent('dialog', { timeout: 180_000 })).accept()
  // The device has a part of the room's log, so its health is no longer `solo`.
  await status(second, 'Offline, 0 pending')
  await expect(field).toBeVisible()

  line.shape = undefined
  line.mend()
  await second.reload()
  await field.fill(link)
  await press(second, 'Join')
  await says(second, '600 left to buy')
  await status(second, 'Synced')
  await expect(field).toBeHidden()
})

test('logins and rules let an owner invite and remove a user @once', async ({ tutorial, newDevice }) => {
  test.slow()
  const ada = await newDevice()
  const bob = await ada.context().newPage()

  await test.step('the first app has left its service worker', async () => {
    for (const step of [1, 2, 3, 4]) tutorial.follow('first-app', step)
    await tutorial.serve(tutorial.follow('first-app', 5))
    await ada.goto('/')
    await ada.waitForFunction(() => navigator.serviceWorker.controller !== null)
    await stopVite(tutorial, ada)
  })

  await test.step('sign in', async () => {
    tutorial.follow('logins-and-rules', 1)
    await tutorial.serve(tutorial.follow('logins-and-rules', 2))
    tutorial.run('npx tsc')
    // The service worker answers with the first app while the server is slow.
    await expect(async () => {
      await ada.goto('/')
      await says(ada, 'New list')
    }).toPass({ timeout: 120_000 })
    await ada.getByRole('link', { name: 'New list' }).click()
    await says(ada, 'Signed in as ada')
    await add(ada, 'Bread', 'Milk')
  })

  await test.step('invite a user', async () => {
    await bob.goto('/?user=bob')
    await says(bob, 'Ask the owner to invite you.')
    await ada.getByPlaceholder('Who else shops?').fill('bob')
    await press(ada, 'Invite')
    await says(ada, 'Remove bob')
    await status(ada, 'Synced')
    await bob.reload()
    await lists(bob, 'Bread', 'Milk')
    await box(bob, 'Milk').click()
    await expect(box(ada, 'Milk')).toBeChecked()
    await screenshot(ada, 'invited')
  })

  await test.step('break a rule', async () => {
    await remove(bob, 'Bread')
    await says(bob, 'Not saved: only the owner deletes')
    await lists(bob, 'Bread', 'Milk')
    await screenshot(bob, 'forbidden')
    await press(bob, 'Remove bob')
    await says(bob, 'Not saved: ask the owner')
    await remove(ada, 'Milk')
    await lists(bob, 'Bread')
  })

  await test.step('remove a user', async () => {
    await press(ada, 'Remove bob')
    await says(bob, 'You were removed from this list.')
  })
})

test('three Node peers outlast their leader and a disk, and give out no ticket twice @once', async ({ tutorial }) => {
  const output = (peer: Terminal) => peer.printed(/^(.*)$/s)
  const running = new Map<Terminal, string>()
  const all: Terminal[] = []
  const start = (command: string): Terminal => {
    const peer = tutorial.start(command)
    running.set(peer, command)
    all.push(peer)
    return peer
  }
  /** Waits for a line that the peer has not printed yet. */
  const prints = async (peer: Terminal, line: string): Promise<Terminal> => {
    await peer.printed(new RegExp(`^[^]{${(await output(peer)).length},}(${line})`))
    return peer
  }
  const allGoOn = () => Promise.all([...running.keys()].map(peer => prints(peer, 'voters: 3, ok')))
  /** Returns the command that has started it. */
  const killLeader = async (): Promise<string> => {
    await allGoOn()
    const leader = await Promise.any([...running.keys()].map(peer => prints(peer, 'leader, voters: 3')))
    const command = running.get(leader)!
    running.delete(leader)
    await leader.kill()
    return command
  }

  await tutorial.serve(tutorial.follow('node-cluster', 1))
  const [a, b, c] = tutorial.follow('node-cluster', 2)
  for (const early of [start(a!), start(b!)])
    expect(await output(await prints(early, 'no ticket: NO_QUORUM'))).not.toMatch(/^ticket/m)
  start(c!)
  const killed = [await killLeader(), await killLeader()]
  const [last] = running.keys()
  await prints(last!, 'no ticket: NO_QUORUM')
  for (const command of killed) start(command)
  await allGoOn()

  const [replaced] = [...running].find(([, command]) => command === c)!
  running.delete(replaced)
  await replaced.kill()
  for (const command of tutorial.follow('node-cluster', 6)) start(command)
  await allGoOn()

  const tickets = (await Promise.all(all.map(output))).join('').match(/^ticket \d+/gm)!
  expect(tickets).toEqual([...new Set(tickets)])
})
