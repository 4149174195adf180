/** A day with `examples/households`. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Tab } from '../other-browsers/driver/tab.ts'
import { click, expect, expectNothingUncaught, fill, isStored, labelled, reconnect, shows, test } from './fixtures.ts'
import { add, column, signIn, status } from './households-steps.ts'

/** One reload is enough, unless the server is so slow that the service worker stops waiting. */
async function loadNewBuild(tab: Tab, folder: string): Promise<void> {
  for (;;) {
    await tab.reload()
    const { script, tookMs } = await tab.run(() => ({
      script: document.querySelector('script[type=module]')!.getAttribute('src')!,
      tookMs: (performance.getEntriesByType('navigation')[0] as PerformanceNavigationTiming).domInteractive,
    }))
    if (readFileSync(join(folder, 'dist/index.html'), 'utf8').includes(script)) return
    expect(tookMs).toBeGreaterThanOrEqual(3000)
  }
}

/** Makes the change that the example's README proposes. */
function changeSchema(folder: string): void {
  const file = join(folder, 'src/schema.ts')
  const lines = [...readFileSync(join(folder, 'README.md'), 'utf8').matchAll(/^([- ]) (.*)\n\+ (.*)$/gm)]
  expect(lines).toHaveLength(4)
  writeFileSync(
    file,
    lines.reduce(
      (text, [, mark, old, next]) => text.replace(old!, mark === '-' ? next! : `${old}\n${next}`),
      readFileSync(file, 'utf8'),
    ),
  )
}

test('flatmates share a board, online and offline, until one moves out', async ({ app, newDevice, newTab }) => {
  await app.start()
  expect(app.preamble).toBe('')
  const [adaLine, bobLine] = [await newDevice(), await newDevice()]
  const [ada, bob] = [await newTab(adaLine.url), await newTab(bobLine.url)]

  await test.step('a board for each household', async () => {
    await signIn(ada, 'Ada', 'Elm Street', 'New board')
    await add(ada, 'Dishes')
    await add(ada, 'Bins')
    await signIn(bob, 'Bob', 'Oak Lane')
    await shows(bob, 'h2', 'There is no such board')
    await bob.press('Sign out')
    await signIn(bob, 'Bob', 'Oak Lane', 'New board')
    await add(bob, 'Pack boxes')
    await column(bob, 'To do', 'Pack boxes')
    await shows(bob, '.waits')
    await bob.press('Sign out')
    await signIn(bob, 'Bob', 'Elm Street')
    await shows(bob, 'h2', 'The door is closed')
    await fill(ada, labelled('New flatmate'), 'Bob')
    await ada.press('Invite')
    await shows(ada, '.person small', 'online, 0 open', 'away, 0 open')
    await bob.reload()
    await column(bob, 'To do', 'Dishes', 'Bins')
  })

  await test.step('who is online, and the kitty', async () => {
    for (const tab of [ada, bob]) await shows(tab, '.person.online .name', 'ada', 'bob')
    await bob.press('Ring for dinner')
    await shows(ada, '.bell', 'bob rings for dinner!')
    await ada.press('Put in')
    await shows(bob, 'output', '€10')
    await Promise.all([ada.press('Take'), bob.press('Take')])
    for (const tab of [ada, bob]) await shows(tab, 'output', '€0')
    await bob.press('Take')
    await shows(bob, '[role=alert]', 'The kitty is empty.')
  })

  await test.step('offline edits on two devices', async () => {
    for (const tab of [ada, bob]) await isStored(tab)
    bobLine.cut()
    await shows(ada, '.person.online .name', 'ada')
    adaLine.cut()
    await bob.reload()
    await click(ada, labelled('Move Dishes to Doing'))
    await click(ada, labelled('Delete Bins'))
    await shows(bob, `${labelled('Who does Dishes')} option`, 'Anybody', 'ada', 'bob')
    await fill(bob, labelled('Who does Dishes'), 'token:bob')
    await click(bob, labelled('Move Bins to Doing'))
    await add(bob, 'Buy soap')
    await status(ada, 'Offline, 2 to send')
    await status(bob, 'Offline, 3 to send')
    await column(bob, 'Doing', 'Bins')

    await reconnect(adaLine, ada)
    await status(ada, 'Online')
    await shows(ada, '.waits')
    await reconnect(bobLine, bob)
    for (const tab of [ada, bob]) {
      await column(tab, 'To do', 'Buy soap')
      await column(tab, 'Doing', 'Dishes')
      await shows(tab, '.person small', 'online, 0 open', 'online, 1 open')
    }
    await shows(bob, 'main [role=alert]', expect.stringContaining('Not saved'))
    await bob.press('OK')
    await bob.press('Mine')
    await shows(bob, 'h3', 'Dishes')
    await bob.press('Mine')
  })

  await test.step('a new schema beside an old tab', async () => {
    bobLine.cut()
    await add(bob, 'From the old tab')
    await app.stop()
    changeSchema(app.folder)
    await app.start()
    await loadNewBuild(ada, app.folder)
    await click(ada, labelled('Move Dishes to Waiting'))
    await column(ada, 'Waiting', 'Dishes')
    await shows(ada, '.waits')
    await reconnect(bobLine, bob)
    await shows(bob, 'h2', 'There is a new version')
    const caches = () => bob.run(async () => (await window.caches.keys()).length)
    await expect.poll(caches, 'the old tab stores the new build').toBe(2)
    await loadNewBuild(bob, app.folder)
    await column(bob, 'Waiting', 'Dishes')
    for (const tab of [ada, bob]) await column(tab, 'To do', 'Buy soap', 'From the old tab')
  })

  await test.step('a flatmate is removed', async () => {
    await click(ada, labelled('Remove bob'))
    await shows(bob, 'h2', 'You have moved out')
    await shows(ada, '.person .name', 'ada')
    await shows(ada, `${labelled('Who does Dishes')} :checked`, 'bob (moved out)')
    await bob.press('Sign out')
    await signIn(bob, 'Bob', 'Elm Street')
    await shows(bob, 'h2', 'The door is closed')
    await bob.press('Sign out')
    await signIn(bob, 'Bob', 'Oak Lane')
    await column(bob, 'To do', 'Pack boxes')
  })
  expectNothingUncaught(ada, bob)
})

test('its rules pass their tests, and it compiles against the packed types @once', ({ app }) => {
  expect(app.npm('test')).toContain('passed')
  expect(app.npm('run', 'build')).toContain('built in')
})

test('npm run dev has the host, too @deep', async ({ app, newDevice, newTab }) => {
  await app.start('dev')
  const tab = await newTab((await newDevice()).url)
  await signIn(tab, 'Ada', 'Elm Street', 'New board')
  await add(tab, 'Dishes')
  await status(tab, 'Online')
  await shows(tab, '.waits')
  expectNothingUncaught(tab)
})
