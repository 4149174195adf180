/** The ledger and the accounts of rooms, over a link that loses and delays messages. */
// @vitest-environment-options { "isolated": "cloudflare/ledger" }
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { Account } from '../../../platform/cloudflare/account.ts'
import { Ledger, type Question, stepBytes } from '../../../platform/cloudflare/ledger.ts'
import { openDatabase } from '../../../platform/node/entry.ts'
import { type WitnessLimits, witnessLimitsOf } from '../../../src/hosting/witness/limits.ts'

const hourMs = 3_600_000
let nowMs = 0
let databases = 0

beforeEach(() => {
  nowMs = 500_000 * hourMs
  vi.spyOn(Date, 'now').mockImplementation(() => nowMs)
  vi.spyOn(console, 'warn').mockImplementation(() => {})
})
afterEach(() => {
  vi.useRealTimers()
  vi.restoreAllMocks()
})

async function newRows() {
  const db = await openDatabase({ name: `ledger-${databases++}`, storage: 'memory' })
  onTestFinished(() => db.close())
  return db
}

type Fault = 'none' | 'question lost' | 'answer lost' | 'status 500' | 'silence'

async function newLedger(limits: Partial<WitnessLimits> = {}) {
  const rows = await newRows()
  const evicted = () => new Ledger(rows, witnessLimitsOf(limits))
  const world = {
    rows,
    ledger: evicted(),
    fault: 'none' as Fault,
    asked: [] as Question[],
    evict() {
      world.ledger = evicted()
    },
    steps: async () => (((await rows.get('total')) as number | undefined) ?? 0) / stepBytes,
    report: (id: string, steps: number, serial: number) =>
      world.ledger.answer({ type: 'report', id, bytes: steps * stepBytes, serial }),
    refusal: async (id: string, address = 'a') => (await world.ledger.answer({ type: 'newRoom', id, address })).refusal,
    async fetch(_url: string, { body, signal }: RequestInit): Promise<Response> {
      const question = JSON.parse(body as string) as Question
      world.asked.push(question)
      if (world.fault === 'silence') await new Promise(resolve => signal?.addEventListener('abort', resolve))
      if (world.fault === 'status 500') return Response.json({}, { status: 500 })
      const reply = world.fault === 'none' || world.fault === 'answer lost' ? await world.ledger.answer(question) : {}
      if (world.fault !== 'none') throw new Error(world.fault)
      return Response.json(reply)
    },
  }
  return world
}

async function newRoom(ledger: Awaited<ReturnType<typeof newLedger>>, id = 'room') {
  const rows = Object.assign(await newRows(), { exists: true })
  const alarms = {
    getAlarm: async () => room.alarmMs,
    async setAlarm(atMs: number) {
      room.alarmMs = atMs
    },
  }
  const evicted = () =>
    new Account({
      id,
      objects: { getByName: () => ledger },
      rows,
      alarms,
      databaseSize: (): number => room.databaseSize,
      onError() {},
    })
  const room = {
    rows,
    account: evicted(),
    alarmMs: null as number | null,
    bytes: 0,
    databaseSize: 0,
    stats: () => ({ bytes: room.bytes }),
    offerSpace: vi.fn(),
    async evict() {
      room.account = evicted()
      await room.account.load()
    },
    resize(steps: number): Promise<void> {
      room.bytes = steps * stepBytes
      return room.account.report(room)
    },
  }
  return room
}

describe('the ledger', () => {
  test('ignores a report that is repeated or overtaken, also after it has left memory', async () => {
    const ledger = await newLedger()
    await ledger.report('other', 10, 1)
    for (const [steps, serial] of [
      [1, 1],
      [3, 3],
      [3, 3],
      [2, 2],
      [1, 1],
    ] as const) {
      expect(await ledger.report('room', steps, serial)).toEqual({ elsewhere: 10 * stepBytes })
      ledger.evict()
    }
    expect(await ledger.steps()).toBe(13)
  })

  test('counts new rooms by address and hour, and forgets the addresses of past hours', async () => {
    const ledger = await newLedger({ newRoomsPerHourMax: 2 })
    expect([await ledger.refusal('1'), await ledger.refusal('2')]).toEqual([undefined, undefined])
    ledger.evict()
    expect(await ledger.refusal('3')).toContain('limit newRoomsPerHourMax')
    expect(await ledger.refusal('3', 'b')).toBeUndefined()
    nowMs += hourMs
    expect(await ledger.refusal('4')).toBeUndefined()
    expect(await ledger.rows.scan({ prefix: ['new'] }).toArray()).toMatchObject([
      { key: ['new', 500_001, 'a'], value: 1 },
    ])
  })

  test('keeps a step free for each new room, until it reports or a minute has passed', async () => {
    const ledger = await newLedger({ totalBytesMax: 3 * stepBytes })
    for (const id of ['1', '2', '2']) expect(await ledger.refusal(id)).toBeUndefined()
    await ledger.report('1', 1, 1)
    expect(await ledger.refusal('3')).toBeUndefined()
    expect(await ledger.refusal('4')).toContain('limit totalBytesMax')
    nowMs += 60_000
    expect(await ledger.refusal('4')).toBeUndefined()
    expect(await ledger.steps()).toBe(1)
  })
})

describe('the account of a room', () => {
  test('reports only at a new step, and waking costs no request', async () => {
    const ledger = await newLedger()
    await ledger.report('other', 10, 1)
    const room = await newRoom(ledger)
    for (const steps of [0.1, 0.5, 1, 1.1, 2]) {
      await room.resize(steps)
      await room.evict()
    }
    expect(ledger.asked).toMatchObject([{ bytes: stepBytes }, { bytes: 2 * stepBytes }])
    expect([room.account.bytesElsewhere(), room.alarmMs]).toEqual([10 * stepBytes, null])
  })

  test('reports the last size if the room changes during a report', async () => {
    const ledger = await newLedger()
    const room = await newRoom(ledger)
    await Promise.all([1, 5, 3].map(room.resize))
    expect([await ledger.steps(), ledger.asked.length]).toEqual([3, 2])
  })

  test('hears that other rooms have shrunk, and offers the space', async () => {
    const ledger = await newLedger()
    await ledger.report('other', 10, 1)
    const room = await newRoom(ledger)
    await room.resize(1)
    await ledger.report('other', 4, 2)
    await room.account.report(room, true)
    expect(room.account.bytesElsewhere()).toBe(4 * stepBytes)
    expect(room.offerSpace).toHaveBeenCalledTimes(2)
  })

  test.each(['answer lost', 'question lost', 'status 500'] as const)(
    'corrects the total after "%s", although the room is back at its former size',
    async fault => {
      const ledger = await newLedger()
      const room = await newRoom(ledger)
      await room.resize(1)
      ledger.fault = fault
      await room.resize(5)
      const late = ledger.asked.at(-1)!
      ledger.fault = 'none'
      await room.evict()
      await room.resize(1)
      await ledger.ledger.answer(late)
      expect(await ledger.steps()).toBe(1)
    },
  )

  test('backs off while the ledger is down, however many events the room has', async () => {
    const ledger = await newLedger()
    const room = await newRoom(ledger)
    ledger.fault = 'question lost'
    const seconds: number[] = []
    for (let second = 0; second < 200; second++, nowMs += 1000) {
      await room.resize(1)
      expect(await room.account.newRoomRefusal('a')).toBe('the witness cannot count its rooms now')
      seconds.push(...ledger.asked.splice(0).map(() => second))
    }
    expect(seconds).toEqual([0, 1, 3, 7, 15, 31, 63, 123, 183])
  })

  test('of an empty room tries again by alarm, ever more seldom, until the ledger answers', async () => {
    const ledger = await newLedger()
    const room = await newRoom(ledger)
    await room.resize(8)
    ledger.fault = 'question lost'
    nowMs += hourMs
    room.alarmMs = nowMs + 24 * hourMs
    await room.resize(0)
    const pauses: number[] = []
    while (room.alarmMs !== null) {
      pauses.push((room.alarmMs - nowMs) / 1000)
      nowMs = room.alarmMs
      room.alarmMs = null
      if (pauses.length === 13) ledger.fault = 'none'
      await room.evict()
      await room.resize(0)
    }
    expect(pauses).toEqual([30, 30, 60, 120, 240, 480, 960, 1920, 3840, 7680, 15_360, 21_600, 21_600])
    expect(await ledger.steps()).toBe(1 / 8)
  })

  test('gives up on a silent ledger, and leaves no timer', async () => {
    const ledger = await newLedger()
    const room = await newRoom(ledger)
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
    ledger.fault = 'silence'
    const refusal = room.account.newRoomRefusal('a')
    await vi.advanceTimersByTimeAsync(10_000)
    expect(await refusal).toBe('the witness cannot count its rooms now')
    nowMs += 10_000
    ledger.fault = 'question lost'
    await room.account.newRoomRefusal('a')
    expect([ledger.asked.length, vi.getTimerCount()]).toEqual([2, 0])
  })

  test('counts a third of its database if that is more than its bytes, also against itself', async () => {
    const ledger = await newLedger()
    const room = await newRoom(ledger)
    for (const [storedSteps, steps] of [
      [6, 2],
      [15, 5],
      [3, 2],
    ] as const) {
      room.databaseSize = storedSteps * stepBytes
      await room.resize(2)
      expect(ledger.asked.at(-1)).toMatchObject({ bytes: steps * stepBytes })
      expect(room.account.bytesElsewhere()).toBe((steps - 2) * stepBytes)
    }
  })

  test('passes on few of the uploads that the ledger refuses, and stores nothing for them', async () => {
    const ledger = await newLedger({ newRoomsPerHourMax: 0 })
    const room = await newRoom(ledger)
    room.rows.exists = false
    for (let attempt = 0; attempt < 250; attempt++, nowMs += 100) {
      expect(await room.account.newRoomRefusal('a')).toContain('limit newRoomsPerHourMax')
      await room.account.report(room, true)
    }
    expect(ledger.asked).toHaveLength(3 + 2)
    for (const { rows } of [room, ledger]) expect(await rows.scan({}).toArray()).toEqual([])
  })
})
