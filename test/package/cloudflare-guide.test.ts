/** Follows docs/rooms/witness.md with the tutorial's game, in Chromium, on `wrangler dev`. */
import { createSocket } from 'node:dgram'
import { readFileSync, writeFileSync } from 'node:fs'
import { type Browser, chromium, type Page } from 'playwright-core'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { manifestIn, packInto } from '../apps/app.ts'
import { Tutorial } from '../apps/tutorial.ts'
import { chromiumAdvice, findChromium } from '../browser/find-chromium.mjs'
import { temporaryFolder } from '../node/cli-kit.ts'
import { blocksOf, sectionOf } from '../node/cloudflare/guide.ts'
import { describeOnWorkerd } from '../node/cloudflare/workerd.ts'
import { addWrangler, wranglerFolder } from './wrangler.ts'

describeOnWorkerd('the game on Cloudflare', () => {
  const folder = temporaryFolder()
  let tarball: string
  let browser: Browser

  beforeAll(async () => {
    tarball = packInto(folder.path)
    const executablePath = findChromium()
    if (executablePath === undefined) throw new Error(chromiumAdvice)
    browser = await chromium.launch({ executablePath })
  })
  afterAll(async () => {
    await browser?.close()
    folder.remove()
  })

  /** The tutorial, and the guide's first section. */
  function prepare() {
    const game = new Tutorial(tarball)
    onTestFinished(() => game.dispose())
    const bot = [1, 2, 3, 5].flatMap(step => game.follow('game', step, 8787)).at(-1)!
    const [setUp, worker, dev, deploy] = blocksOf('Deploy the game')
    const [install, copy] = setUp!.split('\n')
    expect(install).toBe(`npm install --save-dev wrangler@${manifestIn(wranglerFolder()).version}`)
    const local = addWrangler(game.pathOf('.'))
    game.run(copy!)
    expect(readFileSync(game.pathOf('worker.js'), 'utf8')).toContain(worker!.split('\n')[1])
    const [, former, via] = /replace\s+`(.+?)` with `(.+?)`/.exec(sectionOf('Deploy the game'))!
    game.edit('public/page.js', text => text.replace(former!, via!))
    return { game, bot, serve: () => game.start(local(dev!)).printed(/Ready on (\S+)\s/), deploy: local(deploy!) }
  }

  async function player(name: string, url: string): Promise<Page> {
    const context = await browser.newContext()
    onTestFinished(() => context.close())
    context.on('dialog', dialog => dialog.accept(name))
    const page = await context.newPage()
    await page.goto(url)
    return page
  }

  const shows = (page: Page, id: string, text: string) =>
    expect.poll(() => page.locator(`#${id}`).textContent()).toBe(text)

  async function claim(page: Page, cell: number): Promise<void> {
    await page.locator('#board button').nth(cell).click()
    await shows(page, 'answer', 'The cell is yours.')
  }

  /** Returns the invitation. */
  async function createAndLeave(page: Page): Promise<string> {
    await page.getByRole('button', { name: 'New game' }).click()
    await shows(page, 'scores', 'Ada: 0')
    await claim(page, 0)
    const invitation = page.url()
    await page.goto('about:blank')
    return invitation
  }

  it('two browsers and the bot play, the browsers ask the STUN server, and the project would deploy', async () => {
    const { game, bot, serve, deploy } = prepare()
    const stun = createSocket('udp4')
    await new Promise<void>(resolve => stun.bind(0, '127.0.0.1', resolve))
    onTestFinished(() => void stun.close())
    let asked = 0
    stun.on('message', () => asked++)
    const rtc = blocksOf('Name a STUN server')[0]!.replace(/stun:[^']+/, `stun:127.0.0.1:${stun.address().port}`)
    expect(rtc).not.toContain('cloudflare')
    game.edit('public/page.js', text =>
      text.replace('\n\n', `\n${rtc}\n`).replaceAll('openRoom({ ', 'openRoom({ rtc, '),
    )

    const ada = await player('Ada', await serve())
    const invitation = await createAndLeave(ada)
    const bob = await player('Bob', invitation)
    await claim(bob, 1)
    await ada.goto(invitation)
    await shows(ada, 'scores', 'Ada: 1, Bob: 1')
    await expect.poll(() => asked).toBeGreaterThan(0)
    game.start(bot.replace('INVITATION', invitation))
    for (const page of [ada, bob]) await shows(page, 'scores', 'Ada: 1, Bob: 1, Bot: 1')
    game.run(deploy)
  })

  it('with a login, only a player who has signed in gets the game', async () => {
    const { game, serve } = prepare()
    writeFileSync(game.pathOf('worker.js'), blocksOf('Admit only your users')[0]!)
    writeFileSync(game.pathOf('.dev.vars'), 'PASSES=of-ada,of-bob')
    const url = await serve()
    const invitation = await createAndLeave(await player('Ada', `${url}/api/login?pass=of-ada`))

    const bob = await player('Bob', invitation)
    await shows(bob, 'state', 'The server is down. Moves will wait.')
    expect(await bob.locator('#board button').count()).toBe(0)
    expect((await bob.goto(`${url}/api/login?pass=guessed`))?.status()).toBe(401)

    await bob.goto(`${url}/api/login?pass=of-bob${new URL(invitation).hash}`)
    await claim(bob, 1)
    await shows(bob, 'scores', 'Ada: 1, Bob: 1')
    const diagnosis = await bob.evaluate<{ checks: unknown[] }>(
      `import('harmonydb').then(it => it.openRoom({ link: location.hash })).then(db => db.cluster.diagnose())`,
    )
    expect(diagnosis.checks).toContainEqual(expect.objectContaining({ step: 'upgrade', result: 'ok' }))
  })
})
