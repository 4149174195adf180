/** Logins that are slow, fail for a moment, expire, or name another user, in virtual time. */
import { expect, it } from 'vitest'
import { z } from 'zod'
import { createMemoryDirectory } from '../../../platform/memory/directory.ts'
import { coreOf, simulate } from '../../../platform/simulation/cluster.ts'
import type { Database, Transaction } from '../../../src/api/types.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import { seededRandom } from '../../../src/base/random.ts'
import type { Device, GuestCore, GuestCoreOptions } from '../../../src/hosting/sync/client/guest-core.ts'
import { draftsOf } from '../../../src/hosting/sync/client/guest-drafts.ts'
import { decodeHostMessage } from '../../../src/hosting/sync/protocol/answers.ts'
import { Replica } from '../../../src/hosting/sync/replica/replica.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { pause } from '../../../src/kv/clocks/pause.ts'
import type { Backend } from '../../../src/kv/ports/ports.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { GuestWorld } from '../guests/guest-world.ts'

type Drafting = Database & { mutate: { id(args: undefined): unknown } }

const local = { consistency: 'local' } as const
const userOf = (db: Database) => db.cluster.status().guest?.id

/** The other tokens here are opaque. These are JWTs, whose subjects a client can compare. */
const jwtOf = (sub: string) => `e30.${Buffer.from(JSON.stringify({ sub })).toString('base64url')}.x`
const subjects = new Map(['ada', 'bob'].map(sub => [jwtOf(sub), sub]))
const unauthorized = { code: 'UNAUTHORIZED' }

async function scene(more: Partial<Rules> = {}) {
  const cluster = simulate('logins')
  const [host, phone] = [cluster.peer('host'), cluster.peer('phone')]
  await host.open()
  const world = new GuestWorld(cluster, 'logins')
  const { clock } = cluster.world.process('page').platform
  const rules: Rules = {
    ...strict,
    version: 1,
    claims: z.object({ role: z.string().optional() }),
    members: { write: 'allow' },
    async authenticate(token) {
      const [sub, expiresMs = 1e15, role] = (subjects.get(token) ?? token).split(' ')
      return { sub: sub!, expiresMs: Number(expiresMs), claims: { role } }
    },
    access: who => (who.id.startsWith('token:') && who.claims.role !== 'viewer' ? 'member' : 'guest'),
    calls: withAnyArgs({ role: (tx: Transaction) => tx.who.claims.role, id: (tx: Transaction) => tx.who.id }),
    ...more,
  }
  await cluster.run(world.serve(host, rules))
  await cluster.run(host.db.put('note', 'hello'))
  const seen = { welcomes: 0, healths: [] as string[] }
  world.onBytes = (_, bytes) => {
    if (decodeHostMessage(bytes)?.type === 'welcome') seen.welcomes++
  }
  const device: Device = {
    hasReplica: async () => true,
    noteReplica: async () => {},
    async open(to) {
      phone.crash()
      await phone.start()
      return Replica.open(coreOf(phone), to)
    },
  }
  const enter = async (token: GuestCoreOptions['token'], user?: string): Promise<Database> => {
    const db = await world.member(device, clock, () => false, token, { user })
    const { core } = db as unknown as { readonly core: Backend }
    core.events(event => void (event.type === 'health' && seen.healths.push(event.health)))
    return db
  }
  const forMinute = (user: string, role = 'editor') => `${user} ${clock.wall() + 60_000} ${role}`
  return { cluster, world, rules, host, clock, seen, enter, forMinute, sleep: (ms: number) => pause(clock, ms) }
}

type Scene = Awaited<ReturnType<typeof scene>>

const story = (title: string, run: (given: Scene) => Promise<void>, rules?: Partial<Rules>): void =>
  it(title, async () => {
    const made = await scene(rules)
    await made.cluster.run(() => run(made), 600_000)
  })

const failures = { throws: () => Promise.reject(new Error('no login')), hangs: () => new Promise<never>(() => {}) }
for (const [name, failure] of Object.entries(failures)) {
  for (const isOnline of [true, false])
    story(`CLI3 a login that ${name} opens no replica ${isOnline ? 'online' : 'offline'}`, async given => {
      const { enter, world, host } = given
      await (await enter('ada')).close()
      if (!isOnline) world.leave(host)
      const error = await enter(failure).catch(error => error)
      const code = isOnline && name === 'throws' ? 'UNAUTHORIZED' : 'TIMEOUT'
      expect(error).toMatchObject({ code, retryable: code === 'TIMEOUT' })
      expect(error.message).toMatch(/this device has a copy.*cluster\.user/)
      expect(error.message).not.toContain('token:ada')
      await expect(enter(failure, 'token:bob')).rejects.toMatchObject({
        code,
        message: expect.not.stringMatching('copy'),
      })
    })

  story(
    `CLI3 user opens the replica while the login ${name}, and it connects later`,
    async ({ enter, clock, sleep }) => {
      await (await enter('ada')).close()
      let token: () => Promise<string> = failure
      const startMs = clock.now()
      const db = await enter(() => token(), 'token:ada')
      expect(clock.now() - startMs).toBeLessThan(1100)
      expect(await db.get('note', local)).toBe('hello')
      token = async () => 'ada'
      await sleep(25_000)
      expect(db.cluster.status().health).toBe('ok')
    },
  )
}

story('a login that always takes longer than a handshake gets through', async ({ enter, sleep }) => {
  await (await enter('ada')).close()
  const db = await enter(() => sleep(14_000).then(() => 'ada'), 'token:ada')
  await sleep(30_000)
  expect(db.cluster.status().health).toBe('ok')
})

for (const [title, token, user, opens] of [
  ['the last token', jwtOf('ada'), undefined, true],
  ['a new opaque token', 'ada', undefined, false],
  ['a new opaque token, with user', 'ada', 'token:ada', true],
  ['the last token, with another user', jwtOf('ada'), 'token:bob', false],
  ['the token of another user, with user', jwtOf('bob'), 'token:ada', false],
  ['null, with user', null, 'token:ada', false],
] as const)
  story(
    `CLI3 offline, the replica ${opens ? 'opens' : 'stays closed'} for ${title}`,
    async ({ enter, world, host }) => {
      await (await enter(jwtOf('ada'))).close()
      world.leave(host)
      const read = enter(token, user).then(db => db.get('note', local))
      expect(await read.catch(error => error.code)).toBe(opens ? 'hello' : 'TIMEOUT')
    },
  )

for (const [name, token] of Object.entries({ 'another user': jwtOf('bob'), 'no user': null }))
  story(`CLI3 a late token of ${name} hides the replica`, async ({ enter, sleep, world, host }) => {
    await (await enter('ada')).close()
    world.leave(host)
    const db = await enter(() => sleep(3000).then(() => token), 'token:ada')
    await sleep(5500)
    await expect(db.get('note', local)).rejects.toMatchObject(unauthorized)
  })

story('CLI3 a late opaque token leaves the replica open until the host names another user', async given => {
  const { enter, sleep, world, host, rules } = given
  await (await enter('ada')).close()
  world.leave(host)
  const db = await enter(() => sleep(3000).then(() => 'bob'), 'token:ada')
  await sleep(5000)
  expect(await db.get('note', local)).toBe('hello')
  await world.serve(host, rules)
  await sleep(20_000)
  await expect(db.get('note', local)).rejects.toMatchObject(unauthorized)
})

for (const role of ['editor', 'viewer'])
  for (const user of [undefined, 'token:bob'])
    story(`CLI3 with a slow line and login, the next ${role} gets in at once, with user ${user}`, async given => {
      const { enter, sleep, world, forMinute } = given
      await (await enter('ada')).close()
      world.latencyMs = 1000
      expect(userOf(await enter(() => sleep(2500).then(() => forMinute('bob', role)), user))).toBe('token:bob')
    })

for (const hasDrafts of [true, false])
  story(
    `CLI3 on a slow line, a token that has got another id gets in at the second opening, with drafts: ${hasDrafts}`,
    async given => {
      const { enter, sleep, world, host, rules } = given
      await (await enter('ada')).close()
      world.leave(host)
      const authenticate: Rules['authenticate'] = async sub => ({ sub: `acme/${sub}`, expiresMs: 1e15, claims: {} })
      await world.serve(host, { ...rules, version: 2, authenticate })
      world.latencyMs = 1000
      const { db } = await forgottenTab(given, 'ada', hasDrafts)
      expect(userOf(db)).toBe('token:ada')
      await sleep(20_000)
      await db.close()
      expect(userOf(await enter('ada'))).toBe('token:acme/ada')
    },
  )

story('CLI6 a token of another user than user fails the opening, and leaves the replica', async given => {
  const { enter, world, host } = given
  await (await enter('ada')).close()
  for (const [token, user] of [
    ['bob', 'token:ada'],
    ['ada', 'token:bob'],
  ] as const) {
    const message = expect.stringMatching(`for "${user}".* of "token:${token}"`)
    await expect(enter(token, user)).rejects.toMatchObject({ ...unauthorized, message })
  }
  world.leave(host)
  for (const token of ['ada', failures.throws, failures.hangs]) {
    const db = await enter(token, 'token:ada')
    expect(await db.get('note', local)).toBe('hello')
    await db.close()
  }
})

story('CLI5 `null` signs out, and the user is back when the login is', async ({ enter, sleep, world }) => {
  let token: string | null = 'ada'
  const db = await enter(() => token)
  token = null
  world.cut()
  await sleep(40_000)
  await expect(db.get('note', local)).rejects.toMatchObject({ code: 'FORBIDDEN' })
  token = 'ada'
  await sleep(11_000)
  expect([userOf(db), await db.get('note', local)]).toEqual(['token:ada', 'hello'])
})

story('a single `null` signs nobody out', async ({ enter, sleep, forMinute, seen }) => {
  let asked = 0
  await enter(() => (++asked % 2 === 1 ? null : forMinute('ada')))
  await sleep(100_000)
  expect(seen).toEqual({ welcomes: 1, healths: [] })
})

story('a renewal keeps the connection, also if every second one fails', async ({ enter, sleep, forMinute, seen }) => {
  let asked = 0
  const db = await enter(() => (++asked % 2 === 0 ? failures.throws() : forMinute('ada', `role${asked}`)))
  await sleep(200_000)
  expect(seen).toEqual({ welcomes: 1, healths: [] })
  expect(await db.call.role!()).toBe('role9')
})

story('no connection outlasts its token', async ({ enter, sleep, forMinute }) => {
  const db = await enter(forMinute('ada'))
  await sleep(62_000)
  await expect(db.get('note')).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
})

for (const [user, role, access] of [
  ['bob', 'editor', 'member'],
  ['ada', 'viewer', 'guest'],
] as const) {
  story(`CLI4 a renewal as the ${role} ${user} makes a new connection`, async ({ enter, sleep, forMinute, seen }) => {
    const db = await enter(() => (seen.welcomes === 0 ? forMinute('ada') : forMinute(user, role)))
    await sleep(35_000)
    expect([seen.welcomes, userOf(db), db.cluster.status().access]).toEqual([2, `token:${user}`, access])
  })
}

story('a renewal does not lift a block', async ({ enter, sleep, forMinute, host }) => {
  const db = await enter(() => forMinute('ada'))
  await sleep(35_000)
  await host.db.cluster.revoke('token:ada')
  await sleep(60_000)
  await expect(db.get('note')).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
})

/** A tab whose token changes while it stays open. */
async function forgottenTab({ enter, world, sleep }: Scene, token: string | null, hasDrafts = true, user?: string) {
  const db = await enter(() => token, user)
  const { core } = db as unknown as { readonly core: GuestCore }
  const random = seededRandom('outbox')
  const outbox = await openFileOutbox(createMemoryDirectory(), random)
  if (hasDrafts) await openDrafts(db, { core, outbox, mutators: { id() {} }, random, elsewhere: draftsOf(core) })
  const errors: string[] = []
  core.events(event => void (event.type === 'error' && errors.push(event.error.code)))
  const reconnectAs = (user: string | null): Promise<void> => {
    token = user
    world.cut()
    return sleep(20_000)
  }
  return { db, errors, reconnectAs }
}

story('a database with drafts writes nothing as another user, and reports that once', async given => {
  const { db, errors, reconnectAs } = await forgottenTab(given, 'ada')
  await reconnectAs('eve')
  await reconnectAs('eve')
  const writes = [() => db.call.id!(), () => db.put('note', 'x'), () => db.transaction(tx => tx.put('note', 'x'))]
  for (const write of writes)
    await expect(write()).rejects.toMatchObject({ code: 'UNAUTHORIZED', maybeCommitted: false })
  expect([errors, await given.host.db.get('note')]).toEqual([['UNAUTHORIZED'], 'hello'])
  await reconnectAs('ada')
  expect([await db.call.id!(), errors]).toEqual(['token:ada', ['UNAUTHORIZED']])
})

for (const access of ['member', 'guest'] as const)
  for (const [kind, tokenOf] of Object.entries({ opaque: String, JWT: jwtOf }))
    for (const user of [undefined, 'token:ada'])
      story(
        `CLI6 a ${access} with ${user ? 'user' : 'drafts'} reads nothing for the ${kind} token of another user`,
        async given => {
          const { db, errors, reconnectAs } = await forgottenTab(given, tokenOf('ada'), user === undefined, user)
          await given.host.db.put(['own', 'token:bob'], 'of bob')
          const note = db.live(['note'], state => state.get('note'))
          note.subscribe(() => {})
          await note.ready
          await reconnectAs(tokenOf('bob'))
          for (const call of [
            () => db.get('note', local),
            () => db.get(['own', 'token:bob']),
            () => db.scan({ prefix: 'note' }, local).toArray(),
            () => db.put('note', 'x'),
            () => db.call.id!(),
          ])
            await expect(call(), `${call}`).rejects.toMatchObject(unauthorized)
          if (user === undefined) expect(() => (db as Drafting).mutate.id(undefined)).toThrow('another user')
          expect([userOf(db), db.peek('note'), errors]).toEqual(['token:ada', undefined, ['UNAUTHORIZED']])
          expect([note.current, note.error]).toMatchObject([undefined, unauthorized])
          await given.host.db.put('note', 'new')
          await reconnectAs(tokenOf('ada'))
          expect([note.current, note.error, await db.call.id!()]).toEqual(['new', undefined, 'token:ada'])
        },
        { access: () => access, read: who => [['note'], ['own', who.id]] },
      )

story('CLI6 a visitor in between lets no other user in', async given => {
  const { db, reconnectAs } = await forgottenTab(given, 'ada')
  await reconnectAs(null)
  await reconnectAs('bob')
  await expect(db.get('note')).rejects.toMatchObject(unauthorized)
  await reconnectAs('ada')
  expect(await db.get('note')).toBe('hello')
})

story('CLI6 the owner of the drafts is fixed before their outbox opens', async given => {
  const { db, reconnectAs } = await forgottenTab(given, 'ada', false)
  const { core } = db as unknown as { readonly core: GuestCore }
  const owner = core.own()
  await reconnectAs('bob')
  expect([owner, draftsOf(core).who().id, core.connection]).toEqual(['token:ada', 'token:ada', undefined])
})

for (const [title, first, next, hasDrafts, id] of [
  ['a user who has signed out calls as a visitor', 'ada', null, true, /^visitor:/],
  ['a visitor who has signed in calls as that user', null, 'ada', true, /^token:ada/],
  ['a database without drafts follows its token', 'ada', 'eve', false, /^token:eve/],
] as const) {
  story(title, async given => {
    const { db, errors, reconnectAs } = await forgottenTab(given, first, hasDrafts)
    await reconnectAs(next)
    expect(await db.call.id!()).toMatch(id)
    expect(errors).toEqual(hasDrafts ? ['UNAUTHORIZED'] : [])
  })
}

story(
  'live results of a member are back with the session, also those that have lost their listener',
  async given => {
    const { db, reconnectAs } = await forgottenTab(given, 'ada')
    const note = (name: string) => db.live([name], state => state.get('note'))
    const [kept, dropped] = [note('kept'), note('dropped')]
    kept.subscribe(() => {})
    const stop = dropped.subscribe(() => {})
    await dropped.ready
    await reconnectAs(null)
    expect([kept.error, dropped.error]).toMatchObject([{ code: 'FORBIDDEN' }, { code: 'FORBIDDEN' }])
    stop()
    await reconnectAs('ada')
    expect([kept.current, kept.error, note('dropped').error]).toEqual(['hello', undefined, undefined])
    expect(await note('dropped').ready).toBe('hello')
  },
  { access: who => who.id.startsWith('token:') && 'member' },
)
