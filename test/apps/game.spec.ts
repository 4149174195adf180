/**
 * Follows docs/tutorials/game.md, and checks each "you should see". Then its players come and go in
 * ways that the page does not mention.
 */

import { expect, type Page } from '@playwright/test'
import { findChromium } from '../browser/find-chromium.mjs'
import { expireRoomIn } from '../manual/expire-rooms.ts'
import { type Terminal, textOf } from './tutorial.ts'
import { test as base, screenshot } from './tutorial-fixtures.ts'

interface Game {
  /** The page without an invitation. */
  readonly url: string
  /** An empty tab in a new profile, whose user answers with this name. */
  newPlayer(name: string): Promise<Page>
  startBot(invitation: string): Promise<Terminal>
  stopWitness(): Promise<void>
  startWitness(): Promise<void>
  /** Lets the witness erase the game, as after 30 days. */
  expire(): Promise<void>
  /** The edit of step 6. */
  removeWitness(): void
  /** The files of the step with guest links. */
  inviteGuests(): void
}

const test = base.extend<{ readonly game: Game }>({
  game: async ({ tutorial, line, newDevice }, use) => {
    const [command] = tutorial.follow('game', 1)
    let witness = await tutorial.serve([command!])
    tutorial.follow('game', 2)
    const [server] = tutorial.follow('game', 3, Number(new URL(line.url).port))
    const [bot] = tutorial.follow('game', 5)
    const problems: string[] = []
    await use({
      url: await tutorial.start(server!).printed(/(http:\S+)\n/),
      async newPlayer(name) {
        const page = await newDevice()
        page.context().on('dialog', dialog => dialog.accept(name))
        page.context().on('weberror', problem => problems.push(`${name}: ${problem.error().message}`))
        return page
      },
      async startBot(invitation) {
        const terminal = tutorial.start(bot!.replace('INVITATION', invitation))
        await terminal.printed(/(The bot is in the game)/)
        return terminal
      },
      stopWitness: () => witness.kill(),
      async startWitness() {
        witness = await tutorial.serve([command!])
      },
      async expire() {
        await witness.kill()
        await expireRoomIn(tutorial.pathOf('witness'))
        witness = await tutorial.serve([command!])
      },
      removeWitness() {
        const [, text, changed] = /^In `page\.js`, change `(.+?)` to `(.+?)`/m.exec(textOf('game'))!
        tutorial.edit('public/page.js', file => file.replace(text!, changed!))
      },
      inviteGuests: () => void tutorial.follow('game', 7, Number(new URL(line.url).port)),
    })
    // The page shows these errors of a click itself.
    expect(
      problems.filter(problem => !/No room was created|That cell is taken|only for reading/.test(problem)),
    ).toEqual([])
  },
})

const [ready, down, expired] = ['Claim a cell.', 'The server is down. Moves will wait.', 'This game has expired.']
const [yours, taken, sending] = ['The cell is yours.', 'That cell is taken.', 'Sending your move…']

const cells = (page: Page) => page.locator('#board button')
/** Cells count from 1, as on the page. */
const click = (page: Page, cell: number) =>
  cells(page)
    .nth(cell - 1)
    .click()
const status = (page: Page, text: string) => expect(page.getByRole('status')).toHaveText(text, { timeout: 90_000 })
const answers = (page: Page, text: string | RegExp) => expect(page.getByRole('alert')).toHaveText(text)
const scores = (page: Page, text: string) => expect(page.locator('#scores')).toHaveText(text)

type Board = Record<number, string>

async function allShow(board: Board, ...pages: readonly Page[]): Promise<void> {
  const texts = Array.from({ length: 16 }, (_, at) => board[at + 1] ?? String(at + 1))
  for (const page of pages) await expect(cells(page)).toHaveText(texts)
}

async function claim(page: Page, cell: number): Promise<void> {
  await click(page, cell)
  await answers(page, yours)
}

/** Returns the invitation. */
async function create(page: Page, { url }: Game): Promise<string> {
  await page.goto(url)
  await page.getByRole('button', { name: 'New game' }).click()
  await status(page, ready)
  return page.url()
}

async function newTab(of: Page, url: string): Promise<Page> {
  const tab = await of.context().newPage()
  await tab.goto(url)
  return tab
}

/** Evaluates an expression with another handle of the page's database, `db`. */
const withDatabase = <T>(page: Page, expression: string): Promise<T> =>
  page.evaluate(`(async () => {
    const db = await (await import('harmonydb')).openRoom({ link: location.hash })
    try { return await ${expression} } finally { await db.close() }
  })()`)

const storedGames = (page: Page): Promise<number> =>
  page.evaluate(`import('harmonydb').then(async ({ listDatabases }) => (await listDatabases()).length)`)

test('two browsers and a bot play, whoever is away, and wait only for the witness @once', async ({ game }) => {
  test.slow()
  let ada = await game.newPlayer('Ada')
  const bob = await game.newPlayer('Bob')
  const invitation = await create(ada, game)
  const board: Board = {}
  const shown = (moves: Board, ...pages: readonly Page[]) => allShow(Object.assign(board, moves), ...pages)

  await test.step('create a game', async () => {
    await claim(ada, 1)
    await ada.reload()
    await shown({ 1: 'Ada' }, ada)
    await click(ada, 2)
    await answers(ada, 'Let another player move first.')
  })

  await test.step('invite a player', async () => {
    await ada.close()
    await bob.goto(invitation)
    await scores(bob, 'Ada: 1, Bob: 0')
    await click(bob, 1)
    await answers(bob, taken)
    await claim(bob, 3)
    ada = await newTab(ada, invitation)
    await shown({ 3: 'Bob' }, ada, bob)
  })

  await test.step('stop the witness', async () => {
    await game.stopWitness()
    await click(ada, 6)
    await bob.reload()
    for (const page of [ada, bob]) await status(page, down)
    await answers(ada, sending)
    await shown({}, ada, bob)
    await game.startWitness()
    await answers(ada, yours)
    await claim(bob, 4)
    await shown({ 6: 'Ada', 4: 'Bob' }, ada, bob)
  })

  await test.step('add a bot', async () => {
    const bot = await game.startBot(invitation)
    await shown({ 16: 'Bot' }, ada, bob)
    await claim(ada, 9)
    await shown({ 9: 'Ada', 15: 'Bot' }, ada, bob)
    await scores(ada, 'Ada: 3, Bob: 2, Bot: 2')
    await screenshot(ada, 'game')

    await ada.close()
    await bot.kill()
    await claim(bob, 7)
    await game.startBot(invitation)
    await shown({ 7: 'Bob', 14: 'Bot' }, bob)
  })

  await test.step('finish the game', async () => {
    ada = await newTab(ada, invitation)
    await claim(bob, 8)
    await shown({ 8: 'Bob', 13: 'Bot' }, ada, bob)
    await claim(await newTab(ada, invitation), 2)
    await shown({ 2: 'Ada', 12: 'Bot' }, ada, bob)
    await claim(bob, 5)
    await shown({ 5: 'Bob', 11: 'Bot' }, ada, bob)
    await claim(ada, 10)
    await status(bob, 'Game over.')
    await scores(bob, 'Ada: 5, Bob: 5, Bot: 6')
  })
})

test('three browsers have one board, through reloads and an outage @once', async ({ game, line }) => {
  test.slow()
  const names = ['Ada', 'Bob', '<i>Cy</i>']
  const players = await Promise.all(names.map(name => game.newPlayer(name)))
  const [ada, bob, cy] = players as [Page, Page, Page]
  const board: Board = { 1: 'Ada' }
  const invitation = await create(ada, game)
  await claim(ada, 1)

  await test.step('a player arrives while the server is down', async () => {
    line.cut()
    await bob.goto(invitation)
    await status(bob, down)
    await bob.reload()
    for (const page of [ada, bob]) await status(page, down)
    await expect(cells(bob)).toHaveCount(0)
    line.mend()
    for (const page of [ada, bob]) await status(page, ready)
    await allShow(board, bob)
  })

  await test.step('a player reloads at each stage of the first join', async () => {
    await cy.goto(invitation)
    await cy.reload()
    await expect(cy.getByRole('status')).not.toBeEmpty()
    await cy.reload()
    await status(cy, ready)
    await cy.reload()
    for (const page of players) await scores(page, '<i>Cy</i>: 0, Ada: 1, Bob: 0')
  })

  await test.step('two players claim one cell', async () => {
    await Promise.all([click(bob, 2), click(cy, 2)])
    for (const page of [bob, cy]) await answers(page, /yours|taken/)
    const told = await Promise.all([bob, cy].map(page => page.getByRole('alert').textContent()))
    expect([...told].sort()).toEqual([taken, yours])
    board[2] = names[1 + told.indexOf(yours)]!
    await allShow(board, ...players)
  })

  await test.step('all reload amid a move', async () => {
    await click(ada, 3)
    await Promise.all(players.map(page => page.reload()))
    await click(ada, 3)
    await answers(ada, /yours|taken/)
    await allShow({ ...board, 3: 'Ada' }, ...players)
  })
})

test('the address decides which game a tab shows, and neither a visit nor a failure creates one @once', async ({
  game,
}) => {
  test.slow()
  const [ada, bob] = [await game.newPlayer('Ada'), await game.newPlayer('Bob')]
  await ada.goto(game.url)
  await game.stopWitness()
  await ada.getByRole('button', { name: 'New game' }).click()
  await answers(ada, /No room was created/)
  expect(await storedGames(ada)).toBe(0)
  await game.startWitness()
  const first = await create(ada, game)
  await claim(ada, 1)
  await create(bob, game)
  await claim(bob, 2)

  // Only the fragment changes, as when Bob pastes the invitation.
  await bob.goto(first)
  await allShow({ 1: 'Ada' }, bob)
  await bob.goBack()
  await allShow({ 2: 'Bob' }, bob)
  await bob.goBack()
  await expect(cells(bob)).toHaveCount(0)
  await bob.goForward()
  await allShow({ 2: 'Bob' }, bob)
  expect(await storedGames(bob)).toBe(2)
})

test('a page that returns from the back/forward cache shows the right game, and plays on @once', async ({
  game,
  playwright,
  launchOptions,
}) => {
  const executablePath = findChromium({ isWhole: true })
  test.skip(executablePath === undefined, 'the headless shell has no such cache: install the whole Chromium')
  test.slow()
  const ada = await game.newPlayer('Ada')
  const invitation = await create(ada, game)
  // Playwright turns that cache off, and cannot use a page's locators after it has been there.
  const browser = await playwright.chromium.launch({
    ...launchOptions,
    executablePath: executablePath!,
    ignoreDefaultArgs: ['--disable-back-forward-cache'],
  })
  try {
    const bob = await browser.newPage()
    bob.on('dialog', dialog => dialog.accept('Bob'))
    const session = await bob.context().newCDPSession(bob)
    const run = async (expression: string): Promise<unknown> =>
      (await session.send('Runtime.evaluate', { expression }).catch(() => undefined))?.result.value
    const scoresAre = (text: string) =>
      expect.poll(() => run(`document.getElementById('scores')?.textContent`)).toBe(text)
    /** Returns the kind of the navigation. A poll could reach the cached page, which evicts it. */
    const navigate = async (script: string): Promise<string> => {
      const arrived = new Promise<string>(resolve =>
        session.on('Page.frameNavigated', ({ frame, type }) => frame.parentId === undefined && resolve(type)),
      )
      await run(`setTimeout(() => ${script}, 100)`)
      return arrived
    }
    const leave = () => navigate(`location = '/game.js'`)
    await session.send('Page.enable')
    await create(bob, game)
    await bob.goto(invitation)
    await scoresAre('Ada: 0, Bob: 0')

    await leave()
    await claim(ada, 1)
    expect(await navigate('history.back()')).toBe('BackForwardCacheRestore')
    await scoresAre('Ada: 1, Bob: 0')
    await run(`document.getElementById('board').children[1].click()`)
    await allShow({ 1: 'Ada', 2: 'Bob' }, ada)

    // Two steps back, the address is that of Bob's own game, but the cached page shows Ada's.
    await leave()
    await navigate('history.go(-2)')
    await scoresAre('Bob: 0')
  } finally {
    await browser.close()
  }
})

test('a player and a newcomer learn that the game has expired, and a recovery keeps the cells @once', async ({
  game,
}) => {
  test.slow()
  const [ada, bob] = [await game.newPlayer('Ada'), await game.newPlayer('Bob')]
  const invitation = await create(ada, game)
  await claim(ada, 1)
  await ada.goto('about:blank')
  await game.expire()
  await bob.goto(invitation)
  await status(bob, expired)
  await ada.goto(invitation)
  await status(ada, expired)
  await allShow({ 1: 'Ada' }, ada)

  await expect(() => withDatabase(ada, 'db.cluster.recover({ confirmDataLoss: true })')).toPass()
  await ada.reload()
  for (const page of [ada, bob]) await status(page, ready)
  await click(ada, 2)
  await answers(ada, 'Let another player move first.')
  await claim(bob, 2)
  await scores(ada, 'Ada: 1, Bob: 1')
})

test('without the witness, a player waits for a majority of the devices @once', async ({ game }) => {
  test.slow()
  game.removeWitness()
  let ada = await game.newPlayer('Ada')
  const bob = await game.newPlayer('Bob')
  const invitation = await create(ada, game)
  await claim(ada, 1)
  await bob.goto(invitation)
  await scores(bob, 'Ada: 1, Bob: 0')

  await test.step('of two devices, only the creator votes', async () => {
    await ada.close()
    await click(bob, 4)
    await status(bob, 'Waiting for Ada…')
    await bob.reload()
    await status(bob, 'Waiting for Ada…')
    await click(bob, 4)
    await answers(bob, sending)
    await allShow({ 1: 'Ada' }, bob)
    ada = await newTab(ada, invitation)
    await answers(bob, yours)
  })

  await test.step('of three, any two can play', async () => {
    const bot = await game.startBot(invitation)
    await allShow({ 1: 'Ada', 4: 'Bob', 16: 'Bot' }, ada, bob)
    const voters = `db.cluster.members().filter(({ role }) => role === 'voter').length`
    for (const page of [ada, bob]) await expect.poll(() => withDatabase(page, voters)).toBe(3)
    await ada.close()
    await claim(bob, 7)
    await scores(bob, 'Ada: 1, Bob: 2, Bot: 2')
    await bot.kill()
    await status(bob, 'Waiting for Ada or Bot…')
    await game.startBot(invitation)
    await status(bob, ready)
  })

  await test.step('a player who has left returns by the invitation', async () => {
    ada = await newTab(ada, invitation)
    await status(ada, ready)
    await withDatabase(ada, 'db.cluster.leave()')
    await claim(bob, 8)
    await ada.reload()
    await scores(ada, 'Ada: 1, Bob: 3, Bot: 3')
    await claim(ada, 2)
  })
})

test('guests play and watch while the owner is awake, and she throws a player out @once', async ({ game }) => {
  test.slow()
  game.inviteGuests()
  const [on, waiting, out] = ['The game is on.', 'Waiting for the owner…', 'You are out.']
  let ada = await game.newPlayer('Ada')
  const [bob, fan] = [await game.newPlayer('Bob'), await game.newPlayer('Fan')]
  await ada.goto(game.url)
  await ada.getByRole('button', { name: 'New game' }).click()
  await status(ada, on)
  const invitation = ada.url()
  expect(invitation).toContain('#guest1_')

  await test.step('a player moves, and a spectator cannot', async () => {
    await bob.goto(invitation)
    await fan.goto(game.url + (await ada.getByRole('link', { name: 'Link for spectators' }).getAttribute('href')))
    await claim(bob, 1)
    await allShow({ 1: 'Bob' }, ada, bob, fan)
    await click(ada, 1)
    await answers(ada, /That cell is taken/)
    await claim(ada, 2)
    await click(fan, 3)
    await answers(fan, /only for reading/)
    await allShow({ 1: 'Bob', 2: 'Ada' }, ada, bob, fan)
    await expect(bob.getByRole('button', { name: 'Throw out' })).toHaveCount(0)
  })

  const board = { 1: 'Bob', 2: 'Ada', 4: 'Bob' }
  await test.step('a move waits for the owner', async () => {
    await ada.close()
    for (const page of [bob, fan]) await status(page, waiting)
    await click(bob, 4)
    await allShow(board, bob)
    await bob.reload()
    await status(bob, waiting)
    ada = await newTab(ada, invitation)
    await allShow(board, ada, bob, fan)
  })

  await test.step('throw a player out', async () => {
    await ada.getByRole('button', { name: 'Throw out Bob' }).click()
    await status(bob, out)
    await claim(ada, 5)
    await allShow({ ...board, 5: 'Ada' }, ada, fan)
    await bob.reload()
    await status(bob, out)
    await allShow(board, bob)
  })

  await test.step('he comes back as a new visitor', async () => {
    const again = await game.newPlayer('Rob')
    await again.goto(invitation)
    await claim(again, 6)
  })
})
