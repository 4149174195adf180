/**
 * Transfer of a snapshot: the pieces from its source are bounded, and its sink ends up with the
 * same data.
 */
import { describe, expect, it, vi } from 'vitest'
import { World } from '../../../../platform/simulation/world.ts'
import { ByteWriter } from '../../../../src/base/byte-codec.ts'
import { crc32c } from '../../../../src/base/checksum.ts'
import { HarmonyError } from '../../../../src/base/errors.ts'
import { clusterId, groupId, index, type PeerId, peerId, term, timestamp } from '../../../../src/base/ids.ts'
import { type ReceivedSnapshot, SnapshotSink } from '../../../../src/engine/raft-group/snapshot/sink.ts'
import { SnapshotSource } from '../../../../src/engine/raft-group/snapshot/source.ts'
import {
  isStillNeeded,
  type SnapshotAsk,
  type SnapshotPiece,
  stillNeeded,
} from '../../../../src/engine/raft-group/snapshot/wire.ts'
import { encodeMetadata } from '../../../../src/engine/raft-group/state-machine/apply-metadata.ts'
import { noDecisionRecords } from '../../../../src/engine/raft-group/state-machine/decision-records.ts'
import type { Change } from '../../../../src/engine/storage/engine.ts'
import { MemoryEngine } from '../../../../src/engine/storage/memory-engine.ts'
import type { LogFile } from '../../../../src/platform.ts'
import { configurationOf } from '../model-node.ts'

const pieceBytesMax = 1000
const [here, there] = ['1', '2'].map(digit => peerId(digit.repeat(32))) as [PeerId, PeerId]
const rowBytes = 60
const cluster = clusterId('c'.repeat(32))

/** In the format of `raft-group/versioned.ts`. */
function stored(length: number): Uint8Array {
  const value = new Uint8Array(length)
  value[0] = 1
  return value
}

const rowsOf = (...keys: number[]): Uint8Array => {
  const writer = new ByteWriter(64)
  for (const key of keys) writer.bytes(Uint8Array.of(key)).bytes(stored(20))
  return writer.finish()
}
const other = rowsOf(9)

/** A metadata of at least this many bytes, and not many more. */
function noteOf(atLeast: number, of = cluster, applied = 7): Uint8Array {
  for (let length = 0; ; length++) {
    const keys = length === 0 ? [] : [['k'.repeat(length), { type: 'stale' }] as const]
    const metadata = encodeMetadata({
      cluster: of,
      applied: index(applied),
      timestamp: timestamp(9),
      everWritten: true,
      dissolved: false,
      fingerprint: 1,
      sessions: { sessions: [], keys },
      idle: { behind: index(0), writes: [] },
      prepared: { kept: [], decided: [] },
      decisionRecords: noDecisionRecords,
    })
    if (metadata.length >= atLeast) return metadata
    length += Math.max(0, Math.floor((atLeast - metadata.length) / 2) - 1)
  }
}

interface Sent {
  readonly pieces: readonly SnapshotPiece[]
  readonly sent: Uint8Array
  readonly metadata: Uint8Array | undefined
  readonly keys: number
}

function travel(noteBytes: number, rows: number): Sent {
  const world = new World(noteBytes + rows)
  const { platform, directory } = world.process('p')
  const { clock } = platform
  const engine = new MemoryEngine()
  const changes = Array.from({ length: rows }, (_, i): Change => {
    return { key: Uint8Array.of(1, i >> 8, i & 0xff), value: stored(rowBytes) }
  })
  engine.update(
    () => ({ changes, result: undefined }),
    index(7),
    () => {},
  )
  const metadata = noteOf(noteBytes)
  const pieces: SnapshotPiece[] = []
  let received: ReceivedSnapshot | undefined
  const onFatal = (error: unknown): void => {
    throw error
  }
  const source = new SnapshotSource({
    engine,
    clock,
    pieceBytesMax,
    random: () => 9,
    describe: () => ({ base: { index: index(7), term: term(1), configuration: configurationOf([1]) }, metadata }),
    writing: () => false,
    shortestMs: () => 0,
    reaches: () => true,
    overdue: () => false,
    send: (_, piece) => {
      const late = pieces.at(-1)
      pieces.push(piece)
      clock.soon(() => {
        // A duplicate, and a piece of another snapshot: neither was requested.
        if (late !== undefined) sink.arrived(late)
        if (piece.after !== undefined) sink.arrived({ ...piece, snapshot: 8, rows: other, crc: crc32c(other) })
        sink.arrived(piece)
      })
    },
    onFatal,
  })
  const sink: SnapshotSink = new SnapshotSink({
    bulkBytesFrom: () => 0,
    marginMs: () => 0,
    clock,
    directory,
    group: groupId(0),
    cluster,
    leader: () => here,
    wants: () => true,
    send: (_, ask) => clock.soon(() => source.asked(there, ask)),
    received: snapshot => {
      received = snapshot
    },
    refused: onFatal,
    onFatal,
  })
  sink.needed()
  expect(world.runUntil(() => received !== undefined, 60_000)).toBe(true)
  let keys = 0
  let ended = false
  const next = (): void =>
    received?.next(read => {
      if (!read.ok) throw read.error
      keys += read.value?.length ?? 0
      if (read.value === undefined) ended = true
      else clock.soon(next)
    })
  next()
  expect(world.runUntil(() => ended, 60_000)).toBe(true)
  return {
    pieces,
    sent: metadata,
    metadata: received === undefined ? undefined : encodeMetadata(received.metadata),
    keys,
  }
}

describe('a snapshot in transit', () => {
  for (const noteBytes of [10, pieceBytesMax - 1, pieceBytesMax, pieceBytesMax + 1, 10 * pieceBytesMax + 7]) {
    for (const rows of [0, 1, 100]) {
      it(`of ${noteBytes} bytes beside the keys, and ${rows} keys`, () => {
        const { pieces, sent, metadata, keys } = travel(noteBytes, rows)
        expect(metadata).toEqual(sent)
        expect(sent.length - noteBytes).toBeLessThan(100)
        expect(keys).toBe(rows)
        // The last part of the metadata comes with at least one row.
        for (const piece of pieces)
          expect((piece.metadata?.length ?? 0) + piece.rows.length).toBeLessThan(pieceBytesMax + 2 * rowBytes)
      })
    }
  }

  it('is requested at growing intervals without an answer, and soon from another leader', () => {
    const world = new World(1)
    const { platform, directory } = world.process('p')
    const { clock } = platform
    let leader = here
    const asked: PeerId[] = []
    const sink = new SnapshotSink({
      bulkBytesFrom: () => 0,
      marginMs: () => 0,
      clock,
      directory,
      group: groupId(0),
      cluster,
      leader: () => leader,
      wants: () => true,
      send: (to, ask) => void (isStillNeeded(ask) || asked.push(to)),
      received: () => {},
      refused: () => {},
      onFatal: () => {},
    })
    const tick = (): void => {
      sink.tick()
      clock.after(50, tick)
    }
    sink.needed()
    tick()
    world.run(60_000)
    expect(asked.length).toBeGreaterThan(4)
    expect(asked.length).toBeLessThan(8)
    leader = there
    world.run(2100)
    expect(asked.at(-1)).toBe(there)
  })

  it('is not requested again while data arrive, unless they are too many to be a piece, or the leader changes', () => {
    const world = new World(1)
    const { sink, asks, state } = sinkOf(world, () => world.nowMs * 1000)
    const requests = (): number => asks.filter(ask => !isStillNeeded(ask)).length
    sink.needed()
    world.run(30_000)
    expect(requests()).toBe(1)
    expect(asks.filter(isStillNeeded)).toHaveLength(7)
    world.run(10_000)
    expect(requests()).toBe(2)
    state.leader = there
    world.run(2100)
    expect(requests()).toBe(3)
  })

  it('SNAP3: continues where it was when two of three pieces are lost', () => {
    const world = new World(3)
    const { source, sent } = sourceOf(world)
    const { sink, asks, received } = sinkOf(world)
    const snapshots = new Set<number>()
    let count = 0
    sink.needed()
    while (received.length === 0 && world.nowMs < 600_000) {
      for (const ask of asks.splice(0)) source.asked(there, ask)
      for (const piece of sent.splice(0)) {
        snapshots.add(piece.snapshot)
        if (++count % 3 === 0) sink.arrived(piece)
      }
      world.run(50)
    }
    expect([received.length, snapshots.size]).toEqual([1, 1])
  })

  it('is requested at once over a new link, and when there is a leader again', () => {
    const world = new World(2)
    const { sink, asks, state } = sinkOf(world)
    sink.needed()
    expect(asks).toHaveLength(1)
    sink.linked(there)
    expect(asks).toHaveLength(1)
    sink.linked(here)
    expect(asks).toHaveLength(2)
    state.leader = undefined
    world.run(5000)
    expect(asks).toHaveLength(2)
    state.leader = there
    world.run(60)
    expect(asks).toHaveLength(3)
    // A peer that needs no snapshot requests none.
    sink.end()
    sink.linked(there)
    expect(asks).toHaveLength(3)
  })
})

const at = { index: index(7), term: term(1), configuration: configurationOf([1]) }

function sourceOf(world: World, rows = 50) {
  const { clock } = world.process('p').platform
  const sent: SnapshotPiece[] = []
  const engine = new MemoryEngine()
  const changes = Array.from(
    { length: rows },
    (_, i): Change => ({ key: Uint8Array.of(1, i), value: stored(rowBytes) }),
  )
  engine.update(
    () => ({ changes, result: undefined }),
    index(7),
    () => {},
  )
  const state = { logs: 0, number: 8, writing: false, shortestMs: 0, pieceMs: 0 }
  let blockedMs = 0
  const source: SnapshotSource = new SnapshotSource({
    engine,
    clock: {
      now: () => clock.now() + blockedMs,
      wall: () => clock.wall(),
      after: (delayMs, run) => clock.after(delayMs, run),
      soon: run => clock.soon(run),
    },
    shortestMs: () => state.shortestMs,
    pieceBytesMax,
    random: () => ++state.number,
    describe: () => ({ base: at, metadata: noteOf(100) }),
    writing: () => state.writing,
    reaches: () => true,
    overdue: (_, times) => state.logs > times,
    send: (_, piece) => {
      blockedMs += state.pieceMs
      sent.push(piece)
    },
    onFatal: error => {
      throw error
    },
  })
  const tick = (): void => {
    source.tick()
    clock.after(50, tick)
  }
  tick()
  return { source, sent, state }
}

function sinkOf(world: World, bulkBytesFrom = (): number => 0, marginMs = 0) {
  const { platform, directory } = world.process('p')
  const { clock } = platform
  const asks: SnapshotAsk[] = []
  const received: ReceivedSnapshot[] = []
  const refused: string[] = []
  const state: { leader: PeerId | undefined } = { leader: here }
  const sink = new SnapshotSink({
    bulkBytesFrom,
    marginMs: () => marginMs,
    clock,
    directory,
    group: groupId(0),
    cluster,
    leader: () => state.leader,
    wants: () => true,
    send: (_, ask) => asks.push(ask),
    received: snapshot => received.push(snapshot),
    refused: problem => refused.push(problem),
    onFatal: error => {
      throw error
    },
  })
  const tick = (): void => {
    sink.tick()
    clock.after(50, tick)
  }
  tick()
  return { sink, asks, received, refused, state }
}

const pieceWith = (rows: Uint8Array, more: Partial<SnapshotPiece> = {}): SnapshotPiece => {
  return { snapshot: 3, base: at, after: undefined, last: true, metadata: noteOf(0), rows, crc: crc32c(rows), ...more }
}

describe('a snapshot on a far line', () => {
  /** Carries all asks, and then all pieces, every 100 ms. Returns how many pieces each turn had. */
  function turns(how: { ask?(ask: SnapshotAsk): SnapshotAsk; linkBreaksIn?: number } = {}): number[] {
    const world = new World(3)
    const { source, sent } = sourceOf(world, 200)
    const { sink, asks, received } = sinkOf(world, undefined, 150)
    const counts: number[] = []
    sink.needed()
    while (received.length === 0 && counts.length < 100) {
      for (const ask of asks.splice(0)) source.asked(there, how.ask?.(ask) ?? ask)
      world.run(50)
      const pieces = sent.splice(0)
      const breaks = counts.push(pieces.length) === how.linkBreaksIn
      for (const piece of pieces.slice(0, breaks ? 1 : undefined)) sink.arrived(piece)
      if (breaks) {
        // The request that followed that piece is lost, too.
        asks.length = 0
        sink.linked(here)
      }
      world.run(50)
    }
    return counts
  }
  const sum = (counts: readonly number[]): number => counts.reduce((a, b) => a + b)
  const oneByOne = (): number[] => turns({ ask: ask => ({ ...ask, window: { pieces: 1, continues: false } }) })

  it('has several pieces on their way, each of them once', () => {
    const counts = turns()
    expect(counts.slice(0, 2)).toEqual([1, 4])
    expect(sum(counts)).toBe(oneByOne().length)
  })

  it('repeats only the pieces that were lost with a link, and does not wait for them', () => {
    const counts = turns({ linkBreaksIn: 2 })
    expect(counts).not.toContain(0)
    expect(sum(counts)).toBe(oneByOne().length + 3)
  })
})

describe('a source that is asked for eight pieces', () => {
  function asked(given: Partial<ReturnType<typeof sourceOf>['state']>) {
    const world = new World(3)
    const { source, sent, state } = sourceOf(world, 200)
    source.asked(there, { snapshot: 0, after: undefined })
    const { snapshot } = sent.pop()!
    Object.assign(state, given)
    source.asked(there, { snapshot, after: Uint8Array.of(1, 0), window: { pieces: 8, continues: false } })
    return { world, source, sent }
  }

  it('sends quick ones at once', () => {
    expect(asked({ pieceMs: 9 }).sent).toHaveLength(8)
  })

  it.each([
    { writing: false, restMs: 10 },
    { writing: true, restMs: 60 },
  ])('rests for $restMs ms after each slow one (writing: $writing)', ({ writing, restMs }) => {
    const { world, sent } = asked({ pieceMs: 30, writing })
    world.runUntil(() => sent.length > 0, 1000)
    for (let count = 1; count < 8; count++) {
      world.run(restMs - 1)
      expect(sent).toHaveLength(count)
      world.runUntil(() => sent.length > count, 5)
    }
    world.run(1000)
    expect(sent).toHaveLength(8)
  })

  it('sends no more if it is stopped while it rests', () => {
    const { world, source, sent } = asked({ pieceMs: 30 })
    source.stop()
    world.run(1000)
    expect(sent).toHaveLength(1)
  })

  it.each([
    { writing: true, shortestMs: 1, pieces: 1 },
    { writing: false, shortestMs: 1, pieces: 8 },
    { writing: true, shortestMs: 100, pieces: 8 },
    { writing: true, shortestMs: 0, pieces: 8 },
  ])('sends $pieces at a round trip of $shortestMs ms (writing: $writing)', ({ pieces, ...state }) => {
    const { world, sent } = asked(state)
    world.run(1000)
    expect(sent).toHaveLength(pieces)
  })
})

describe('an arriving piece', () => {
  /** The sink has written a first piece to `file`. `next` passes it the second one. */
  function begun() {
    const world = new World(3)
    const { directory } = world.process('p')
    const openLog = directory.openLog.bind(directory)
    const files: LogFile[] = []
    vi.spyOn(directory, 'openLog').mockImplementation((name, done) =>
      openLog(name, opened => {
        if (opened.ok) files.push(opened.value)
        done(opened)
      }),
    )
    const { sink, asks } = sinkOf(world)
    sink.needed()
    sink.arrived(pieceWith(rowsOf(1), { last: false }))
    world.runUntil(() => asks.length === 2, 1000)
    const next = (): void =>
      sink.arrived(pieceWith(rowsOf(2), { after: Uint8Array.of(1), metadata: undefined, last: false }))
    return { world, file: files[0]!, asks, next }
  }

  it('is not synced if the file has taken it', () => {
    const { file, asks, next } = begun()
    const sync = vi.spyOn(file, 'sync')
    next()
    expect(asks).toHaveLength(3)
    expect(sync).not.toHaveBeenCalled()
  })

  it('is synced before the next request if the file only holds it in memory', () => {
    const { world, file, asks, next } = begun()
    vi.spyOn(file, 'isWritten', 'get').mockReturnValue(false)
    next()
    expect(asks).toHaveLength(2)
    expect(world.runUntil(() => asks.length === 3, 1000)).toBe(true)
  })

  it('is fatal if there was no space for it', () => {
    const { file, next } = begun()
    vi.spyOn(file, 'isWritten', 'get').mockReturnValue(false)
    vi.spyOn(file, 'sync').mockImplementation(done => done(new HarmonyError('QUOTA', 'no space')))
    expect(next).toThrow('no space')
  })
})

describe('a retained snapshot', () => {
  it('is kept until its receiver has installed it, and not much longer', () => {
    const world = new World(3)
    const { source, sent } = sourceOf(world)
    const { sink, asks, received } = sinkOf(world)
    const { clock } = world.process('p').platform
    const carry = (): void => {
      for (const ask of asks.splice(0)) source.asked(there, ask)
      for (const piece of sent.splice(0)) sink.arrived(piece)
      clock.after(5, carry)
    }
    carry()
    sink.needed()
    expect(world.runUntil(() => received.length > 0, 10_000)).toBe(true)
    // The installation takes two minutes.
    for (let second = 0; second < 120; second++) {
      world.run(1000)
      expect(source.holds?.index, `second ${second}`).toBe(7)
    }
    sink.end()
    world.run(20_000)
    expect(source.holds).toBeUndefined()
    // A message that a released snapshot is still needed does not start a new one.
    source.asked(there, stillNeeded(9))
    world.run(100)
    expect(source.holds).toBeUndefined()
    expect(sent).toEqual([])
  })

  it('is sent for at most half of the time while clients write, and without pauses otherwise', () => {
    for (const writing of [true, false]) {
      const world = new World(5)
      const { source, sent, state } = sourceOf(world)
      state.writing = writing
      source.asked(there, { snapshot: 0, after: undefined })
      expect(sent).toHaveLength(1)
      /** Time until the requested piece arrives. */
      const waitedMs = (wayMs: number): number => {
        world.run(wayMs)
        const before = sent.length
        source.asked(there, { snapshot: sent[0]!.snapshot, after: Uint8Array.of(1, sent.length) })
        const askedMs = world.nowMs
        expect(world.runUntil(() => sent.length > before, 1000)).toBe(true)
        return world.nowMs - askedMs
      }
      for (const wayMs of [10, 40, 100, 2000]) {
        const waited = waitedMs(wayMs)
        const least = writing ? Math.min(100, wayMs) : 0
        expect(waited, `${wayMs} ms`).toBeGreaterThanOrEqual(least)
        // Simulated timers are late, like all timers.
        expect(waited, `${wayMs} ms`).toBeLessThan(least + 3)
      }
    }
  })

  it('is released when the log has grown too far past it, and its receiver restarts with a newer one', () => {
    const world = new World(4)
    const { source, sent, state } = sourceOf(world)
    source.asked(there, { snapshot: 0, after: undefined })
    source.asked(there, { snapshot: 9, after: Uint8Array.of(1, 5) })
    expect(sent.map(({ snapshot }) => snapshot)).toEqual([9, 9])
    state.logs = 2
    world.run(200)
    expect(source.holds).toBeUndefined()
    state.logs = 0
    source.asked(there, { snapshot: 9, after: Uint8Array.of(1, 9) })
    expect(sent.at(-1)).toMatchObject({ snapshot: 10, after: undefined })
    expect(sent.at(-1)?.metadata).toBeDefined()
  })

  it('may retain twice as much log after each one that was released early, up to sixteen times, until requests stop', () => {
    const world = new World(6)
    const { source, sent, state } = sourceOf(world)
    const least = (): number => {
      for (state.logs = 1; state.logs < 20; state.logs++) {
        source.asked(there, { snapshot: 0, after: undefined })
        world.run(100)
        if (source.holds === undefined) return state.logs - 1
      }
      throw new Error('it is never let go')
    }
    expect([1, 2, 3, 4, 5, 6, 7].map(least)).toEqual([1, 2, 4, 8, 16, 16, 16])
    state.logs = 0
    source.asked(there, { snapshot: 0, after: undefined })
    world.run(16_000)
    expect(source.holds).toBeUndefined()
    expect(least()).toBe(1)
    expect(sent.length).toBeGreaterThan(60)
  })
})

describe('an invalid snapshot from a broken or hostile leader', () => {
  const late = { snapshot: 3, base: at, metadata: undefined }
  const cases: Record<string, readonly SnapshotPiece[]> = {
    'no metadata at all': [pieceWith(rowsOf(1), { metadata: new Uint8Array(0) })],
    'rubbish for a metadata': [pieceWith(rowsOf(1), { metadata: new Uint8Array(200).fill(0xee) })],
    'a metadata that was cut': [pieceWith(rowsOf(1), { metadata: noteOf(0).subarray(0, 30) })],
    'a metadata with more behind it': [pieceWith(rowsOf(1), { metadata: new Uint8Array([...noteOf(0), 1]) })],
    'a metadata of a newer version': [
      pieceWith(rowsOf(1), { metadata: new Uint8Array([99, ...noteOf(0).subarray(1)]) }),
    ],
    "another cluster's metadata": [pieceWith(rowsOf(1), { metadata: noteOf(0, clusterId('d'.repeat(32))) })],
    'a metadata of another entry': [pieceWith(rowsOf(1), { metadata: noteOf(0, cluster, 8) })],
    'a base without voters': [pieceWith(rowsOf(1), { base: { ...at, configuration: configurationOf([]) } })],
    'rows that are cut': [pieceWith(rowsOf(1, 2).subarray(0, 30))],
    'a row that stands before the first key': [pieceWith(rowsOf(0))],
    'rows out of order': [pieceWith(rowsOf(2, 1))],
    'a row twice': [pieceWith(rowsOf(2, 2))],
    'a key that is too long': [
      pieceWith(new ByteWriter(70_000).bytes(new Uint8Array(65_536).fill(1)).bytes(stored(9)).finish()),
    ],
    'a value that is nothing stored': [
      pieceWith(new ByteWriter(64).bytes(Uint8Array.of(1)).bytes(new Uint8Array(20)).finish()),
    ],
    'pieces that lead nowhere': [
      pieceWith(rowsOf(1), { last: false }),
      pieceWith(new Uint8Array(0), { ...late, after: Uint8Array.of(1), last: false }),
    ],
    'another base in the middle': [
      pieceWith(rowsOf(1), { last: false }),
      pieceWith(rowsOf(2), { ...late, after: Uint8Array.of(1), base: { ...at, index: index(9) } }),
    ],
    'rows before those that came': [
      pieceWith(rowsOf(1, 5), { last: false }),
      pieceWith(rowsOf(3), { ...late, after: Uint8Array.of(5) }),
    ],
  }
  for (const [name, pieces] of Object.entries(cases)) {
    it(`is refused, and requested again later or from another leader: ${name}`, () => {
      const world = new World(5)
      const { sink, asks, received, refused, state } = sinkOf(world)
      sink.needed()
      for (const piece of pieces) {
        sink.arrived(piece)
        world.run(50)
      }
      expect(refused).toHaveLength(1)
      expect([received, sink.receivedBytes]).toEqual([[], undefined])
      const before = asks.length
      // The leader keeps saying that a snapshot is needed.
      for (let second = 0; second < 25; second++) {
        sink.needed()
        world.run(1000)
      }
      expect(asks.length).toBe(before)
      if (name.length % 2 === 0) state.leader = there
      else world.run(6000)
      sink.needed()
      expect(asks.length).toBe(before + 1)
      sink.arrived(pieceWith(rowsOf(1, 2)))
      world.run(50)
      expect(received).toHaveLength(1)
      expect(refused).toHaveLength(1)
    })
  }
})
