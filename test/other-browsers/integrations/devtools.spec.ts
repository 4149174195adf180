/** The devtools in Firefox and WebKit, as a guest and a member with a login see them. */
import { type App, taskOf } from '../../conformance/ways/app.ts'
import { startAppHost } from '../../conformance/ways/app-host.ts'
import { expect, test } from '../fixtures.ts'

for (const [rights, role, ids] of [
  ['narrow', 'Guest', ['"a"']],
  ['member', 'Member', ['"a"', '"b"']],
] as const)
  test(`the panel shows and changes what the rules allow: ${role}`, async ({ newTab, sources }) => {
    const host = await startAppHost(rights)
    try {
      const { tasks } = (host.db as unknown as App).collections
      await tasks.put(taskOf('a', 0, 'Old'))
      await tasks.put({ ...taskOf('b'), owner: 'another' })
      await host.db.put(['k', 1], 'open')
      const tab = await newTab(sources)
      const page = tab.module<typeof import('./devtools-page.ts')>('../other-browsers/integrations/devtools-page.ts')
      const shown = (selector: string) => expect.poll(async () => (await page.texts(selector)).join())
      await page.start(rights, host.address)
      await shown('header .pill').toBe(`${role}, online`)
      await shown('[data-testid=document-row] th').toBe(ids.join())
      await page.press('Edit')
      await shown('.editor h2').toBe('tasks "a"')
      await page.edit('Old', 'New')
      await shown('[data-testid=editor-result]').toBe('Saved.')
      expect(await tasks.get('a')).toEqual(taskOf('a', 0, 'New'))
      await page.press('Live queries')
      await shown('[data-testid=row]').toContain('tasks.live')
      const empty = { Timers: 'The host does not show its timers to its users.', Presence: 'No tab has set a state.' }
      for (const [name, text] of Object.entries(empty)) {
        await page.press(name)
        await shown('.empty').toBe(text)
      }
      await page.press('Keys')
      await shown('.keys').toContain(rights === 'narrow' ? 'Type a beginning that the rules allow' : '"open"')
      await page.press('Room')
      await shown('.facts').toContain(`Access${role.toLowerCase()}`)
    } finally {
      await host.close()
    }
  })
