/**
 * The client's machine under all orders of its inputs. A model of its surroundings says which
 * inputs can come, and the search goes on until it finds no new state.
 */
import { expect, it } from 'vitest'
import { assert } from '../../../src/base/assert.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import {
  type Effect,
  type Host,
  healthOf,
  type Input,
  initial,
  isFilling,
  isFollowing,
  type State,
  sourceOf,
  step,
  type Token,
} from '../../../src/hosting/sync/client/machine.ts'
import { noAccess, revokedLink } from '../../../src/hosting/sync/protocol/access.ts'

const tokenOf = (hint: string): Token => ({
  hint,
  isOpaque: hint === 'bob',
  bytes: new Uint8Array(hint === 'visitor:a' ? 0 : 1),
})
const [ada, bob, visitor] = [tokenOf('ada'), tokenOf('bob'), tokenOf('visitor:a')]
const hostFor = (id: string, access?: 'member'): Host => ({
  ...{ id, claims: {}, version: 1, rules: 1, rights: 1, messageBytes: 1000, peer: 'host' },
  about: { access },
})
const busy = new HarmonyError('TIMEOUT', 'busy')
const absent = new HarmonyError('ABSENT', 'no such room')
const noLogin = new HarmonyError('UNAUTHORIZED', 'no login')
const conflict = new HarmonyError('ROOM_CONFLICT', 'forked')
const denials = new Map([ada, bob, visitor].map(({ hint }) => [hint, noAccess(hint)]))
const cached = { host: hostFor('ada', 'member'), hint: 'ada', conflict: undefined }

/** The machine, and what its effects have started. */
interface World {
  state: State
  socket: 'none' | 'open' | 'greeted' | 'proved' | 'welcomed'
  hasTimer: boolean
  isStoreOpen: boolean
  /** Whom the proof of this socket has named. */
  proved?: string | undefined
  checking?: Host | undefined
  renewing?: Token | undefined
  /** For whom the store is used. */
  owner?: string | undefined
}

const start = (user?: string): World =>
  after({ state: { ...initial, user }, socket: 'none', hasTimer: false, isStoreOpen: false }, { type: 'connectNow' })

function after(before: World, input: Input): World {
  const { state, effects } = step(before.state, input)
  const world = { ...before, state }
  if (input.type === 'timer') world.hasTimer = false
  if (input.type === 'greeted' || input.type === 'welcomed') world.socket = input.type
  if (input.type === 'storeOpened') world.isStoreOpen = true
  if (input.type === 'checked') world.checking = undefined
  if (input.type === 'renewed') world.renewing = undefined
  for (const effect of effects) perform(world, effect)
  return world
}

function perform(world: World, effect: Effect): void {
  switch (effect.type) {
    case 'connect':
      assert(world.socket === 'none', 'one socket at a time')
      world.socket = 'open'
      return
    case 'disconnect':
      assert(world.socket !== 'none', 'a socket is closed once')
      Object.assign(world, { socket: 'none', proved: undefined, checking: undefined, renewing: undefined })
      return
    case 'prove':
      assert(world.socket === 'greeted', 'U1: only a host that has proved itself gets a token, once')
      Object.assign(world, { socket: 'proved', proved: effect.token.hint })
      return
    case 'timer':
      world.hasTimer = effect.ms !== undefined
      return
    case 'check':
      world.checking = effect.host
      return
    case 'renew':
      world.renewing = effect.token
      return
    case 'useCached': {
      const { login, identity, user } = world.state
      const saysNothing = typeof login.answer === 'string' || login.answer === bob
      const isNamed = (login.answer === ada || (saysNothing && user === 'ada')) && user !== 'bob'
      assert(world.owner === undefined && (isNamed || identity.type === 'removed'), 'CLI3')
      world.owner = 'ada'
      return
    }
    case 'admit':
      assert(effect.admitted.hint === effect.admitted.host.id, 'a hint is stored for its own user')
      if (effect.admitted.host.about?.access === 'member') world.owner ??= effect.admitted.host.id
  }
}

function* inputsOf({ socket, hasTimer, isStoreOpen, proved, checking, renewing, owner }: World): Iterable<Input> {
  for (const type of ['connectNow', 'lost', 'close', 'graceOver', 'conflictDecided'] as const) yield { type }
  // An answer of the login may come at any time, however late.
  for (const token of [ada, bob, visitor]) yield { type: 'token', token }
  yield { type: 'tokenFailed', error: noLogin }
  if (hasTimer) yield { type: 'timer' }
  if (!isStoreOpen)
    for (const one of [undefined, cached, { ...cached, conflict }]) yield { type: 'storeOpened', cached: one }
  if (owner !== undefined)
    for (const has of ['part', 'stale', 'current', 'foreign'] as const) yield { type: 'stored', user: owner, has }
  if (socket === 'open') yield { type: 'greeted' }
  if (proved === undefined) return
  for (const error of [busy, absent, denials.get(proved)!]) yield { type: 'refused', error }
  if (socket === 'proved') {
    if (proved !== 'bob') yield { type: 'welcomed', host: hostFor(proved) }
    if (proved !== visitor.hint) yield { type: 'welcomed', host: hostFor(proved, 'member') }
    return
  }
  yield { type: 'expiring' }
  for (const isSilent of [true, false]) yield { type: 'silence', isSilent }
  if (checking !== undefined && isStoreOpen) {
    yield { type: 'checked', host: checking, isForked: false }
    if (checking.about?.access === 'member') yield { type: 'conflict', host: checking, error: conflict }
  }
  if (renewing !== undefined) yield { type: 'renewalRefused', token: renewing }
  if (renewing?.hint === proved) yield { type: 'renewed', token: renewing, claims: {} }
}

/** Counters only lengthen a backoff, so they make no other state. */
function keyOf({ state, socket, hasTimer, isStoreOpen, checking, renewing, owner }: World): string {
  const { connection, identity, replica, login, problem } = state
  const said = (one: string | Token | undefined) => (typeof one === 'string' ? one : one?.hint)
  return [
    [connection.type, 'isSilent' in connection && connection.isSilent, identity.type, identity.last?.hint],
    [identity.last?.host.about?.access, replica.type, said(login.next), said(login.answer), said(login.presented)],
    replica.type === 'opening' && [
      replica.isOverdue,
      !replica.cached?.conflict,
      'failures' in connection && !connection.failures,
    ],
    [
      login.hasSignedIn,
      login.foreign,
      problem?.message,
      socket,
      hasTimer,
      isStoreOpen,
      checking && (checking.about?.access ?? 'guest'),
    ],
    [said(renewing), owner],
  ].join()
}

function check(before: World, input: Input, { state, socket, hasTimer, proved, owner }: World): void {
  const { connection, identity, login } = state
  const user = identity.last?.host.id
  if (connection.type === 'closed') return assert(socket === 'none' && !hasTimer, 'nothing outlives `close`')
  const isSignedOut = login.hasSignedIn && user === visitor.hint
  assert(hasTimer || (connection.type === 'online' && !isSignedOut), 'CLI5')
  if (healthOf(state) === 'ok') assert(socket === 'welcomed' && user === proved, 'CLI4')
  if (state.user !== undefined) assert([undefined, state.user, visitor.hint].includes(user), 'CLI6: no other user')
  if (input.type === 'welcomed' && state.user !== undefined && ![state.user, visitor.hint].includes(input.host.id))
    assert(sourceOf(state) === 'host' && state.problem?.code === 'UNAUTHORIZED', 'CLI6: reads fail')
  if (isFollowing(state)) assert(proved === owner, 'CLI1: filled for its user')
  if (sourceOf(state) === 'host') return
  assert(user === owner && identity.type !== 'guest' && identity.type !== 'unknown', 'CLI1: read by its user')
  assert(input.type !== 'token' || input.token !== visitor || 'error' in identity, 'CLI3: signing out needs no host')
  if (sourceOf(before.state) === 'host') assert(input.type === 'stored' && input.has === 'current', 'CLI2')
}

/** All faults end, and the login names this user. */
function recover(from: World, token: Token): World {
  const host = hostFor(token.hint, 'member')
  const inputs: Input[] = [
    ...(from.isStoreOpen ? [] : [{ type: 'storeOpened', cached } as const]),
    { type: 'lost' },
    { type: 'timer' },
    { type: 'token', token },
    { type: 'greeted' },
    { type: 'welcomed', host },
    { type: 'checked', host, isForked: false },
  ]
  return inputs.reduce(after, from)
}

it.each([undefined, 'ada', 'bob'])(
  'CLI1 CLI2 CLI3 CLI4 CLI5 CLI6 hold with the user %s, and each state recovers',
  named => {
    const found = new Map([[keyOf(start(named)), start(named)]])
    const names = new Set<string>()
    for (const [key, world] of found) {
      for (const input of inputsOf(world)) {
        try {
          const next = after(world, input)
          check(world, input, next)
          for (const part of ['connection', 'identity', 'replica'] as const) names.add(next.state[part].type)
          if (next.state.connection.type !== 'closed') found.set(keyOf(next), next)
        } catch (cause) {
          throw new Error(`${JSON.stringify(input)} in ${key}`, { cause })
        }
      }
      const user = world.owner ?? named ?? 'ada'
      const { state } = after(recover(world, user === 'ada' ? ada : bob), { type: 'stored', user, has: 'current' })
      assert(healthOf(state) === 'ok' && sourceOf(state) === 'replica', `no recovery from ${key}`)
    }
    expect(names.size).toBe(5 + 6 + 5)
  },
)

it('CLI3 a failing login does not open the replica after it has named another user', () => {
  const inputs: Input[] = [
    { type: 'storeOpened', cached },
    { type: 'token', token: { ...bob, isOpaque: false } },
    { type: 'graceOver' },
    { type: 'tokenFailed', error: noLogin },
  ]
  expect(inputs.reduce(after, start('ada')).state.identity.type).toBe('unknown')
})

it('a half filled replica waits for its user while the token names another one', () => {
  const empty = after(start(), { type: 'storeOpened', cached: undefined })
  const filling = after(recover(empty, ada), { type: 'stored', user: 'ada', has: 'part' })
  const asBob = recover(filling, bob)
  const facts = ({ state }: World) => [state.replica, isFollowing(state), isFilling(state), sourceOf(state)]
  expect(facts(asBob)).toEqual([{ type: 'filling', user: 'ada' }, false, false, 'host'])
  expect(facts(recover(asBob, ada))).toEqual([{ type: 'filling', user: 'ada' }, true, true, 'host'])
})

it('opens the replica of a revoked guest link, whether the refusal comes before the store or after it (CLI8)', () => {
  const revoked = revokedLink()
  const refusal: Input[] = [{ type: 'greeted' }, { type: 'token', token: ada }, { type: 'refused', error: revoked }]
  const store: Input = { type: 'storeOpened', cached }
  for (const isByLink of [true, false])
    for (const inputs of [
      [store, ...refusal],
      [...refusal, store],
    ]) {
      let { state } = step({ ...initial, user: 'ada', isByLink }, { type: 'connectNow' })
      const reports: Effect[] = []
      for (const input of inputs) {
        const next = step(state, input)
        state = next.state
        reports.push(...next.effects.filter(({ type }) => type === 'report'))
      }
      expect([state.replica.type, healthOf(state), reports]).toEqual(
        isByLink ? ['filling', 'left', [{ type: 'report', error: revoked }]] : ['opening', 'no-quorum', []],
      )
    }
})
