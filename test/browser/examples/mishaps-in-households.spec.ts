/** What `examples/households` says when something goes wrong. */
import {
  click,
  expect,
  expectNothingUncaught,
  fill,
  isStored,
  labelled,
  reconnect,
  shows,
} from '../../apps/fixtures.ts'
import { add, column, invite, isSignedOut, signIn, signOut, status } from '../../apps/households-steps.ts'
import type { Tab } from '../../other-browsers/driver/tab.ts'
import { test } from './app-fixtures.ts'

test.beforeEach(({ app }) => app.start())

async function found(tab: Tab): Promise<Tab> {
  await signIn(tab, 'Ada', 'Elm Street', 'New board')
  await status(tab, 'Online')
  return tab
}

test('every invited name can sign in', async ({ newDevice, newTab }) => {
  const ada = await found(await newTab((await newDevice()).url))
  const other = await newTab((await newDevice()).url)
  for (const name of ['Anne-Marie', "Zoë O'Neil/B."]) {
    await invite(ada, name)
    await signIn(other, name, 'Elm Street')
    await shows(ada, '.person.online .name', 'ada', name.toLowerCase())
    await signOut(other)
  }
})

test('a blank name or card is not accepted', async ({ newDevice, newTab }) => {
  const ada = await found(await newTab((await newDevice()).url))
  await fill(ada, labelled('New flatmate'), '  ')
  await ada.press('Invite')
  await fill(ada, labelled('New card'), '  ')
  await ada.press('Add')
  await invite(ada, 'Bob')
  await add(ada, 'Dishes')
  await shows(ada, '.person .name', 'ada', 'bob')
  await column(ada, 'To do', 'Dishes')
  expectNothingUncaught(ada)
})

test('a removed user hears of the dropped card, also after an offline reload', async ({ newDevice, newTab }) => {
  const ada = await found(await newTab((await newDevice()).url))
  const line = await newDevice()
  const bob = await newTab(line.url)
  const removeBobWhileHeAdds = async (title: string): Promise<void> => {
    await status(bob, 'Online')
    line.cut()
    await add(bob, title)
    await click(ada, labelled('Remove bob'))
    await shows(ada, '.person .name', 'ada')
    await reconnect(line, bob)
  }
  const isToldOf = async (title: string): Promise<void> => {
    await shows(bob, 'h2', 'You have moved out')
    await shows(bob, '[role=alert]', `Not saved: the card “${title}”. OK`)
  }
  await invite(ada, 'Bob')
  await signIn(bob, 'Bob', 'Elm Street')
  await isStored(bob)
  await removeBobWhileHeAdds('Soap')
  await isToldOf('Soap')
  line.cut()
  await bob.reload()
  await isToldOf('Soap')
  await bob.press('OK')

  await invite(ada, 'Bob')
  await reconnect(line, bob)
  await removeBobWhileHeAdds('Bins')
  await isToldOf('Bins')
  line.cut()
  await signOut(bob)
  await isSignedOut(bob)
  expectNothingUncaught(ada, bob)
})

test('a sign-in without a connection or a copy says so, and goes on later', async ({ newDevice, newTab }) => {
  const line = await newDevice()
  const tab = await newTab(line.url)
  await isStored(tab)
  line.cut()
  await signIn(tab, 'Ada', 'Elm Street', 'New board')
  await shows(tab, 'button', 'Sign out')
  await shows(tab, 'h2', 'No connection')
  await reconnect(line, tab)
  await status(tab, 'Online')
})

test('a problem is a plain sentence, which goes when it is no longer true', async ({ app, newDevice, newTab }) => {
  const line = await newDevice()
  const [ada, second] = [await found(await newTab(line.url)), await newTab(line.url)]
  await app.stop()
  await status(ada, 'Offline, 0 to send')
  await ada.press('Put in')
  await shows(ada, '[role=alert]', 'The server did not answer, and nothing was changed.')
  await app.start()
  await reconnect(line, ada, second)
  await shows(ada, '[role=alert]')

  await ada.press('Take')
  await shows(ada, '[role=alert]', 'The kitty is empty.')
  await second.press('Put in')
  await shows(ada, 'output', '€10')
  await shows(ada, '[role=alert]')
})

test('an offline page calls nobody online, and rings no bell', async ({ newDevice, newTab }) => {
  const line = await newDevice()
  const ada = await found(await newTab(line.url))
  await shows(ada, '.person small', 'online, 0 open')
  line.cut()
  await status(ada, 'Offline, 0 to send')
  await shows(ada, '.person small', '0 open')
  await shows(ada, 'button:disabled', 'Ring for dinner')
  await reconnect(line, ada)
  await shows(ada, '.person small', 'online, 0 open')
})

test('a frozen server may still do the write, and the page says so', async ({ app, newDevice, newTab }) => {
  const ada = await found(await newTab((await newDevice()).url))
  await app.frozen(async () => {
    await ada.press('Put in')
    await shows(ada, '[role=alert]', expect.stringContaining('Check whether it worked'))
  })
  await shows(ada, '[role=alert]')
})

test('no tab looks signed out before the copy is gone, and the next visit deletes it', async ({
  newDevice,
  newTab,
}) => {
  const line = await newDevice()
  const [first, second] = [await found(await newTab(line.url)), await newTab(line.url)]
  await status(second, 'Online')
  await isStored(first)
  // The deletion gets no lock, so it has not begun when its tab is closed.
  await first.run(() => void Object.assign(navigator.locks, { request: () => new Promise(() => {}) }))
  await signOut(first)
  for (const tab of [second, first]) await shows(tab, 'h1, h2', 'Signing out…')
  for (const tab of [first, second]) await tab.close()

  line.cut()
  const next = await newTab(line.url)
  await isSignedOut(next)
  await signIn(next, 'Ada', 'Elm Street')
  await shows(next, 'h2', 'No connection')
  expectNothingUncaught(next)
})
