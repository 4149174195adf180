/** Transactions of guests and members with `timeoutMs: Infinity`, while their host is away. */
import { describe, expect, test } from 'vitest'
import { coreOf, simulate } from '../../../platform/simulation/cluster.ts'
import type { Transaction, TransactionOptions } from '../../../src/api/types.ts'
import type { Device, GuestSocket, SocketEvents } from '../../../src/hosting/sync/client/guest-core.ts'
import { loadOwnMerge, Replica } from '../../../src/hosting/sync/replica/replica.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { strict } from '../../support/open-rules.ts'
import { resultOrError } from '../../support/outcomes.ts'
import { ofTab } from '../members/member-run.ts'
import { advance, GuestWorld } from './guest-world.ts'

await loadOwnMerge()

const dayMs = 24 * 60 * 60 * 1000
const pot = ['k', 'pot']
const kinds = ['guest', 'member'] as const
type Kind = (typeof kinds)[number]

class LossyWorld extends GuestWorld {
  /** A connection that has lost one message loses all later ones in that direction. */
  loses: 'answers' | 'requests' | undefined

  override connect(guest: string, events: SocketEvents): GuestSocket {
    const lost = new Set<string>()
    const passes = (kind: string): boolean => !(this.loses === kind ? lost.add(kind) : lost).has(kind)
    const socket = super.connect(guest, {
      ...events,
      onMessage: bytes => passes('answers') && events.onMessage(bytes),
    })
    return { ...socket, send: bytes => passes('requests') && socket.send(bytes) }
  }
}

/** A pot of 100 in a room of `voters`, the first of which is the host. */
async function room(kind: Kind, voters = 1) {
  const cluster = simulate(`waiting ${kind}`)
  const world = new LossyWorld(cluster, kind)
  const host = voters === 1 ? cluster.peer('host') : (await cluster.peers(voters))[0]!
  if (voters === 1) await host.open()
  const write = { keys: { prefix: ['k'], allow: () => true } }
  const rules: Rules = { ...strict, version: 1, access: () => kind, read: () => [['k']], write }
  const serve = () => cluster.run(world.serve(host, rules))
  await serve()
  await cluster.run(host.db.put(pot, 100))

  const phone = cluster.peer('phone')
  await phone.open()
  const device: Device = {
    onConflict: 'discard-local',
    hasReplica: async () => false,
    noteReplica: async () => {},
    open: given => Replica.open(ofTab(coreOf(phone)), given),
  }
  const db =
    kind === 'guest'
      ? (await cluster.run(world.guest())).db
      : await cluster.run(world.member(device, coreOf(phone).clock, () => false))
  const seen = { runs: 0, hasEnded: false }
  function start(pay: (tx: Transaction) => Promise<unknown>, beforeCommit = () => {}, options?: TransactionOptions) {
    const run = async (tx: Transaction) => {
      const result = await pay(tx)
      if (++seen.runs === 1) beforeCommit()
      return result
    }
    return resultOrError(db.transaction(run, { ...options, timeoutMs: Infinity })).finally(() => {
      seen.hasEnded = true
    })
  }
  return {
    ...{ cluster, world, host, db, seen, start, serve },
    time: cluster.world.process(kind === 'guest' ? 'guests' : 'phone').time,
    pass: (ms: number) => advance(cluster, ms),
    left: () => cluster.run(host.db.get(pot)),
    lose: (what: LossyWorld['loses']) => (): void => {
      world.loses = what
    },
    mend(): void {
      world.loses = undefined
      world.cut()
    },
  }
}

async function readAndPay(tx: Transaction): Promise<number> {
  const left = (await tx.get<number>(pot))! - 7
  tx.put(pot, left)
  return left
}

/** No condition on the pot keeps a second copy from taking effect. */
async function payBlindly(tx: Transaction): Promise<string> {
  await tx.get(['k', 'other'])
  tx.add(pot, -7, { min: 0 })
  return 'paid'
}

const unknown = { code: 'COMMIT_UNKNOWN', maybeCommitted: true }

describe('a transaction without a time limit', () => {
  test.each(kinds)('STAY1 of a %s waits while it is offline', async kind => {
    const { cluster, world, host, seen, start, serve, pass, left } = await room(kind)
    world.leave(host)
    await pass(1000)
    const call = start(readAndPay)
    await cluster.run(host.db.put(pot, 50))
    await pass(60_000)
    expect(seen.hasEnded).toBe(false)
    await serve()
    expect([await cluster.run(call), await left()]).toEqual([43, 43])
  })

  test.each(kinds)('STAY3 of a %s whose answer is lost returns the run that committed', async kind => {
    for (const [pay, result] of [
      [readAndPay, 93],
      [payBlindly, 'paid'],
    ] as const) {
      const { cluster, host, seen, start, pass, left, lose, mend } = await room(kind)
      const call = start(pay, lose('answers'))
      await pass(45_000)
      expect([seen.hasEnded, await left()]).toEqual([false, 93])
      await cluster.run(host.db.add(pot, 1000))
      mend()
      expect([await cluster.run(call), seen.runs, await left()]).toEqual([result, 1, 1093])
    }
  })

  test.each(kinds)('STAY3 of a %s pays once if the quorum is lost amid its commit', async kind => {
    for (let afterMs = 0; afterMs <= 24; afterMs += 6) {
      const { cluster, host, seen, start, pass, left } = await room(kind, 3)
      const call = start(
        payBlindly,
        () => void cluster.world.after(afterMs, 'outage', () => cluster.isolate(host.name)),
      )
      await pass(25_000)
      if (afterMs === 0) expect(seen.hasEnded).toBe(false)
      cluster.heal()
      const result = await cluster.run(call)
      await pass(5000)
      expect([result, await left()], `after ${afterMs} ms`).toEqual(['paid', 93])
    }
  })

  test.each(kinds)('STAY2 of a %s ends without an effect on a signal while it is offline', async kind => {
    for (const when of ['before it reads', 'before it commits']) {
      const { cluster, world, host, db, serve, pass, left } = await room(kind)
      const goOffline = async (): Promise<void> => {
        world.leave(host)
        await new Promise<void>(resolve => cluster.world.after(1000, 'offline', resolve))
      }
      if (when === 'before it reads') await cluster.run(goOffline())
      const controller = new AbortController()
      const pay = (tx: Transaction) => readAndPay(tx).then(goOffline)
      const call = resultOrError(db.transaction(pay, { timeoutMs: Infinity, signal: controller.signal }))
      await pass(20_000)
      controller.abort()
      expect(await cluster.run(call), when).toMatchObject({ code: 'ABORTED', maybeCommitted: false })
      await serve()
      await pass(40_000)
      expect([await cluster.run(db.get(pot)), await left()], when).toEqual([100, 100])
    }
  })

  test.each(kinds)('STAY5 of a %s says on a signal or a close that its sent commit may count', async kind => {
    for (const code of ['ABORTED', 'CLOSED']) {
      const { cluster, db, start, pass, left, lose } = await room(kind)
      const controller = new AbortController()
      const call = start(payBlindly, lose('answers'), { signal: controller.signal })
      await pass(30_000)
      if (code === 'ABORTED') controller.abort()
      else await cluster.run(db.close())
      expect([await cluster.run(call), await left()]).toMatchObject([{ code, maybeCommitted: true }, 93])
    }
  })

  test.each(kinds)('STAY6 of a %s finds its outcome after 6 days, and not after 8', async kind => {
    for (const days of [6, 8]) {
      const { cluster, time, seen, start, pass, left, lose, mend } = await room(kind)
      const call = start(payBlindly, lose('answers'))
      await pass(15_000)
      time.jumpWall(days * dayMs)
      mend()
      expect([await cluster.run(call), seen.runs, await left()]).toMatchObject([days < 7 ? 'paid' : unknown, 1, 93])
    }
  })

  /** Pays, and loses the answer. The host then gets its files from before the payment. */
  async function overRestore(kind: Kind, hasSeenLostData: boolean) {
    const { cluster, world, host, db, seen, start, serve, pass, left, lose, mend } = await room(kind)
    const [{ disk }, { disk: shelf }] = [cluster.world.process('host'), cluster.world.process('shelf')]
    const restart = async (meanwhile: () => void): Promise<void> => {
      world.leave(host)
      host.crash()
      meanwhile()
      await host.open()
      await serve()
    }
    await restart(() => shelf.copyFrom(disk))
    await pass(5000)
    if (hasSeenLostData) await cluster.run(db.put(['k', 'lost'], 1))
    const call = start(payBlindly, lose('answers'))
    await pass(15_000)
    expect(await left()).toBe(93)
    await restart(() => disk.copyFrom(shelf))
    mend()
    return [await cluster.run(call), seen.runs, await left()]
  }

  test.each(kinds)('STAY6 of a %s is not sent again to a host that was restored', async kind => {
    expect(await overRestore(kind, true)).toMatchObject([unknown, 1, 100])
  })

  test.each(kinds)('STAY6 of a %s pays once if a restore has kept all that it has seen', async kind => {
    expect(await overRestore(kind, false)).toEqual(['paid', 1, 93])
  })

  test.each(kinds)('STAY7 of a %s runs again if its repeated commit meets a conflict', async kind => {
    const { cluster, host, seen, start, pass, left, lose, mend } = await room(kind)
    const call = start(readAndPay, lose('requests'))
    await pass(15_000)
    await cluster.run(host.db.put(pot, 50))
    mend()
    expect([await cluster.run(call), seen.runs, await left()]).toEqual([43, 2, 43])
  })

  test.each(kinds)('STAY7 of a %s is unknown if its repeated commit meets a bound', async kind => {
    const { cluster, host, start, pass, left, lose, mend } = await room(kind)
    const call = start(payBlindly, lose('requests'))
    await pass(15_000)
    await cluster.run(host.db.put(pot, 5))
    mend()
    expect([await cluster.run(call), await left()]).toMatchObject([unknown, 5])
  })
})
