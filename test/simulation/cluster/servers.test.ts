/** Rooms with servers: only servers vote, so visitors come and go without stopping the room. */
import { describe, expect, it } from 'vitest'
import { World, type WorldOptions } from '../../../platform/simulation/world.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import type { PeerJoin } from '../../../src/engine/cluster/peer-types.ts'
import { Host } from '../hosts/simulated-host.ts'
import { someOf } from '../seeds.ts'

const server: Partial<PeerJoin> = { server: true }

class Room {
  readonly world: World
  constructor(seed: number, options?: WorldOptions) {
    this.world = new World(seed, options)
  }

  serve(name: string, options: Partial<PeerJoin> = {}): Host {
    const host = new Host(this.world, name).open()
    expect(host.join({ ...server, ...options })).toBeUndefined()
    return host
  }

  browser(name: string, tabs: number, options: Partial<PeerJoin> = {}): Host[] {
    return Array.from({ length: tabs }, (_, n) => {
      const tab = new Host(this.world, `${name}${n}`, name, { adopts: true }).open()
      expect(tab.join(options)).toBeUndefined()
      return tab
    })
  }

  /** Waits until exactly these hosts vote, by the configuration that `by` knows. */
  expectVoters(voters: readonly Host[], by = voters[0]!): void {
    const expected = voters.map(host => host.peer.id).sort()
    const current = () => {
      const { voters: ids, outgoing } = by.status.raft.configuration
      return outgoing.length > 0 ? ['joint'] : ids
    }
    this.world.runUntil(() => current().join() === expected.join(), 15_000)
    expect(current()).toEqual(expected)
  }
}

/** Ends the process after the peer has closed in good order. */
const reopen = (host: Host): Host => {
  host.crash('kept')
  return host.restart()
}

const closeBrowser = (tabs: readonly Host[]): void => {
  for (const tab of tabs) tab.crash('kept')
}

describe('a room with a server', () => {
  it.each(someOf(1, 6))('serves writes after a browser with all its tabs closed (seed %i)', seed => {
    const room = new Room(seed)
    const shop = room.serve('shop')
    const tabs = room.browser('ada', 3)
    expect(tabs[0]!.put('seat', 'ada')).toBe('ok')
    room.expectVoters([shop])
    closeBrowser(tabs)
    expect(shop.put('price', '9')).toBe('ok')
    const [next] = room.browser('bob', 1)
    expect(next!.get('seat')).toBe('ada')
    expect(next!.put('seat', 'bob')).toBe('ok')
  })

  it.each(someOf(1, 6))('takes over the votes of tabs that founded the room (seed %i)', seed => {
    const room = new Room(seed)
    const tabs = room.browser('ada', 3)
    expect(tabs[0]!.put('seat', 'ada')).toBe('ok')
    const shop = room.serve('shop')
    room.expectVoters([shop])
    closeBrowser(tabs)
    expect(shop.get('seat')).toBe('ada')
    expect(shop.put('seat', 'bob')).toBe('ok')
  })

  it.each([
    ['arrives', 0, /Start the server again/],
    ['is lost', 1, /the server does not answer/],
  ])('keeps the vote of the server through restarts, and names it if its bye %s', (_, closeLossChance, advice) => {
    const room = new Room(1, { network: { closeLossChance } })
    const shop = room.serve('shop')
    const [tab] = room.browser('ada', 1)
    shop.close()
    room.world.run(5000)
    const refusal = tab!.put('seat', 'ada')
    expect(refusal).toBeInstanceOf(HarmonyError)
    expect(refusal).toMatchObject({ code: 'NO_QUORUM', message: expect.stringMatching(advice) })
    expect((refusal as HarmonyError).message).toContain('1 of 1 voters')
    reopen(shop).startJoin(server)
    room.world.runUntil(() => tab!.status.health === 'ok', 15_000)
    expect(tab!.put('seat', 'ada')).toBe('ok')
    room.expectVoters([shop], tab)
    shop.crash()
    room.world.run(5000)
    shop.restart().startJoin(server)
    room.world.runUntil(() => tab!.status.health === 'ok', 15_000)
    expect(tab!.get('seat')).toBe('ada')
    room.expectVoters([shop], tab)
  })

  it('passes the vote of a server that leaves for good to the others, and the next server gets it back', () => {
    const room = new Room(1)
    const shop = room.serve('shop')
    const tabs = room.browser('ada', 1).concat(room.browser('bob', 1), room.browser('eve', 1))
    shop.leave()
    room.expectVoters(tabs)
    expect(tabs[0]!.put('seat', 'ada')).toBe('ok')
    const next = room.serve('next')
    room.expectVoters([next])
    expect(next.get('seat')).toBe('ada')
  })

  it('passes the vote to the second server while the first one restarts', () => {
    const room = new Room(1)
    const [first, second] = [room.serve('first'), room.serve('second')]
    const [tab] = room.browser('ada', 1)
    room.expectVoters([first])
    first.close()
    expect(tab!.put('seat', 'ada')).toBe('ok')
    room.expectVoters([second])
    reopen(first)
    expect(first.join(server)).toBeUndefined()
    expect(first.get('seat')).toBe('ada')
  })

  it('survives the loss of one of three servers, which can be removed', () => {
    const room = new Room(1)
    const [first, second, third] = [room.serve('first'), room.serve('second'), room.serve('third')]
    const [tab] = room.browser('ada', 1)
    room.expectVoters([first, second, third])
    const { id } = third.peer
    third.crash()
    expect(tab!.put('seat', 'ada')).toBe('ok')
    let removed: HarmonyError | undefined | 'pending' = 'pending'
    tab!.peer.room!.order('remove', id, error => {
      removed = error
    })
    room.world.runUntil(() => removed !== 'pending', 15_000)
    expect(removed).toBeUndefined()
    room.world.runUntil(() => tab!.status.raft.configuration.voters.length === 1, 15_000)
    expect([first.peer.id, second.peer.id]).toContain(tab!.status.raft.configuration.voters[0])
    expect(tab!.put('seat', 'bob')).toBe('ok')
  })

  it('lets everyone vote if the room says so, and changes that while it runs', () => {
    const room = new Room(1)
    const shop = room.serve('shop', { voting: 'everyone' })
    const [ada] = room.browser('ada', 1)
    const [bob] = room.browser('bob', 1)
    room.expectVoters([shop, ada!, bob!])
    const order = (host: Host, rule: 'everyone' | 'servers'): HarmonyError | undefined | 'pending' => {
      let answer: HarmonyError | undefined | 'pending' = 'pending'
      host.peer.room!.order(rule, host.peer.id, error => {
        answer = error
      })
      room.world.runUntil(() => answer !== 'pending', 15_000)
      return answer
    }
    expect(order(ada!, 'servers')).toBeUndefined()
    room.expectVoters([shop])
    shop.crash()
    shop.restart()
    expect(shop.join(server)).toBeUndefined()
    room.expectVoters([shop])
    expect(order(bob!, 'everyone')).toBeUndefined()
    room.expectVoters([shop, ada!, bob!])
    // Until the joint configuration has ended, the server is still needed.
    const hasChanged = () => [ada!, bob!].every(tab => tab.status.raft.configuration.outgoing.length === 0)
    expect(room.world.runUntil(hasChanged, 1000)).toBe(true)
    shop.crash()
    expect(ada!.put('seat', 'ada')).toBe('ok')
  })

  it('refuses to promote a peer that is not a server', () => {
    const room = new Room(1)
    const shop = room.serve('shop')
    const [tab] = room.browser('ada', 1)
    let answer: HarmonyError | undefined
    shop.peer.room!.order('promote', tab!.peer.id, error => {
      answer = error
    })
    expect(answer).toMatchObject({ code: 'VALIDATION', message: expect.stringContaining('only servers vote') })
  })
})

describe('a room without servers', () => {
  it.each([1, 2, 3])('survives the loss of any browser of three (seed %i)', seed => {
    const room = new Room(seed)
    const browsers = [room.browser('ada', 3), room.browser('bob', 2), room.browser('eve', 1)]
    const lost = browsers[seed - 1]!
    const [survivor] = browsers[seed % 3]!
    room.world.runUntil(() => survivor!.status.raft.configuration.voters.length % 2 === 1, 15_000)
    room.world.run(5000)
    expect(survivor!.peer.status().essential).toEqual([])
    closeBrowser(lost)
    expect(survivor!.put('seat', 'free')).toBe('ok')
  })
})
