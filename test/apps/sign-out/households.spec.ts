/** Signing out of `examples/households`, with two tabs on one device. */
import { expect, expectNothingUncaught, isStored, reconnect, shows, test } from '../fixtures.ts'
import { add, column, invite, isSignedOut, signIn, signOut, status } from '../households-steps.ts'

test('every tab signs out, and the copy goes, after a question if changes are pending', async ({
  app,
  newDevice,
  newTab,
}) => {
  await app.start()
  const line = await newDevice()
  const first = await newTab(line.url)
  await signIn(first, 'Cleo', 'Elm Street', 'New board')
  await add(first, 'Dishes')
  await invite(first, 'Dan')
  await shows(first, '.waits')
  const second = await newTab(line.url)
  await column(second, 'To do', 'Dishes')

  await test.step('the next user has both tabs', async () => {
    expect(await signOut(first)).toBeUndefined()
    for (const tab of [first, second]) await isSignedOut(tab)
    await signIn(first, 'Dan', 'Elm Street')
    for (const tab of [first, second]) await shows(tab, '.person.online .name', 'dan')
    await shows(second, '[name=flatmate]')
  })

  await test.step("another tab's pending card is kept, unless the user agrees", async () => {
    await isStored(first)
    line.cut()
    await add(second, 'Bins')
    await status(first, 'Offline, 1 to send')
    expect(await signOut(first, false)).toContain('1 of your changes will be lost')
    for (const tab of [first, second]) await column(tab, 'To do', 'Dishes', 'Bins')
    await signOut(first)
    for (const tab of [first, second]) await isSignedOut(tab)
  })

  await test.step('no copy is left to open offline', async () => {
    for (const name of ['Cleo', 'Dan']) {
      await signIn(first, name, 'Elm Street')
      await shows(first, 'h2', 'No connection')
      expect(await signOut(first)).toBeUndefined()
    }
    await reconnect(line, first, second)
    await signIn(first, 'Dan', 'Elm Street')
    await status(first, 'Online')
    await add(first, 'Soap')
    await shows(first, '.waits')
    await column(second, 'To do', 'Dishes', 'Soap')
  })
  expectNothingUncaught(first, second)
})
