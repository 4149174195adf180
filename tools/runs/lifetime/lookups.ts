/**
 * Reads and transactions that look for what no user of the room deletes: the first shared note, and
 * a counter of tickets. A screen keeps its values through a gap, but these calls fall into it.
 */
import { isHarmonyError } from '../../../src/base/errors.ts'
import type { SeededRandom } from '../../../src/base/random.ts'
import { type AppDatabase, sharedNotes } from './app.ts'
import type { Context } from './context.ts'
import type { Device } from './device.ts'
import { hasShownData } from './oracle/presence.ts'

export const tickets = { key: 'tickets', first: 500 } as const

export const isCounter = (value: unknown): boolean => typeof value === 'number' && value >= tickets.first
const [noteId] = sharedNotes

/** Resolves with whether it has found the counter. */
export const takeTicket = (db: AppDatabase): Promise<boolean> =>
  db.transaction(async tx => {
    const last = await tx.get<number>(tickets.key)
    tx.put(tickets.key, (last ?? 0) + 1)
    return isCounter(last)
  })

type Options = { readonly consistency: 'local' | 'linearizable' }

/** Each resolves with whether it has found its data. */
const calls: Readonly<Record<string, (db: AppDatabase, options: Options) => Promise<boolean>>> = {
  get: async (db, options) => isCounter(await db.get(tickets.key, options)),
  scan: async (db, options) =>
    isCounter((await db.scan({ start: tickets.key, end: `${tickets.key}~` }, options).toArray())[0]?.value),
  find: async (db, options) => (await db.collections.notes.find({}, options)).some(({ id }) => id === noteId),
  transaction: takeTicket,
}

async function lookUp(context: Context, device: Device, random: SeededRandom): Promise<void> {
  const [page] = device.pages
  const { history, nowMs: madeMs } = context
  if (page?.db === undefined || device.state === 'frozen' || !hasShownData(history, page.viewer.store, madeMs)) return
  const [name, run] = random.pick(Object.entries(calls))
  const consistency = random.pick(['local', 'linearizable'] as const)
  const call = name === 'transaction' ? 'a transaction' : `a ${consistency} ${name}`
  const { viewer } = page
  await run(page.db, { consistency }).then(
    isFound => history.lookups.push({ viewer, call, madeMs, atMs: context.nowMs, isFound }),
    error => {
      if (!isHarmonyError(error)) context.crash(error)
      else if (!device.isEndedByLeave(error)) context.failure('call', `${call} of ${viewer.name}`)(error)
    },
  )
}

/**
 * All devices make such calls until the work ends. The pauses grow with the time since its start,
 * so that a gap is met on a fast line and on a slow one.
 */
export async function withLookups<T>(
  { context, devices, random }: { context: Context; devices: readonly Device[]; random: SeededRandom },
  work: () => Promise<T>,
): Promise<T> {
  const [own, fromMs] = [random.fork(), context.nowMs]
  let isOver = false
  const look = async (): Promise<void> => {
    while (!isOver) {
      for (const device of devices) lookUp(context, device, own).catch(context.crash)
      await context.sleep(Math.min(3000, Math.max(5, (context.nowMs - fromMs) / 8)))
    }
  }
  look().catch(context.crash)
  try {
    return await work()
  } finally {
    isOver = true
  }
}
