/**
 * Follows docs/tutorials/game.md, and checks each "you should see". Then its players come and go in
 * ways that the page does not mention.
 */
import { expect, type Page } from '@playwright/test'
import type { Terminal } from './tutorial.ts'
import { test as base, screenshot } from './tutorial-fixtures.ts'

interface Game {
  /** The address that creates a game. */
  readonly url: string
  /** An empty tab in a new profile, whose user answers with this name. */
  newPlayer(name: string): Promise<Page>
  startBot(invitation: string): Promise<Terminal>
}

const test = base.extend<{ readonly game: Game }>({
  game: async ({ tutorial, line, newDevice }, use) => {
    await tutorial.serve(tutorial.follow('game', 1))
    tutorial.follow('game', 2)
    const [server] = tutorial.follow('game', 3, Number(new URL(line.url).port))
    const [bot] = tutorial.follow('game', 6)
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
    })
    expect(problems).toEqual([])
  },
})

const [ready, quitted] = ['Claim a cell.', 'You have quit. Reload to play again.']
const [yours, taken] = ['The cell is yours.', 'That cell is taken.']

const cells = (page: Page) => page.locator('#board button')
/** Cells count from 1, as on the page. */
const click = (page: Page, cell: number) =>
  cells(page)
    .nth(cell - 1)
    .click()
const quit = (page: Page) => page.getByRole('button', { name: 'Quit' }).click()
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
  await status(page, ready)
  return page.url()
}

async function newTab(of: Page, url: string): Promise<Page> {
  const tab = await of.context().newPage()
  await tab.goto(url)
  return tab
}

/** An expression for another handle of a page's database. */
const openAgain = `(await import('harmonydb')).openDatabase('game-' + new URLSearchParams(location.search).get('game'))`

/** The page does not show who votes. */
async function hasVoters(page: Page, count: number): Promise<void> {
  const script = `(async () => {
    const db = await ${openAgain}
    const members = db.cluster.members()
    await db.close()
    return members.filter(({ role }) => role === 'voter').length
  })()`
  await expect.poll(() => page.evaluate(script)).toBe(count)
}

test('two browsers and a bot play, wait for each other, and quit @once', async ({ game }) => {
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
    await bob.goto(invitation)
    await scores(bob, 'Ada: 1, Bob: 0')
    await click(bob, 1)
    await answers(bob, taken)
    await claim(bob, 3)
    await claim(ada, 6)
    await shown({ 3: 'Bob', 6: 'Ada' }, ada, bob)
  })

  await test.step('wait for Ada', async () => {
    await ada.close()
    await click(bob, 4)
    await status(bob, 'Waiting for Ada…')
    await bob.reload()
    await status(bob, 'Waiting for Ada…')
    await click(bob, 4)
    await answers(bob, 'Sending your move…')
    await shown({}, bob)
    ada = await newTab(ada, invitation)
    await answers(bob, yours)
    await shown({ 4: 'Bob' }, ada, bob)
  })

  await test.step('add a bot', async () => {
    const bot = await game.startBot(invitation)
    await shown({ 16: 'Bot' }, ada, bob)
    await claim(ada, 9)
    await shown({ 9: 'Ada', 15: 'Bot' }, ada, bob)
    await scores(ada, 'Ada: 3, Bob: 2, Bot: 2')
    await screenshot(ada, 'game')

    for (const page of [ada, bob]) await hasVoters(page, 3)
    await ada.close()
    await claim(bob, 7)
    await shown({ 7: 'Bob', 14: 'Bot' }, bob)
    await bot.kill()
    await status(bob, 'Waiting for Ada or Bot…')
    await game.startBot(invitation)
    await status(bob, ready)
    ada = await newTab(ada, invitation)
    await shown({}, ada)
  })

  await test.step('quit', async () => {
    const second = await newTab(ada, invitation)
    await status(second, ready)
    await quit(ada)
    for (const tab of [ada, second]) await status(tab, quitted)
    await answers(ada, '')
    await claim(bob, 8)
    await shown({ 8: 'Bob', 13: 'Bot' }, bob)

    await ada.reload()
    for (const tab of [ada, second]) await status(tab, ready)
    await claim(second, 2)
    await shown({ 2: 'Ada', 12: 'Bot' }, ada, second, bob)
    await claim(bob, 5)
    await shown({ 5: 'Bob', 11: 'Bot' }, ada, bob)
    await claim(ada, 10)
    await status(bob, 'The game is over.')
    await scores(bob, 'Ada: 5, Bob: 5, Bot: 6')
  })
})

test('three browsers have one board, through reloads and an outage @once', async ({ game, line }) => {
  test.slow()
  const names = ['Ada', 'Bob', '<i>Cy</i>']
  const players = await Promise.all(names.map(name => game.newPlayer(name)))
  const [ada, bob, cy] = players as [Page, Page, Page]
  const board: Board = { 1: 'Ada' }
  line.cut()
  const invitation = await create(ada, game)
  await claim(ada, 1)

  await test.step('a player without a server commits nothing', async () => {
    await bob.goto(invitation)
    await status(bob, 'Waiting for the other players…')
    await bob.reload()
    await click(bob, 1)
    await expect(bob.getByRole('button', { name: 'Quit' })).toBeDisabled()
    await answers(bob, 'Sending your move…')
    for (const page of [ada, bob]) await expect(page.getByText('The signalling server is down')).toBeVisible()
    line.mend()
    await answers(bob, taken)
    for (const page of [ada, bob]) await expect(page.getByText('The signalling server is down')).toBeHidden()
  })

  await test.step('a player reloads at each stage of the first join', async () => {
    await cy.goto(invitation)
    await cy.reload()
    await cells(cy).first().waitFor()
    await cy.reload()
    await status(cy, ready)
    await cy.reload()
    for (const page of players) await scores(page, 'Ada: 1, Bob: 0, <i>Cy</i>: 0')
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
    await claim(ada, 3)
    await allShow({ ...board, 3: 'Ada' }, ...players)
  })
})

test('the creator quits alone, returns, and hands the game over @once', async ({ game }) => {
  test.slow()
  const [ada, bob] = [await game.newPlayer('Ada'), await game.newPlayer('Bob')]
  const invitation = await create(ada, game)
  await claim(ada, 1)

  await test.step('before another player has joined', async () => {
    await quit(ada)
    await status(ada, quitted)
    await expect(cells(ada).first()).toBeDisabled()
    await bob.goto(invitation)
    await status(bob, 'Waiting for the other players…')
    await ada.reload()
    await scores(bob, 'Ada: 1, Bob: 0')
  })

  await test.step('while the other player is away', async () => {
    await bob.goto('about:blank')
    await quit(ada)
    await status(ada, quitted)
    await bob.goto(invitation)
    await click(bob, 2)
    await ada.reload()
    await answers(bob, yours)
    await allShow({ 1: 'Ada', 2: 'Bob' }, ada, bob)
  })

  await test.step('while the other player is online', async () => {
    await claim(ada, 3)
    await quit(ada)
    await status(ada, quitted)
    await claim(bob, 4)
    await ada.reload()
    await allShow({ 1: 'Ada', 2: 'Bob', 3: 'Ada', 4: 'Bob' }, ada, bob)
  })

  await test.step('a second game has its own board', async () => {
    await ada.goto(await create(bob, game))
    await claim(ada, 5)
    await allShow({ 5: 'Ada' }, ada, bob)
  })
})
