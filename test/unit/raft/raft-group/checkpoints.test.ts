/** Checkpoints of several groups: what each replica is told, and when the log before is dropped. */
import { beforeEach, expect, it, vi } from 'vitest'
import { World } from '../../../../platform/simulation/world.ts'
import { HarmonyError } from '../../../../src/base/errors.ts'
import { clusterId, type GroupId, groupId, index, type Lsn, term } from '../../../../src/base/ids.ts'
import { seededRandom } from '../../../../src/base/random.ts'
import { type CheckpointMember, Checkpoints } from '../../../../src/engine/raft-group/checkpoints.ts'
import { EntryOffsets } from '../../../../src/engine/raft-group/entry-offsets.ts'
import { GroupLog } from '../../../../src/engine/raft-group/group-log.ts'
import { noMembers } from '../../../../src/engine/recovery/group-replay.ts'
import { openStore, type Store } from '../../../../src/engine/recovery/store.ts'
import { readParts } from '../../../../src/engine/storage/parts.ts'

const [home, space] = [groupId(0), groupId(1)]

let world: World
let store: Store
let checkpoints: Checkpoints
let events: string[]
/** Called when a checkpoint is in force for group 0, which is told first. */
let onTold: () => void

beforeEach(() => {
  world = new World(1, { disk: { reads: 'asynchronous' } })
  const { platform, directory } = world.process('p')
  let opened: Store | undefined
  openStore({ directory, platform, cacheBytes: 65_536 }, result => {
    if (!result.ok) throw result.error
    const { groups } = result.value
    groups.create(space, clusterId('c'.repeat(32)), noMembers, created => {
      if (!created.ok) throw created.error
      opened = result.value
    })
  })
  world.runUntil(() => opened !== undefined)
  store = opened as Store
  events = []
  onTold = () => {}
  store.wal.append({ type: 'hardState', group: home, term: term(1), vote: undefined, commit: index(0) })
  checkpoints = new Checkpoints({ ...store, clock: platform.clock, mayWrite: () => true, damaged: () => {} })
  checkpoints.add(memberOf(home))
})

/** A replica that needs no log from before the checkpoint. */
function memberOf(group: GroupId): CheckpointMember {
  const base = { index: index(0), term: term(0), configuration: noMembers }
  return {
    group,
    from: group === home ? store.wal.endLsn : birthOfSpace(),
    stopped: false,
    isWhole: true,
    isApplying: false,
    needsMetadata: true,
    describe: () => {
      events.push(`describe ${group}`)
      return { begin: { from: store.wal.endLsn, base, term: term(0), vote: undefined }, metadata: new Uint8Array(9) }
    },
    metadataRow: value => ({ key: Uint8Array.of(1, 0, 0, 0, group), value: new Uint8Array(25 + value.length) }),
    inForce: () => {
      events.push(`tell ${group}`)
      if (group === home) onTold()
    },
    copyLog: () => {},
    failed: error => {
      throw error
    },
  }
}

const birthOfSpace = (): Lsn => store.groups.opened[0]!.restored.from

function checkpoint(): void {
  let isMade = false
  checkpoints.make(error => {
    if (error !== undefined) throw error
    isMade = true
  })
  expect(world.runUntil(() => isMade, 10_000)).toBe(true)
}

function logStart(): Lsn | undefined {
  let start: Lsn | undefined
  readParts(store.engine, parts => {
    if (!parts.ok) throw parts.error
    start = parts.value.logStart
  })
  return start
}

it('tells every replica of a checkpoint before the log is dropped and the next one begins', () => {
  checkpoints.add(memberOf(space))
  vi.spyOn(store.wal, 'dropFront').mockImplementation(() => void events.push('drop'))
  let isNextMade = false
  onTold = () => {
    onTold = () => {}
    checkpoints.make(() => {
      isNextMade = true
    })
  }
  checkpoint()
  expect(world.runUntil(() => isNextMade, 10_000)).toBe(true)
  const first = ['describe 0', 'describe 1', 'tell 0', 'tell 1', 'drop']
  expect(events).toEqual([...first, ...first.slice(0, 4)])
})

it('CKPT3: keeps the log of a group that has no replica yet', () => {
  checkpoint()
  expect(logStart()).toBe(birthOfSpace())
  expect(birthOfSpace()).toBeLessThan(store.wal.endLsn)
})

it('CKPT2: never needs a part of the log again that was dropped', () => {
  checkpoints.add(memberOf(space))
  checkpoint()
  expect(logStart()).toBe(store.wal.endLsn)
  // The store still lists the space, as it was when it was created.
  checkpoints.remove(space)
  checkpoint()
  expect(logStart()).toBe(store.wal.endLsn)
})

it('leaves a damaged store alone, so that the rest can still be read', () => {
  const change = (value: Uint8Array | undefined): void =>
    store.engine.changeRows(
      () => {
        if (value === undefined) throw new HarmonyError('CORRUPT', 'a page is damaged')
        return { changes: [{ key: Uint8Array.of(9), value }], result: undefined }
      },
      true,
      () => {},
    )
  change(new Uint8Array(2 ** 21))
  change(undefined)
  const found: unknown[] = []
  const damaged = (error: HarmonyError): void => void found.push(error.code)
  const { clock } = world.process('p').platform
  checkpoints = new Checkpoints({ ...store, clock, mayWrite: () => true, damaged })
  checkpoints.add(memberOf(home))
  for (let ticks = 0; ticks < 3; ticks++) {
    checkpoints.tick()
    world.run(5000)
  }
  expect(found).toEqual(['CORRUPT', 'CORRUPT', 'CORRUPT'])
  checkpoints.compact(compacted => found.push(compacted.ok || compacted.error.message))
  expect(found.at(-1)).toBe('a page is damaged')
  expect(events).toEqual([])
})

it('compacts in a pause of its callers, yields when they return, and continues in the next', () => {
  const { engine } = store
  const keys = Array.from({ length: 100 }, (_, i) => Uint8Array.of(9, i))
  const change = (changed: readonly Uint8Array[], value: Uint8Array | undefined): void => {
    let isChanged = false
    const update = { changes: changed.map(key => ({ key, value })), result: undefined }
    engine.changeRows(
      () => update,
      true,
      () => (isChanged = true),
    )
    world.runUntil(() => isChanged)
    checkpoint()
  }
  const noise = new Uint8Array(20 * engine.status().pages.pageBytes)
  seededRandom('noise').fill(noise)
  change(keys, noise)
  change(keys.slice(0, 60), undefined)
  const full = engine.fileSize.fileBytes
  const rounds = (): number => events.filter(event => event === 'tell 0').length - 2
  const read = (): void =>
    engine.read(
      view => {
        for (let i = 0; i < 1000; i++) view.get(Uint8Array.of(9, 200))
      },
      () => {},
    )
  let nowMs = 0
  checkpoints = new Checkpoints({ ...store, clock: { now: () => nowMs }, mayWrite: () => true, damaged: () => {} })
  checkpoints.add(memberOf(home))
  const tick = (): void => {
    nowMs += 50
    checkpoints.tick()
  }
  const pass = (ms: number, work: () => void): void => {
    for (const untilMs = nowMs + ms; nowMs < untilMs; world.run(1000)) {
      work()
      tick()
    }
  }
  pass(4000, read)
  expect(rounds()).toBe(0)
  onTold = () => {
    onTold = () => {}
    read()
    tick()
  }
  pass(4000, () => {})
  expect(rounds()).toBe(1)
  expect(engine.fileSize.fileBytes).toBeGreaterThan(0.7 * full)
  expect(checkpoints.isDone).toBe(false)
  pass(4000, () => {})
  expect(engine.fileSize.fileBytes).toBeLessThan(0.5 * full)
  expect(checkpoints.isDone).toBe(true)
})

it('does not append entries again that a snapshot replaces', () => {
  const { wal, restored } = store
  const failed = (error: unknown): void => {
    throw error
  }
  const log = new GroupLog({ wal, stopped: () => false, failed }, { ...restored, positions: new EntryOffsets() })
  log.append([{ index: index(1), term: term(1), kind: 'noop', data: new Uint8Array(9) }])
  const isAppendedAgain = (): boolean => {
    const before = wal.endLsn
    world.run(100)
    return wal.endLsn > before
  }
  wal.flush(() => {})
  world.run(100)
  log.copy(1000)
  expect(isAppendedAgain()).toBe(true)
  wal.flush(() => {})
  world.run(100)
  log.copy(1000)
  const base = { index: index(1), term: term(2), configuration: noMembers }
  log.beginAnew(base, { status: () => ({ term: term(2), vote: undefined }) })
  expect(isAppendedAgain()).toBe(false)
})

it.each(['in a pause', 'at the close'])(
  'returns the space of large values, whose deletes are a short log: %s',
  when => {
    const { engine } = store
    const change = (value: Uint8Array | undefined): void => {
      let isChanged = false
      const changes = Array.from({ length: 8 }, (_, i) => ({ key: Uint8Array.of(9, i), value }))
      engine.changeRows(
        () => ({ changes, result: undefined }),
        true,
        () => (isChanged = true),
      )
      world.runUntil(() => isChanged)
    }
    const photo = new Uint8Array(400_000)
    seededRandom('photo').fill(photo)
    change(photo)
    checkpoint()
    expect(engine.fileSize.fileBytes).toBeGreaterThan(3e6)
    change(undefined)
    if (when === 'at the close') checkpoints.close(() => {})
    for (let ticks = 0; ticks < 10; ticks++, world.run(2000)) if (when === 'in a pause') checkpoints.tick()
    expect(engine.fileSize.fileBytes).toBeLessThan(1e6)
    expect(checkpoints.isDone).toBe(true)
  },
)
