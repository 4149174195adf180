/**
 * "A server in five minutes" of docs/reference/hosting.md, exactly as it stands there, with two
 * users.
 */
import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, type Page, test } from '@playwright/test'
import { readExamples, root } from '../examples/markdown.ts'
import { environmentIn, installNpx, startServing } from '../examples/serving.ts'

async function press(page: Page, button: string, text: string): Promise<void> {
  await page.fill('#text', text)
  await page.click(button)
}

test('a server in five minutes signs a user in, outlasts its restart, and shares a board', async ({ context }) => {
  test.slow()
  const project = realpathSync(mkdtempSync(join(tmpdir(), 'harmonydb-hosting-')))
  mkdirSync(join(project, 'node_modules'))
  symlinkSync(root, join(project, 'node_modules/harmonydb'), 'junction')
  symlinkSync(join(root, 'node_modules/zod'), join(project, 'node_modules/zod'), 'junction')
  installNpx(project)
  const script = readExamples('sh serves').find(({ place }) => place.startsWith('docs/reference/hosting.md'))!
  const stored = async (...args: readonly string[]) =>
    (
      await promisify(execFile)('npx', ['harmonydb', ...args, '--room', 'plans'], {
        cwd: project,
        env: environmentIn(project),
      })
    ).stdout
  let host = await startServing(script, project, project)
  try {
    const { origin, port } = new URL(/address +(\S+)/.exec(host.said())![1]!)
    const [ada, bob] = [await context.newPage(), await context.newPage()]
    await ada.goto(origin)
    await expect(ada.locator('#news')).toHaveText('signed in as token:ada')
    await press(ada, '#add', 'one')
    await expect(ada.locator('li')).toHaveText(['one'])

    expect(await host.stop('SIGTERM')).toBe(0)
    await press(ada, '#add', 'two')
    await expect(ada.locator('li')).toHaveText(['one', 'two'])
    const again = `${script.text.split('\n').at(-1)} --port ${port}`
    host = await startServing({ ...script, text: again }, project, project)
    await expect.poll(() => stored('scan', '--prefix', 'card'), { timeout: 60_000 }).toContain('two')

    await press(ada, '#invite', 'token:bob')
    await expect.poll(() => stored('scan', '--prefix', 'member'), { timeout: 60_000 }).toContain('bob')
    await bob.goto(`${origin}/?user=bob`)
    await expect(bob.locator('li')).toHaveText(['one', 'two'])
    await press(ada, '#remove', 'token:bob')
    await expect(bob.locator('#news')).toHaveText('your access: false')
    await press(ada, '#add', 'three')
    await expect(ada.locator('li')).toHaveText(['one', 'two', 'three'])
    await expect(bob.locator('ul')).not.toContainText('three')
  } finally {
    await Promise.all(context.pages().map(page => page.close()))
    await host.stop('SIGKILL')
    rmSync(project, { recursive: true, force: true })
  }
})
