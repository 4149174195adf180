/** The manual as `npm run docs` builds it. */
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { expect, test } from '@playwright/test'
import express from 'express'
import { root } from '../examples/markdown.ts'
import { npm } from '../support/npm.ts'

test('the site has the path, the search and the linked code', async ({ page }) => {
  test.setTimeout(300_000)
  npm(['run', 'docs'], root)
  const server = express()
    .use(express.static(join(root, 'site/dist')))
    .listen(0, '127.0.0.1')
  try {
    await once(server, 'listening')
    await page.goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}/docs/`, { waitUntil: 'networkidle' })
    await expect(page.locator('aside h2')).toHaveText(['Start', 'Guides', 'Operating', 'Reference'])
    await page.getByRole('button', { name: 'Search' }).click()
    await page.getByRole('searchbox').fill('latch coupling')
    await page.getByRole('link', { name: 'Mechanisms > Latches' }).click()
    await page.getByRole('link', { name: 'latched-pages.ts' }).click()
    await expect(page.locator('main pre')).toContainText('export')
  } finally {
    server.closeAllConnections()
    server.close()
  }
})
