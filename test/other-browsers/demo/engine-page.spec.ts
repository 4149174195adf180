/** All scenes of the page "Engine", by their suggested buttons. */
import { sceneIds } from '../../../demo/engine/catalog.ts'
import { startStaticSite } from '../../browser/demo/static-site.ts'
import { lessons } from '../../support/engine-lessons.ts'
import { expect, test } from '../fixtures.ts'

test('each scene teaches its lesson', async ({ newTab }) => {
  const site = await startStaticSite()
  try {
    for (const scene of sceneIds) {
      const tab = await newTab(`${site.url}engine.html?scene=${scene}`)
      const computed = () => expect.poll(() => tab.texts('[data-state=computing] h2'), { intervals: [50] }).toEqual([])
      await computed()
      for (const lesson of lessons[scene]) {
        await tab.run(() => document.querySelector<HTMLElement>('.offers .primary')!.click())
        await computed()
        await tab.run(() => {
          const position = document.querySelector<HTMLInputElement>('[data-testid=position]')!
          position.value = position.max
          position.dispatchEvent(new Event('input'))
        })
        expect(await tab.texts('.sentence')).toEqual([expect.stringMatching(lesson)])
      }
      await tab.close()
    }
  } finally {
    await site.stop()
  }
})
