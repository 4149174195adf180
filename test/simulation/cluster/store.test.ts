/** A peer without a network: it stores what one with a network does, and can become one later. */
import { expect, it } from 'vitest'
import { World } from '../../../platform/simulation/world.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { buildLevel } from '../../../src/base/levels.ts'
import { encodeText } from '../../../src/base/text.ts'
import { writeOf } from '../../../tools/runs/client.ts'
import { Host, type HostOptions } from '../hosts/simulated-host.ts'

const space = encodeText('space')

function open(world: World, isStore: boolean, profile?: string, options?: HostOptions): Host {
  const host = new Host(world, 'main', profile, { checkpointBytes: 8192, ...options })
  host.isStore = isStore
  return host.open()
}

function answerTo<T>({ world }: Host, call: (done: (answer: T) => void) => void): T {
  const answers: T[] = []
  call(answer => answers.push(answer))
  expect(world.runUntil(() => answers.length > 0, 60_000)).toBe(true)
  return answers[0]!
}

const raise = (host: Host, level: number) =>
  answerTo<HarmonyError | undefined>(host, done => host.peer.requireLevel(level, 5000, done))

const isInSpace = (host: Host, key: string) =>
  answerTo<boolean | HarmonyError>(host, done =>
    host.peer.spaces
      .clientsOf(space)
      .read({ consistency: 'linearizable' }, 10_000, view => view.get(encodeText(key)) !== undefined, done),
  )

/** Writes, fills the disk, crashes and compacts. Returns what a client saw on the way. */
function work(host: Host): unknown[] {
  const { world, process } = host
  const seen: unknown[] = []
  const note = (result: unknown): void => {
    const { health, waitingFor, raft } = host.status
    seen.push([result instanceof HarmonyError ? result.code : result, health, waitingFor, raft.applied])
  }
  for (let n = 0; n < 40; n++) note(host.put(`key ${n}`, String(n).repeat(200)))
  const write = writeOf([{ type: 'put', key: encodeText('shard'), value: encodeText('1') }])
  note(answerTo(host, done => host.peer.spaces.clientsOf(space).write(write, 10_000, done)))
  process.disk.full = true
  note(host.put('refused', 'x'.repeat(2_000_000)))
  world.run(5000)
  note(host.get('key 1', 'local'))
  note(host.put('refused', 'x'))
  process.disk.full = false
  world.run(40_000)
  note(host.put('after', 'the pause'))
  host.crash()
  host.restart()
  note(host.get('after'))
  note(isInSpace(host, 'shard'))
  note(answerTo<{ ok: boolean }>(host, done => host.peer.replica!.compact(done)).ok)
  return [...seen, host.told]
}

it.each([1, 2, 3])('answers and stores as a peer with a network does (seed %i)', seed => {
  const [store, whole] = [true, false].map(isStore => {
    const host = open(new World(seed), isStore)
    const seen = work(host)
    expect(host.peer.room === undefined).toBe(isStore)
    host.close()
    return { seen, files: JSON.stringify(host.process.disk.contents()) }
  })
  expect(store!.seen).toContainEqual(['QUOTA', 'no-quorum', [], expect.anything()])
  expect(store!.seen).toEqual(whole!.seen)
  expect(store!.files === whole!.files).toBe(true)
})

it('brings its data, its spaces and its level into a room, once it has a network', () => {
  const host = open(new World(4), true)
  work(host)
  expect([raise(host, buildLevel), raise(host, buildLevel + 1)?.code]).toEqual([undefined, 'VERSION_MISMATCH'])
  expect(host.join()?.code).toBe('VALIDATION')
  host.crash()
  host.isStore = false
  const other = host.restart().sibling('other').open()
  expect([host.join(), other.join()]).toEqual([undefined, undefined])
  expect([other.get('after'), isInSpace(other, 'shard'), other.status.raft.level]).toEqual([
    'the pause',
    true,
    buildLevel,
  ])
  expect([other.put('from', 'the room'), host.get('from')]).toEqual(['ok', 'the room'])
})

it('lets its timer sleep while it is idle', () => {
  const host = open(new World(5), true)
  host.put('key', 'value')
  host.world.run(5000)
  expect(host.peer.ticker.isAsleep).toBe(true)
})

it('names a slot with other data, as the holder of shared tabs', () => {
  const world = new World(6)
  const tabs = ['main', 'other'].map(name => new Host(world, name, 'browser').open())
  for (const tab of tabs) tab.put('key', tab.name)
  for (const tab of tabs) tab.close()
  tabs[0]!.process.crash('kept')
  tabs[0]!.process.restart()
  const holder = open(world, true, 'browser', { isShared: true })
  world.run(60_000)
  expect(holder.told).toEqual(['otherData 1'])
})
