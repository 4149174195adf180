/**
 * Opens, closes, kills and cuts off tabs of the cluster page in a seeded order. After each step,
 * what every page says must agree with what was done to the tabs, and with a real write.
 * `DEMO_SEEDS=1-20 DEMO_STEPS=15` runs more. A seed fixes the steps, but not the browser's timing.
 */
import { type BrowserContext, expect, test } from '@playwright/test'
import * as fc from 'fast-check'
import { type DemoSite, DemoTab, startSite } from './demo-kit.ts'

/** By default: open three tabs, close one, kill one, and cut off the last. */
const [firstSeed = 3, lastSeed = firstSeed] = (process.env.DEMO_SEEDS ?? '3').split('-').map(Number)
const stepCount = Number(process.env.DEMO_STEPS ?? 6)
const tabsMax = 4
const often = { intervals: [250], timeout: 60_000 }

interface Visit {
  readonly tab: DemoTab
  state: 'open' | 'cut' | 'dead' | 'closed'
}

let site: DemoSite
test.describe.configure({ mode: 'parallel' })
test.beforeAll(async () => {
  site = await startSite()
})
test.afterAll(() => site.stop())

const isAlive = ({ state }: Visit): boolean => state === 'open' || state === 'cut'

function possibleSteps(context: BrowserContext, visits: Visit[]): [name: string, take: () => Promise<unknown>][] {
  const steps: ReturnType<typeof possibleSteps> = []
  const open = async () => visits.push({ tab: await DemoTab.open(context, `${site.url}cluster.html`), state: 'open' })
  const alive = visits.filter(isAlive).length
  // Most steps take a tab away, so this one weighs more.
  for (let free = tabsMax - alive; free > 0; free--) steps.push(['open', open], ['open', open])
  visits.forEach((visit, i) => {
    const add = (name: string, state: Visit['state'], act: () => Promise<void>) =>
      steps.push([`${name} ${i}`, () => act().then(() => (visit.state = state))])
    if (!isAlive(visit)) return
    add('close', 'closed', () => visit.tab.page.close())
    add('kill', 'dead', () => visit.tab.click('kill'))
    if (visit.state === 'cut') add('reconnect', 'open', () => visit.tab.click('cut'))
    else add('cut', 'cut', () => visit.tab.click('cut'))
  })
  return steps
}

/** All that a page says, at one moment. */
const read = ({ tab }: Visit) =>
  tab.page.evaluate(() => {
    const part = (id: string) => document.querySelector<HTMLElement>(`[data-testid="${id}"]`)!
    const room = part('room-panel').firstElementChild?.shadowRoot
    return {
      id: part('peer-id').dataset.id,
      label: part('health').textContent,
      leader: part('leader').dataset.id ?? '',
      term: part('term').textContent,
      writes: document.querySelector<HTMLElement>('[data-work="writes"]')!.dataset.works,
      summary: room?.querySelector('[data-testid="member-count"]')?.textContent ?? '',
      rows: Array.from(room?.querySelectorAll<HTMLElement>('[data-testid="member"]') ?? [], row => ({
        id: row.dataset.id!,
        isReached: row.dataset.state === 'connected',
        isClosed: row.textContent!.includes('closed'),
        leads: row.dataset.leader === 'true',
      })),
    }
  })

/** What the pages say against the facts. It takes them a moment to notice a step. */
async function untruths(visits: readonly Visit[]): Promise<string[]> {
  const shown = visits.filter(({ state }) => state !== 'closed')
  const pages = await Promise.all(shown.map(async visit => ({ ...(await read(visit)), state: visit.state })))
  const stateOf = (id: string) => pages.find(page => page.id === id && page.state !== 'dead')?.state ?? 'closed'
  const isWhole = pages.every(({ state }) => state !== 'cut')
  return pages.flatMap(page => {
    const { state, label, leader, writes, summary, rows } = page
    const wrong = {
      'has not opened': page.id === undefined,
      'is dead, and names a leader': state === 'dead' && (leader !== '' || rows.some(row => row.leads)),
      'is dead, and offers writes': state === 'dead' && writes !== 'no',
      // A new tab that has written while the room was cut off has data of its own.
      'has not recovered': state === 'open' && isWhole && label !== 'Healthy' && label !== 'Conflict',
      'shows a closed tab as open': rows.some(row => stateOf(row.id) === 'closed' && row.isReached && !row.isClosed),
      'shows an open tab as closed': rows.some(row => stateOf(row.id) !== 'closed' && row.isClosed),
      'reaches across a cut': rows.some(row => row.isReached && (state === 'cut' || stateOf(row.id) === 'cut')),
      'needs an absent tab':
        writes === 'yes' && rows.some(({ id }) => stateOf(id) !== state && summary.includes(id.slice(0, 8))),
      'contradicts its room panel': writes === 'yes' && /cannot write|wait/.test(summary),
    }
    return Object.entries(wrong).flatMap(([what, holds]) => (holds ? [`${what}: ${JSON.stringify(page)}`] : []))
  })
}

/** A write counts only if the page said the same before and after it. */
async function compareWithWrite(visit: Visit): Promise<void> {
  const { tab } = visit
  for (;;) {
    const before = await read(visit)
    await tab.part('put-key').fill('probe')
    await tab.part('put-value').fill('1')
    await tab.part('put-button').dispatchEvent('click')
    await expect(tab.part('result')).toHaveAttribute('data-kind', /done|refused/)
    const isDone = (await tab.part('result').getAttribute('data-kind')) === 'done'
    if (isDone === (before.writes === 'yes')) return
    // The answer may overtake the news of an election.
    const message = `${await tab.part('result').textContent()}, but the page says ${JSON.stringify(before)}`
    await expect.poll(() => read(visit), { message, timeout: 5_000 }).not.toEqual(before)
  }
}

for (let seed = firstSeed; seed <= lastSeed; seed++)
  test(`every page tells the truth after each step of seed ${seed}`, async ({ context }) => {
    test.setTimeout(stepCount * often.timeout)
    const visits: Visit[] = []
    const taken: string[] = []
    for (const draw of await fc.sample(fc.noBias(fc.nat()), { seed, numRuns: stepCount })) {
      const steps = possibleSteps(context, visits)
      const [name, take] = steps[draw % steps.length]!
      taken.push(name)
      await test.step(taken.join(', '), async () => {
        await take()
        await expect.poll(() => untruths(visits), often).toEqual([])
        await Promise.all(visits.filter(isAlive).map(compareWithWrite))
      })
    }
  })
