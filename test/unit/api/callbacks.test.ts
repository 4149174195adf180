/** The application's own functions may throw, and may call the database at once. */
import { setTimeout } from 'node:timers/promises'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { type Database, type DatabaseEvent, type OpenOptions, openDatabase } from '../../../platform/node/entry.ts'
import type { Member } from '../../../src/api/types.ts'
import { nextTurn } from '../../support/waiting.ts'

const uncaught: unknown[] = []
let others: NodeJS.UncaughtExceptionListener[] = []
const note = (error: unknown): void => void uncaught.push(error)
const opened: Database[] = []

async function openWith(options: Partial<OpenOptions>): Promise<Database> {
  const db = await openDatabase({ name: 'callbacks', storage: 'memory', ...options })
  opened.push(db)
  return db
}

// The runner counts uncaught errors as failures of its own.
beforeEach(() => {
  others = process.listeners('uncaughtException')
  process.removeAllListeners('uncaughtException')
  process.on('uncaughtException', note)
})

afterEach(async () => {
  for (const db of opened.splice(0)) await db.close()
  process.off('uncaughtException', note)
  for (const listener of others) process.on('uncaughtException', listener)
  uncaught.length = 0
})

test('an onEvent that throws is reported as uncaught, and the database opens and works', async () => {
  const events: DatabaseEvent[] = []
  const db = await openWith({
    onEvent(event) {
      events.push(event)
      throw new Error(`mine: ${event.type}`)
    },
  })
  await db.put('a', 1)
  expect(await db.get('a')).toBe(1)
  await nextTurn()
  expect(events.length).toBeGreaterThan(0)
  expect(uncaught.map(error => (error as Error).message)).toEqual(events.map(({ type }) => `mine: ${type}`))
})

test('a subscriber that throws is reported, and later changes and other subscribers still come', async () => {
  const db = await openWith({})
  const seen: number[] = []
  let calls = 0
  db.cluster.subscribe(() => {
    if (calls++ > 0) throw new Error('mine')
  })
  db.cluster.subscribe(({ lastIndex }) => seen.push(lastIndex))
  for (let i = 0; i < 3; i++) {
    await db.put('a', i)
    for (let turns = 0; turns < 1000 && db.cluster.status().lastIndex !== seen.at(-1); turns++) await nextTurn()
  }
  expect(seen.at(-1)).toBe(db.cluster.status().lastIndex)
  expect(calls).toBe(seen.length)
  expect(uncaught).toHaveLength(calls - 1)
})

test('no subscriber is called after its database has closed', async () => {
  let late = 0
  for (let i = 0; i < 20; i++) {
    const db = await openWith({})
    let isClosed = false
    db.cluster.subscribe(() => void (isClosed && late++))
    await db.put('a', i)
    await db.close()
    isClosed = true
  }
  // Timers fire in order, so this one follows each push that was due.
  await setTimeout(200)
  expect(late).toBe(0)
})

test('a subscriber is given the members', async () => {
  const db = await openWith({})
  const heard: Member[][] = []
  db.cluster.subscribe((_, members) => heard.push(members))
  expect(heard).toEqual([db.cluster.members()])
})

test('a signaling is never called in the core’s turn, and may deliver and throw as it likes', async () => {
  let isInside = true
  const called: boolean[] = []
  const db = await openWith({})
  const joining = db.cluster.join({
    room: 'r',
    secret: 'a secret of this test',
    bootstrap: true,
    signaling: {
      async connect(_room, _self, on) {
        called.push(isInside)
        return {
          send(_to, message) {
            called.push(isInside)
            on('f'.repeat(32), message)
            db.status()
            throw new Error('mine')
          },
          close() {
            throw new Error('mine')
          },
        }
      },
    },
  })
  isInside = false
  await joining
  await db.put('a', 1)
  await db.cluster.leave()
  expect(called.length).toBeGreaterThan(1)
  expect(called).not.toContain(true)
})
