/**
 * Real peers get calls of `join`, `leave`, `close` and `recover` at random moments, among full
 * disks, lost locks and crashes. This tests the driver, as `test/unit/cluster/lifecycle/` tests the
 * machine.
 */
import { afterEach, expect, it, vi } from 'vitest'
import { World } from '../../../platform/simulation/world.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import type { ClusterId } from '../../../src/base/ids.ts'
import { encodeText } from '../../../src/base/text.ts'
import { decodeHome } from '../../../src/engine/cluster/lifecycle/home.ts'
import { Peer } from '../../../src/engine/cluster/peer.ts'
import type { PeerJoin } from '../../../src/engine/cluster/peer-types.ts'
import { writeOf } from '../../../tools/runs/client.ts'
import { seedsOf } from '../../support/seeds.ts'
import { Host } from '../hosts/simulated-host.ts'

interface Call {
  readonly name: string
  answers: number
}

/** An application, and what it has asked of its database since the process started. */
interface User {
  readonly host: Host
  calls: Call[]
  /** The cluster that has acknowledged a write. Only `discard-local` and `recover` may end it. */
  keeps: ClusterId | undefined
  mayChangeCluster: boolean
  /** It has called `close`, or has lost its lock. */
  hasEnded: boolean
}

function run(seed: number, story: string[]): void {
  const world = new World(seed)
  const random = world.random('lives')
  const oneOf = <T>(...all: T[]): T => all[random.between(0, all.length - 1)]!
  const profile = oneOf(undefined, undefined, 'profile')
  const users = [0, 1, 2].map((n): User => {
    const host = new Host(world, `h${n}`, profile, { adopts: true }).open()
    return { host, calls: [], keeps: undefined, mayChangeCluster: false, hasEnded: false }
  })
  let isCalm = false
  const note = ({ host }: User, what: string): void => void story.push(`${world.nowMs.toFixed(1)} ${host.name} ${what}`)

  function call(user: User, name: string): (result: unknown) => void {
    const made = { name, answers: 0 }
    user.calls.push(made)
    note(user, name)
    return result => {
      made.answers++
      note(user, `${name}: ${result instanceof HarmonyError ? result.code : 'ok'}`)
      // An application may call again from within an answer.
      if (!isCalm && random.between(1, 8) === 1) oneOf(join, leave, close)(user)
    }
  }

  function join(user: User): void {
    const options = {
      room: oneOf('r', 'r', 'r', 'r', 's'),
      bootstrap: oneOf<PeerJoin['bootstrap']>('auto', 'auto', 'auto', true, false),
      onConflict: oneOf<PeerJoin['onConflict']>('fail', 'fail', 'discard-local'),
      background: oneOf(false, true),
      voting: oneOf<PeerJoin['voting']>(undefined, undefined, 'everyone', 'servers'),
    }
    user.mayChangeCluster ||= options.onConflict === 'discard-local'
    const way = { secret: 'hs1_simulationsimulationsimulation', rendezvous: [user.host.process.rendezvous] }
    user.host.adoption.join({ ...options, ...way, requestedRole: 'auto' }, call(user, `join ${Object.values(options)}`))
  }

  const leave = (user: User): void => user.host.adoption.leave(call(user, 'leave'))

  function close(user: User): void {
    user.hasEnded = true
    user.host.adoption.close(call(user, 'close'))
  }

  function recover(user: User): void {
    user.mayChangeCluster = true
    user.host.lifecycle.recover(call(user, 'recover'))
  }

  function write(user: User): void {
    const { peer } = user.host
    note(user, 'write')
    peer.clients.write(writeOf([{ type: 'put', key: encodeText('k'), value: encodeText('v') }]), 3000, result => {
      if (!('error' in result) && peer.summary().hasData) user.keeps = peer.cluster
    })
  }

  function fill(user: User): void {
    const { disk } = user.host.process
    note(user, 'disk fills')
    if (oneOf(true, false)) disk.full = true
    else disk.strike(random.between(1, 12), 'full')
  }

  function free(user: User): void {
    note(user, 'disk has space')
    user.host.process.disk.strike(Number.MAX_SAFE_INTEGER / 2, 'full')
    user.host.process.disk.full = false
  }

  function lose(user: User): void {
    note(user, 'lock is lost')
    user.hasEnded = true
    user.host.adoption.lose(new HarmonyError('STORAGE_LOST', 'the lock was taken away'))
  }

  function restart(user: User): void {
    note(user, 'restarts')
    expect(user.calls.filter(({ answers }) => answers > 1)).toEqual([])
    user.calls = []
    user.hasEnded = false
    user.host.crash(oneOf('lost', 'kept'))
    free(user)
    user.host.restart()
  }

  const hasClosed = ({ calls }: User): boolean => calls.some(({ name, answers }) => name === 'close' && answers > 0)
  const open = (user: User): string[] => user.calls.filter(({ answers }) => answers !== 1).map(({ name }) => name)

  for (let turn = 0; turn < 40; turn++) {
    const user = oneOf(...users)
    const usual = [join, join, join, join, write, write, leave, leave, recover, fill, free, free, restart]
    // A few steps of the world apart, so that one thing meets the job that the other has started.
    for (let burst = random.between(1, 3); burst > 0; burst--) {
      const act = hasClosed(user) ? restart : oneOf(...usual, oneOf(close, close, lose))
      act(user)
      for (let steps = oneOf(0, 2, 10, 60) * random.between(0, 3); steps > 0; steps--) world.step()
    }
    world.run(random.between(0, oneOf(50, 1500, 4000)))
    for (const { host, keeps, mayChangeCluster } of users)
      if (keeps !== undefined && !mayChangeCluster) expect(host.peer.cluster, `ROOM2 ${host.name}`).toBe(keeps)
  }

  // Whatever has happened, each peer that still runs can leave, and become a member of a new room.
  isCalm = true
  for (const user of users) free(user)
  const founder = new Host(world, 'founder').open()
  expect([founder.join({ room: 'new', bootstrap: true }), founder.put('new', 'data')]).toEqual([undefined, 'ok'])
  for (const user of users.filter(one => !one.hasEnded)) {
    const { host } = user
    const runs = (): boolean =>
      host.peer.room!.view(() => false).failure === undefined && host.status.paused === undefined
    expect(world.runUntil(runs, 40_000), `${host.name} runs`).toBe(true)
    note(user, 'moves to the new room')
    host.leave()
    // It has left a room that it was looking at, and is still a member of the other one.
    if (decodeHome(host.lifecycle.store.superblock.home).status !== 'left' && host.status.health === 'left') continue
    expect([host.join({ room: 'new', onConflict: 'discard-local' }), host.get('new')]).toEqual([undefined, 'data'])
  }
  founder.close()

  for (const user of users) close(user)
  world.runUntil(() => users.every(user => open(user).length === 0), 30_000)
  expect(users.map(open), 'LIFE3').toEqual([[], [], []])
  // A timer that is left would keep a process alive.
  world.run(60_000)
  expect(world.step(), 'something runs after all have closed').toBe(false)
}

afterEach(() => void vi.restoreAllMocks())

it.each(seedsOf(12, 500))('each call is answered once, and no assertion fires: seed %i', seed => {
  // A peer that has stopped already reports no further exception.
  const fail = vi.spyOn(Peer.prototype, 'fail')
  const story: string[] = []
  try {
    run(seed, story)
    for (const [error] of fail.mock.calls) if (!(error instanceof HarmonyError)) throw error
  } catch (error) {
    console.log(story.join('\n'))
    throw error
  }
})
