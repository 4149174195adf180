/** The bytes between a member and its host: only the change travels, and large transfers resume. */
import { afterEach, describe, expect, it, vi } from 'vitest'
import { createMemoryDirectory } from '../../../platform/memory/directory.ts'
import { coreOf, simulate } from '../../../platform/simulation/cluster.ts'
import type { ClusterStatus, Database, NoNames, Transaction } from '../../../src/api/types.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import { equalBytes } from '../../../src/base/bytes.ts'
import { randomBytes, seededRandom } from '../../../src/base/random.ts'
import type { Device, GuestCore } from '../../../src/hosting/sync/client/guest-core.ts'
import { draftsOf } from '../../../src/hosting/sync/client/guest-drafts.ts'
import { ValueTable } from '../../../src/hosting/sync/protocol/value-table.ts'
import { Replica } from '../../../src/hosting/sync/replica/replica.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { StagedParts } from '../../../src/hosting/sync/server/staged-parts.ts'
import { pause } from '../../../src/kv/clocks/pause.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { GuestWorld } from '../guests/guest-world.ts'
import { ShapedLine } from '../shaped-line.ts'

const noise = (name: string, bytes: number) => randomBytes(seededRandom(name), bytes)
const photo = noise('photo', 2_000_000)
const spellBytes = 700_000
const mutators = { attach: (tx: Transaction, file: Uint8Array) => tx.put('file', file) }
const isFile = (value: unknown, file = photo): boolean => value instanceof Uint8Array && equalBytes(value, file)
const rules: Rules = {
  ...strict,
  version: 1,
  access: () => 'member',
  calls: withAnyArgs(mutators),
  members: { write: 'allow', limits: { valueBytes: 2 ** 21, messageBytes: 2 ** 22 } },
}

async function scene() {
  const cluster = simulate('member traffic')
  const [host, phone] = [cluster.peer('host'), cluster.peer('phone')]
  await host.open()
  const world = new GuestWorld(cluster, 'member traffic')
  const { clock, random } = cluster.world.process('page').platform
  const line = new ShapedLine(world, clock, { bytesPerMs: 60, roundTripMs: 100 })
  await cluster.run(world.serve(host, rules))
  const shown: ClusterStatus['transfers'][] = []
  const errors: string[] = []
  let page: { isDead: boolean } | undefined
  let replica: Replica | undefined
  const device: Device = {
    hasReplica: async () => replica !== undefined,
    noteReplica: async () => {},
    async open(to) {
      await phone.start()
      replica = await Replica.open(coreOf(phone), to)
      return replica
    },
  }
  /** Kills the page before. */
  async function enter() {
    if (page !== undefined) {
      page.isDead = true
      world.cut()
      phone.crash()
    }
    const own = { isDead: false }
    page = own
    const db = await world.member(device, clock, () => own.isDead)
    const { core } = db as unknown as { readonly core: GuestCore }
    core.subscribe(status => shown.push(status.cluster.transfers))
    core.events(event => event.type === 'error' && !own.isDead && errors.push(event.error.code))
    const outbox = await openFileOutbox(createMemoryDirectory(), random)
    await openDrafts(db, { core, outbox, mutators, random, elsewhere: draftsOf(core) })
    return db as unknown as Database<NoNames, { attach: Uint8Array }>
  }
  const total = (): number => line.bytes.up + line.bytes.down
  async function cost(work: () => Promise<unknown>): Promise<number> {
    const before = total()
    await work()
    return total() - before
  }
  async function spell(): Promise<void> {
    for (const end = total() + spellBytes; total() < end;) await pause(clock, 50)
  }
  async function restartHost(): Promise<void> {
    world.leave(host)
    host.crash()
    await host.start()
    await world.serve(host, rules)
  }
  const progress = () => replica?.transfers.status
  const sleep = (ms: number) => pause(clock, ms)
  return { cluster, world, host, phone, line, shown, errors, enter, cost, spell, restartHost, progress, sleep }
}

const story = (title: string, run: (given: Awaited<ReturnType<typeof scene>>) => Promise<void>): void =>
  it(title, async () => {
    const made = await scene()
    await made.cluster.run(() => run(made), 900_000)
    expect([made.world.reports, made.errors]).toEqual([[], []])
  })

afterEach(() => vi.restoreAllMocks())

describe.each(['the line breaks', 'the page is killed', 'the host is killed'])('when %s twice', fault => {
  type Scene = Awaited<ReturnType<typeof scene>>
  async function interrupt({ spell, world, restartHost }: Scene, reopen: () => unknown): Promise<void> {
    for (const _ of [1, 2]) {
      await spell()
      if (fault === 'the line breaks') world.cut()
      else await (fault === 'the host is killed' ? restartHost() : reopen())
    }
  }

  story('a photo goes up about once, before the draft behind it, and leaves no parts', async made => {
    const { enter, host, line, shown } = made
    let committed: Promise<unknown> | undefined
    const files: number[] = []
    const open = async () => {
      const db = await enter()
      const drafts = [photo, photo.slice(0, 3000)].map(file =>
        db.mutate.attach(file).committed.then(() => files.push(file.length)),
      )
      committed = Promise.all(drafts)
    }
    await open()
    await interrupt(made, open)
    await committed
    expect([files, isFile(await host.db.get('file'), photo.slice(0, 3000))]).toEqual([[photo.length, 3000], true])
    expect(line.bytes.up / photo.length).toBeLessThan(1.2)
    expect(line.bytes.down).toBeLessThan(50_000)
    expect(host.db.status().storage.bytes).toBeLessThan(10_000)
    const shares = shown.flatMap(one => (one?.up ? [Math.floor((10 * one.up.done) / one.up.total)] : []))
    expect([...new Set(shares)]).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9])
  })

  for (const when of ['in a commit', 'in a first sync'])
    story(`a photo comes down about once ${when}, and leaves no parts`, async made => {
      const { enter, host, phone, line, progress, sleep } = made
      let db = when === 'in a commit' ? Promise.resolve(await enter()) : undefined
      const open = () => {
        db = enter()
        db.catch(() => {})
      }
      await host.db.put('file', photo)
      if (db === undefined) open()
      await interrupt(made, open)
      await sleep(4000)
      const { done, total } = progress()!.down!
      expect(total / photo.length).toBeCloseTo(1)
      expect(done / total).toBeGreaterThan(0.5)
      expect(isFile(await (await db!).get('file'))).toBe(true)
      expect(line.bytes.down / photo.length).toBeLessThan(1.2)
      await sleep(1000)
      expect([progress(), phone.db.status().storage.bytes / photo.length]).toEqual([undefined, expect.closeTo(1)])
    })
})

const captioned = (caption: string) => ({ caption, photo: photo.slice(0, 400_000) })

story('direct writes of a caption send the photo twice, and then only the change', async ({ enter, cost, host }) => {
  const db = await enter()
  expect(await cost(() => db.put('note', captioned('a')))).toBeLessThan(430_000)
  expect(await cost(() => db.put('note', captioned('ab')))).toBeLessThan(410_000)
  expect(await cost(() => db.put('note', captioned('abc')))).toBeLessThan(500)
  expect(await host.db.get('note')).toMatchObject({ caption: 'abc' })
})

story('PART1 a value that was small or absent in between is no base', async ({ enter, host }) => {
  const db = await enter()
  const file = noise('file', 5000)
  for (const between of [() => host.db.put('file', 1), () => host.db.delete('file'), () => host.db.put('other', 1)]) {
    await host.db.put('file', file)
    await between()
    await host.db.put('file', file.slice(1))
    expect(isFile(await db.get('file'), file.slice(1))).toBe(true)
  }
})

story(
  'PART5 a delta against a wrong base is not applied, and the value comes whole',
  async ({ enter, host, errors }) => {
    const db = await enter()
    const file = noise('file', 5000)
    await host.db.put('file', file)
    await db.get('file')
    const { use } = ValueTable.prototype
    vi.spyOn(ValueTable.prototype, 'use').mockImplementationOnce(function (this: ValueTable<string, Uint8Array>, key) {
      return use.call(this, key).slice(1)
    })
    await host.db.put('file', file.slice(9))
    expect(isFile(await db.get('file'), file.slice(9))).toBe(true)
    expect(errors.splice(0)).toEqual(['CORRUPT'])
  },
)

story('PART3 stored parts are private, bounded, and expire', async ({ cluster, host, world }) => {
  const core = coreOf(host)
  const report = (error: unknown) => void world.reports.push(error)
  let freeBytes = Number.POSITIVE_INFINITY
  const limits = { messageBytes: 15_000, bytesPerDay: 50_000 }
  const staged = new StagedParts({ core, report, limits, freeBytes: () => freeBytes })
  const store = (user: string, names: string) =>
    staged.store(user, new Map([...names].map(name => [name, noise(name, 10_000)])))
  const namesOf = async (user: string) => [...(await staged.load(user, new Set('abcdef'))).keys()].join('')
  for (const name of 'abcdef') await store('ada', name)
  expect([await namesOf('ada'), await namesOf('bob')]).toEqual(['cde', ''])
  freeBytes = 25_000
  await store('bob', 'ab')
  expect(await namesOf('bob')).toBe('b')
  for (const [days, left] of [
    [7, 'cde'],
    [1, ''],
  ] as const) {
    cluster.world.process('host').time.jumpWall(days * 86_400_000)
    await world.serve(host, rules)
    await pause(core.clock, 1000)
    expect(await namesOf('ada')).toBe(left)
  }
  expect(host.db.status().storage.bytes).toBeLessThan(1000)
})
