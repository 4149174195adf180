/** Two devices take turns, so that every byte crosses the line of one of them. */
import type { Database } from '../../../src/api/types.ts'
import type { Traffic } from '../traffic.ts'
import { budget, type collections, type Expense, type Note } from './budget.ts'

export interface Device {
  add(expenses: Expense[]): Promise<unknown>
  count(): Promise<number>
  create(note: Note): Promise<unknown>
  /** @param text With the new letter at this place. */
  type(id: string, text: string, at: number): Promise<unknown>
  read(id: string): Promise<string | undefined>
  close(): Promise<unknown>
}

export interface System {
  open(name: string): Promise<Device>
  /** In both directions, so far. */
  bytes(): number
  sleep(ms: number): Promise<unknown>
}

/** Linked peers exchange about half of this in one and a half seconds. */
const heartbeatBytes = 6000
const local = { consistency: 'local' } as const

/** @param run Lets virtual time pass. */
export const deviceOf = (db: Database<typeof collections>, run = <T>(work: Promise<T>) => work): Device => ({
  add: expenses => run(db.collections.expenses.insertMany(expenses)),
  count: () => run(db.collections.expenses.count({}, local)),
  create: note => run(db.collections.notes.insert(note)),
  type: (id, text) => run(db.draft.notes.update(id, { text }).committed),
  read: async id => (await run(db.collections.notes.get(id, local)))?.text,
  close: () => run(db.close()),
})

export async function runStory({ open, bytes, sleep }: System, records: number): Promise<Traffic> {
  const { long, photo, expenses } = budget()
  const tenth = Math.floor(records / 10)
  let device = await open('laptop')

  /** It waits for a quiet line, so a snapshot that the work has caused counts, too. */
  async function cost(work: () => Promise<unknown>): Promise<number> {
    const before = bytes()
    await work()
    for (let last = -Infinity; bytes() - last > heartbeatBytes; await sleep(1500)) last = bytes()
    return bytes() - before
  }
  async function turnOf(name: string, hasAll: () => Promise<boolean>): Promise<number> {
    await device.close()
    return cost(async () => {
      device = await open(name)
      for (let tries = 0; !(await hasAll()); await sleep(50))
        if (++tries > 2400) throw new Error(`the ${name} has not caught up`)
    })
  }
  const has = (count: number) => async () => (await device.count()) === count
  const hasNotes = async () =>
    (await device.read(long.id)) === long.text && (await device.read(photo.id)) === photo.text
  const typing = (note: Note) => async () => {
    for (let key = 0, at = note.text.length >> 1; key < 50; key++, at++) {
      note.text = `${note.text.slice(0, at)}${'quick brown fox '[key % 16]}${note.text.slice(at)}`
      await device.type(note.id, note.text, at)
    }
  }

  const add = await cost(async () => {
    for (let batch = 0; batch < 10; batch++) await device.add(expenses(tenth))
  })
  const first = await turnOf('phone', has(10 * tenth))
  await turnOf('laptop', has(10 * tenth))
  await cost(() => device.add(expenses(tenth)))
  const missed = await turnOf('phone', has(11 * tenth))
  await cost(() => device.create(long).then(() => device.create(photo)))
  for (const name of ['laptop', 'phone']) await turnOf(name, hasNotes)
  const typed = { 'type-note': await cost(typing(long)), 'type-caption': await cost(typing(photo)) }
  const keys = await turnOf('laptop', hasNotes)
  await device.close()
  return { add, 'new-device': first, missed, ...typed, 'missed-keys': keys }
}
