/** The first tutorial's app without a network. `apps/tutorials.spec.ts` has all its steps. */
import { qualityOf } from '../../apps/app.ts'
import { expect, fill, isStored, shows, test } from '../../apps/fixtures.ts'
import { Tutorial } from '../../apps/tutorial.ts'
import type { Tab } from '../driver/tab.ts'

const lists = (tab: Tab, ...names: readonly string[]) =>
  shows(tab, 'li', ...names.map(name => expect.stringContaining(name)))

async function add(tab: Tab, name: string): Promise<void> {
  await fill(tab, '[name=name]', name)
  await tab.press('Add')
  await expect.poll(() => tab.run(() => document.querySelector<HTMLInputElement>('[name=name]')!.value)).toBe('')
}

test('the first app works offline after one visit', async ({ tarball, serve, newTab }) => {
  const tutorial = new Tutorial(tarball)
  try {
    for (const step of [1, 2, 3, 4]) tutorial.follow('first-app', step)
    await tutorial.serve(tutorial.follow('first-app', 5))
    const url = await serve(qualityOf(tutorial))
    const first = await newTab(url)
    await add(first, 'Tea')
    await isStored(first)
    await tutorial.stop()

    // Another tab shows a write only once it is on the disk.
    const second = await newTab(url)
    await lists(second, 'Tea')
    await first.close()
    await second.reload()
    await add(second, 'apples')
    await lists(second, 'apples', 'Tea')
    await lists(await newTab(url), 'apples', 'Tea')
  } finally {
    await tutorial.dispose()
  }
})
