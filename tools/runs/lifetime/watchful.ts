/**
 * Users who ask for the health, and make backups, while their device finds or changes its room.
 * Each change of the status starts a round, so that short steps are met, too.
 */
import { isHarmonyError } from '../../../src/base/errors.ts'
import type { SeededRandom } from '../../../src/base/random.ts'
import { decodeText } from '../../../src/base/text.ts'
import type { AppDatabase } from './app.ts'
import type { Context } from './context.ts'
import type { Device } from './device.ts'
import { anyMomentMs } from './impatience.ts'
import { isCounter, tickets } from './lookups.ts'
import { hasShownData } from './oracle/presence.ts'
import type { Page } from './page.ts'

const pollMs = 40
/** No read of a disk takes that long. */
const promptMs = 1000

/** The documents of a backup, as `collection/id`. */
async function documentsOf(db: AppDatabase, options: object): Promise<string[]> {
  let text = ''
  for await (const chunk of db.export({ ...options, format: 'jsonl' })) text += decodeText(chunk)
  // To parse the photos would take most of the time of a run.
  return text.split('\n').flatMap(line => {
    const collection = /^\{"collection":"(\w+)"/.exec(line)?.[1]
    return collection === undefined ? [] : `${collection}/${/"id":"([^"]*)"/.exec(line)?.[1]}`
  })
}

async function backUp(context: Context, device: Device, page: Page, random: SeededRandom): Promise<void> {
  const { state, viewer } = page
  if (state.type !== 'open') return
  const consistency = random.pick([undefined, undefined, 'local', 'linearizable'] as const)
  const isInRoom = () => state.db.cluster.status().room !== undefined
  const [madeMs, shown, wasInRoom] = [context.nowMs, state.view.ids, isInRoom()]
  const hasOwnData = device.isOutside || device.onConflict === 'merge'
  const call = `a ${consistency ?? 'plain'} export of ${viewer.name}`
  await context.within(60_000, documentsOf(state.db, { consistency })).then(
    has => {
      context.tell(`  ${call} has ${has.length} documents`)
      const backup = { viewer, call, madeMs, atMs: context.nowMs, shown, has, hasOwnData }
      context.history.backups.push({
        ...backup,
        isOfRoom: consistency === 'linearizable',
        // A page that has closed meanwhile has no status.
        isInRoom: wasInRoom && (page.db === undefined || isInRoom()),
      })
    },
    error => page.db === undefined || device.isEndedByLeave(error) || context.failure('export', call)(error),
  )
}

/** While a merge runs, local reads may give the former data, so they tell nothing of the room's. */
async function askForHealth(context: Context, device: Device, { db, viewer }: Page): Promise<void> {
  const isOk = (status = db?.cluster.status()) => status?.health === 'ok' && status.merge === undefined
  if (db === undefined || !isOk()) return
  const atMs = context.nowMs
  const isNew = !hasShownData(context.history, viewer.store, atMs)
  const read = db.get(tickets.key, { consistency: 'local' }).then(
    value => (isCounter(value) ? ('found' as const) : ('nothing' as const)),
    error => void (isHarmonyError(error) || context.crash(error)),
  )
  const answer = await Promise.race([read, context.sleep(promptMs).then(() => 'no answer' as const)])
  // A device that has the data may wait, too: for an import, for its storage or for another tab.
  const mayWait = !isNew || device.delays.size > 0 || device.db !== db || !isOk()
  if (answer === undefined || (answer === 'no answer' && mayWait) || (answer === 'nothing' && !isOk())) return
  context.history.reports.push({ viewer, atMs, answer })
}

const watched = new WeakSet<Device>()

/** From the first call until the end of the run. */
export function watch(context: Context, device: Device): void {
  if (!watched.has(device)) keepWatch(context, device).catch(context.crash)
  watched.add(device)
}

async function keepWatch(context: Context, device: Device): Promise<never> {
  const random = context.cluster.world.random(`the watchful user of ${device.name}`)
  let [last, dueMs, backingUp] = ['', 0, undefined as Page | undefined]
  for (; ; await context.sleep(pollMs)) {
    const [page] = device.pages
    if (page?.db === undefined || device.state === 'frozen') continue
    const { room, self, health, merge } = page.db.cluster.status()
    const step = `${[page.viewer.name, room, self, health, merge]}`
    if (step !== last) dueMs = context.nowMs + (random.chance(0.3) ? 0 : anyMomentMs(random) / 4)
    if (step !== last) askForHealth(context, device, page).catch(context.crash)
    last = step
    if (context.nowMs < dueMs || backingUp === page) continue
    const isUnderWay = merge !== undefined || device.course.type === 'rejoins'
    dueMs = isUnderWay ? context.nowMs + 500 + 3 * anyMomentMs(random) : Number.POSITIVE_INFINITY
    backingUp = page
    backUp(context, device, page, random)
      .catch(context.crash)
      .then(() => {
        if (backingUp === page) backingUp = undefined
      })
  }
}
