/** Members and guests whose host gets another history: by a restore, or from an older directory. */
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { openDatabase } from '../../../platform/node/entry.ts'
import type { Database, DatabaseEvent, HostedOptions, Transaction } from '../../../src/api/types.ts'
import { collection } from '../../../src/app/collections/define.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { authenticate, type Hosted, startHosted } from '../hosts/hosted-kit.ts'

const schema = z.object({ id: z.string(), text: z.string() })
const collections = { notes: collection({ schema, key: 'id', indexes: { byText: ['text'] } }) }
const mutators = { up: async (tx: Transaction, key: string) => tx.put(key, ((await tx.get<number>(key)) ?? 0) + 1) }
const withoutLogin: Rules = {
  ...strict,
  version: 1,
  members: { write: 'allow' },
  collections,
  create: () => true,
  access: who => (who.id === 'token:guest' ? 'guest' : 'member'),
  read: () => [['seat'], ['count']],
  calls: withAnyArgs(mutators),
}
const rules = { ...withoutLogin, authenticate }
const local = { consistency: 'local' } as const
const conflict = { code: 'ROOM_CONFLICT' }
const soon = <T>(look: () => T) => expect.poll(look, { timeout: 15_000 })

function folder(): string {
  const dir = mkdtempSync(join(tmpdir(), 'harmonydb-histories-'))
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }))
  return dir
}

async function start(options = {}, given: Rules = rules): Promise<Hosted> {
  const hosted = await startHosted(given, options)
  await hosted.host.rooms.create('a')
  await hosted.host.use('a', db => db.put('seat', 'free'))
  return hosted
}

/** Each opening closes the one before, and has its own events. */
function deviceOf(hosted: Hosted, user = 'ada') {
  const storage = { dir: folder() }
  const events: string[] = []
  const onEvent = (event: DatabaseEvent): void => {
    if (event.type === 'error') events.push(event.error.code)
    if (event.type === 'replaced' || event.type === 'refused') events.push(event.type)
  }
  let db: Database | undefined
  async function enter(cluster: Partial<HostedOptions> = {}) {
    await db?.close()
    events.length = 0
    db = await hosted.guest('a', { token: `good:${user}`, ...cluster }, { storage, collections, mutators, onEvent })
    return db as unknown as Database<typeof collections, { up: string }>
  }
  return { storage, events, enter }
}

/** Copies the host's directory. The result puts that copy back. */
async function saved(hosted: Hosted): Promise<() => Promise<void>> {
  const copy = folder()
  await hosted.restart(async () => cpSync(hosted.dir, copy, { recursive: true }))
  return () =>
    hosted.restart(async () => {
      rmSync(hosted.dir, { recursive: true })
      cpSync(copy, hosted.dir, { recursive: true })
    })
}

const writeOn = (hosted: Hosted, commits: number) =>
  hosted.host.use('a', async db => {
    for (let n = 0; n < commits; n++) await db.put('seat', 'bob')
  })

function seatOn(db: Pick<Database, 'live'>) {
  const live = db.live(['seat'], read => read.get('seat'))
  live.subscribe(() => {})
  return () => live.current
}

describe('a directory that was put back', () => {
  async function forked(hosted: Hosted, commits: number) {
    await hosted.host.use('a', db => db.put('old', 1))
    const putBack = await saved(hosted)
    const device = deviceOf(hosted)
    const db = await device.enter()
    await db.put('seat', 'ada')
    await db.collections.notes.put({ id: 'mine', text: 'typed' })
    await db.close()
    const putRight = await saved(hosted)
    await putBack()
    await writeOn(hosted, commits)
    return { ...device, putRight }
  }

  it.each([0, 2, 12])('REPL6 keeps the replica and its drafts after %i other commits, also offline', async commits => {
    await using hosted = await start()
    const { enter, events } = await forked(hosted, commits)
    const look = async (): Promise<void> => {
      const db = await enter()
      await db.mutate.up('count').kept
      await expect(db.get('seat')).rejects.toMatchObject(conflict)
      await expect(db.put('seat', 'x')).rejects.toMatchObject(conflict)
      await soon(seatOn(db)).toBe('ada')
      expect([db.cluster.status().health, events]).toEqual(['no-quorum', ['ROOM_CONFLICT']])
      expect(await new Response(db.export({ ...local, format: 'jsonl' })).text()).toContain('typed')
    }
    await look()
    await hosted.restart(look)
    const db = await enter({ onConflict: 'discard-local' })
    await soon(() => db.drafts.current).toEqual([])
    expect(await db.getMany(['seat', 'count'])).toEqual([commits === 0 ? 'free' : 'bob', 2])
    expect([await db.collections.notes.count(), events]).toEqual([0, ['replaced']])
  })

  it('merges only what was written after the fork, and then sends the drafts', async () => {
    await using hosted = await start()
    const { enter } = await forked(hosted, 12)
    await hosted.host.use('a', db => db.delete('old'))
    await (await enter()).draft.notes.update('mine', { text: 'edited' }).kept
    const db = await enter({ onConflict: 'merge' })
    await soon(() => db.drafts.current).toEqual([])
    expect(await db.collections.notes.find({ index: 'byText' })).toEqual([{ id: 'mine', text: 'edited' }])
    expect(await db.getMany(['seat', 'old'])).toEqual(['bob', undefined])
    const conflicts = []
    for await (const one of db.cluster.conflicts()) conflicts.push(one)
    expect(conflicts).toMatchObject([{ key: ['seat'], value: 'ada', code: 'EXISTS' }])
  })

  it('lets no other user replace the replica, and goes on when the right directory is back', async () => {
    await using hosted = await start()
    const { enter, events, putRight } = await forked(hosted, 12)
    await expect(enter({ token: 'good:eve' })).rejects.toMatchObject(conflict)
    const db = await enter()
    await putRight()
    await db.mutate.up('count').committed
    expect([await db.get('seat'), events]).toEqual(['ada', ['ROOM_CONFLICT']])
  })

  it.each(['host', 'room', 'rollback'])('keeps the replica also if it is older than the %s', async what => {
    await using hosted = await startHosted(rules, what === 'rollback' ? { backup: folder() } : {})
    if (what === 'rollback') await hosted.host.rooms.create('a')
    const putBack = await saved(hosted)
    if (what === 'rollback') await hosted.host.rooms.restore('a', { replace: true })
    const { enter, events } = deviceOf(hosted)
    const db = await enter({ create: true })
    await db.put('seat', 'ada')
    await db.close()
    await (what === 'host' ? hosted.restart(async () => rmSync(hosted.dir, { recursive: true })) : putBack())
    const look = async (): Promise<void> =>
      expect([await (await enter({ create: true })).get('seat', local), events[0]]).toEqual(['ada', 'ROOM_CONFLICT'])
    await look()
    await hosted.restart(look)
    await enter({ onConflict: 'merge' })
    await soon(() => hosted.host.use('a', room => room.get('seat'))).toBe('ada')
  })

  it('is followed by an open guest, and by a member that has lost nothing', async () => {
    await using hosted = await start()
    const [away, guest] = [deviceOf(hosted), deviceOf(hosted, 'guest')]
    await (await away.enter()).close()
    const putBack = await saved(hosted)
    const seat = seatOn(await guest.enter())
    await hosted.host.use('a', db => db.put('seat', 'lost'))
    await soon(seat).toBe('lost')
    await putBack()
    await hosted.host.use('a', db => Promise.all([1, 2, 3, 4, 5].map(n => db.put('other', n))))
    await soon(seat).toBe('free')
    expect([await (await away.enter()).get('other'), away.events, guest.events]).toEqual([5, [], ['replaced']])
  })
})

describe('a room that was restored', () => {
  it.each(['ada', 'guest', 'invited'])('is followed by the open database of %s, twice', async user => {
    await using hosted = await start({ backup: folder() }, user === 'invited' ? withoutLogin : rules)
    const { enter, events } = deviceOf(hosted, user)
    const token = await hosted.host.use('a', db => db.cluster.invite({ sub: 'cy' }))
    const db = await enter(user === 'invited' ? { token } : {})
    const seat = seatOn(db)
    for (const round of [1, 2]) {
      await hosted.host.rooms.restore('a', { as: `flushed${round}` })
      const at = Date.now()
      await soon(Date.now).toBeGreaterThan(at + 5)
      await writeOn(hosted, 10)
      await soon(seat).toBe('bob')
      await hosted.host.rooms.restore('a', { at, replace: true })
      await db.mutate.up('count').committed
      await soon(seat).toBe('free')
      expect([await db.get('count'), events]).toEqual([round, Array(round).fill('replaced')])
    }
  })

  it.each([
    ['ada', 'restore'],
    ['ada', 'directory'],
    ['eve', 'restore'],
    ['eve', 'directory'],
  ])('REPL8 tells the next opening once, if none has listened: %s, %s', async (user, how) => {
    await using hosted = await start(how === 'restore' ? { backup: folder() } : {})
    const { storage, enter, events } = deviceOf(hosted)
    const putBack = await saved(hosted)
    await writeOn(hosted, 1)
    await (await enter()).close()
    await (how === 'restore' ? hosted.host.rooms.restore('a', { replace: true }) : putBack())
    const cluster = { token: `good:${user}`, onConflict: 'discard-local' } as const
    const deaf = await hosted.guest('a', cluster, { storage, collections, mutators })
    await deaf.get('seat')
    await deaf.close()
    for (const expected of [['replaced'], []]) {
      await enter(cluster)
      expect(events).toEqual(expected)
    }
  })

  async function withWaitingDraft(hosted: Hosted, user: string) {
    const device = deviceOf(hosted, user)
    const db = await device.enter()
    await hosted.restart(async () => {
      await db.mutate.up('count').kept
      await db.close()
    })
    return device
  }

  it.each(['rollback', 'deletion', 'rollback and the loss of the host'])(
    'gets waiting drafts after a %s',
    async how => {
      const options = { backup: folder() }
      await using hosted = await start(options)
      const { enter } = await withWaitingDraft(hosted, 'ada')
      if (how === 'deletion') await hosted.host.rooms.delete('a')
      await hosted.host.rooms.restore('a', { replace: how !== 'deletion' })
      if (how.endsWith('host')) {
        Object.assign(options, { restore: true })
        await hosted.restart(async () => rmSync(hosted.dir, { recursive: true }))
      }
      const db = await enter()
      await soon(() => db.drafts.current).toEqual([])
      expect(await db.get('count')).toBe(1)
    },
  )

  it.each(['ada', 'guest'])('is no new room of its name, where the drafts of %s are listed as refused', async user => {
    await using hosted = await start()
    const { enter, events } = await withWaitingDraft(hosted, user)
    for (const isFirst of [true, false]) {
      await hosted.host.rooms.delete('a')
      const db = await enter({ create: true })
      expect(db.drafts.current).toMatchObject([{ state: 'refused', code: 'ABSENT', mutator: 'up', args: 'count' }])
      expect([await db.get('count'), events.includes('refused')]).toEqual([undefined, isFirst])
      if (!isFirst) await db.drafts.current![0]!.dismiss()
      await db.close()
    }
    expect((await enter()).drafts.current).toEqual([])
  })
})

it.each(['merge', 'fail'] as const)(
  'a replica that opens without its host applies %s to own data',
  async onConflict => {
    await using hosted = await start()
    const { enter, events, storage } = deviceOf(hosted)
    let db = await enter()
    await db.close()
    const alone = await openDatabase({ name: 'guest', storage })
    await alone.put('own', 1)
    await alone.close()
    await hosted.restart(async () => {
      db = await enter({ onConflict })
    })
    if (onConflict === 'merge') await soon(() => db.get('own')).toBe(1)
    else await soon(() => events).toEqual(['ROOM_CONFLICT'])
  },
)
