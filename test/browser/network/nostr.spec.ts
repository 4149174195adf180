/** Two browsers with the built package meet at a Nostr relay on the loopback interface. */
import { expect, type Page, test } from '@playwright/test'
import { startRelay } from '../../support/nostr-relay.ts'
import { secret } from '../../support/room-secret.ts'
import { serveProgram } from '../program-site.ts'

const program = `
  import { openDatabase } from 'harmonydb'
  globalThis.db = await openDatabase({ name: 'notes', ...(location.hash === '#on-page' && { worker: false }) })`

const run = (page: Page, call: string): Promise<unknown> => page.evaluate(`db.${call}`)

test('two browsers meet at a Nostr relay, also after a reload', async ({ browser }) => {
  const { relay, url, stop } = await startRelay()
  const site = await serveProgram(program)
  const contexts = await Promise.all([browser.newContext(), browser.newContext()])
  try {
    const [first, second] = await Promise.all([contexts[0].newPage(), contexts[1].newPage()])
    await first.goto(site.url)
    await expect(first).toHaveTitle('done')
    await run(first, "put('note', 'from the first')")
    await second.goto(`${site.url}#on-page`)
    await expect(second).toHaveTitle('done')
    const link = await run(first, `cluster.share({ via: 'nostr+${url}' })`)
    await run(second, `cluster.join(${JSON.stringify(link)})`)
    expect(await run(second, "get('note')")).toBe('from the first')

    // The store remembers the link.
    await second.reload()
    await expect(second).toHaveTitle('done')
    await expect.poll(() => run(second, 'cluster.status().health')).toBe('ok')
    await run(second, "put('note', 'from the second')")
    expect([await run(first, "get('note')"), relay.invalid]).toEqual(['from the second', []])
    for (const page of [first, second]) await run(page, 'close()')
    await expect.poll(() => relay.subscribers).toBe(0)
  } finally {
    await Promise.all(contexts.map(context => context.close()))
    site.stop()
    stop()
  }
})

test('REACH6 a browser creates a room only at a relay that takes its signals', async ({ browser }) => {
  const { relay, url, stop } = await startRelay()
  const site = await serveProgram(program)
  try {
    for (const room of ['heard', 'unheard']) {
      const page = await browser.newPage()
      await page.goto(site.url)
      await expect(page).toHaveTitle('done')
      const join = (timeoutMs?: number) =>
        run(
          page,
          `cluster.join(${JSON.stringify({ room, secret, signaling: `nostr+${url}`, bootstrap: true, timeoutMs })})`,
        )
      if (room === 'heard') await join()
      else await expect(join(3000)).rejects.toThrow(/was not joined/)
      await run(page, 'close()')
      await page.close()
      relay.refusal = 'rate-limited: slow down'
    }
  } finally {
    site.stop()
    stop()
  }
})
