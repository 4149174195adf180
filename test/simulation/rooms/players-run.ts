/**
 * Seeded players: two to five devices share a game by a link. They open, reload, close, leave and
 * are killed in any order, some in the same instant, while signalling comes and goes. Beside the
 * laws of `player-laws.ts`, these hold for the voters that the manual names:
 *
 * 3. When all are on, every player can move, and the largest odd number of them vote.
 * 4. If they then close or leave one after another, those that stay can move.
 * 5. If all close, at whatever pace, an odd number of voters remains. Any majority of them can move
 *    the next day. So can any majority of the voters if all were killed.
 */
import { insideOf, type SimulatedCluster, type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { HarmonyError } from '../../../src/base/errors.ts'
import type { RaftStatus } from '../../../src/engine/raft/types.ts'
import { Laws } from './player-laws.ts'

const steps = 8
const lookEveryMs = 50
const moveEveryMs = 1000
const via = 'wss://signal.example/signal'

/** In these runs, half of the moves that nothing waits for have no time limit. */
const hasPatience = (seed: number): boolean => seed % 3 === 1

/** Returns the first broken law with the steps before it, or nothing. */
export async function play(seed: number, counts = { patient: 0 }): Promise<string[]> {
  const table = new Table(simulate(seed), hasPatience(seed) ? 0.5 : 0)
  await table.run()
  counts.patient += table.laws.patient
  return table.laws.broken.slice(0, 1).map(law => [law, ...table.story].join('\n'))
}

interface Player {
  readonly peer: SimulatedPeer
  readonly role: 'auto' | 'learner'
  /** As an app must, it moves only while `playing`: outside its room a device commits alone. */
  state: 'off' | 'joining' | 'playing' | 'leaving' | 'left' | 'closing'
}

type Ending = 'close' | 'leave' | 'kill' | 'power'

const statusOf = ({ peer }: Player): RaftStatus => insideOf(peer)!.progress().raft
const namesOf = (players: readonly Player[]): string => players.map(({ peer }) => peer.name).join()

class Table {
  readonly laws: Laws
  readonly story: string[] = []
  private readonly cluster: SimulatedCluster
  private readonly random
  private readonly players: Player[]
  /** Replaces the time limit of some moves. It has random numbers of its own. */
  private readonly limitOf: (ms: number) => number
  private link = ''
  /** Infinite in a run whose players think for long. */
  private nextMoveMs: number

  constructor(cluster: SimulatedCluster, patientShare: number) {
    const patience = cluster.world.random('patience')
    this.limitOf = ms => (patience.chance(patientShare) ? Infinity : ms)
    this.cluster = cluster
    const random = cluster.world.random('players')
    this.random = random
    cluster.configure({ relay: random.chance(0.5), delayMsMax: random.pick([1, 5, 5, 40]) })
    this.players = Array.from({ length: random.pick([2, 2, 3, 3, 4, 5]) }, (_, at) => {
      const browser = random.chance(0.6) && { profile: `browser ${at}` }
      const peer = cluster.peer(`${browser ? 'tab' : 'node'}${at}`, { cacheBytes: 1 << 20, ...browser })
      return { peer, role: at > 0 && random.chance(0.2) ? 'learner' : 'auto', state: 'off' }
    })
    this.laws = new Laws(random.chance(0.2) ? 'game' : undefined)
    this.nextMoveMs = random.chance(0.5) ? 0 : Infinity
  }

  async run(): Promise<void> {
    const { random, players, laws } = this
    await this.create(players[0]!)
    const choices = [
      () => this.open(this.some()),
      () => this.open(players),
      () => this.reload(this.some()),
      () => this.end(this.some()),
      () => this.end(this.some()),
      () => this.setSignaling(random.chance(0.6) ? 'down' : 'up'),
      () => this.goOneByOne(),
      () => this.partForTheDay(),
    ]
    for (let step = 0; step < steps && laws.broken.length === 0; step++) {
      await random.pick(choices)()
      await this.waitFor(() => false, random.pick([0, 0, 50, 300, 1500, 7000]))
    }
    await this.gather()
  }

  /** Usually one player, and otherwise several, which then act in the same instant. */
  private some(): Player[] {
    const { random, players } = this
    return random.shuffle([...players]).slice(0, random.chance(0.5) ? 1 : random.between(2, players.length))
  }

  private in(...states: readonly Player['state'][]): Player[] {
    return this.players.filter(({ state }) => states.includes(state))
  }

  private named(ids: readonly string[]): Player[] {
    return this.players.filter(({ peer }) => ids.includes(insideOf(peer)?.id ?? ''))
  }

  private say(text: string): void {
    const votes = this.in('playing').map(one => namesOf(this.named(statusOf(one).configuration.voters)))
    const line = `${(this.cluster.nowMs / 1000).toFixed(2)} s: ${text}; voters: ${[...new Set(votes)].join(' or ')}`
    if (this.laws.broken.length === 0) this.story.push(line)
  }

  private async waitFor(holds: () => boolean, limitMs: number): Promise<boolean> {
    const { cluster, laws, random } = this
    for (const endMs = cluster.nowMs + limitMs; !holds(); await cluster.advance(lookEveryMs)) {
      if (cluster.nowMs >= endMs) return false
      const playing = this.in('playing')
      for (const { peer } of playing) laws.watch(peer)
      if (cluster.nowMs < this.nextMoveMs || playing.length === 0) continue
      this.nextMoveMs = cluster.nowMs + moveEveryMs
      void laws.move(random.pick(playing).peer, this.limitOf(3000))
    }
    return true
  }

  // What players do

  private async create(creator: Player): Promise<void> {
    const db = await creator.peer.open()
    if (this.random.chance(0.2)) this.setSignaling('down')
    this.link = await this.cluster.run(db.cluster.share({ via }))
    creator.state = 'playing'
    this.say(`${creator.peer.name} invites ${this.players.slice(1).map(({ peer, role }) => `${peer.name} (${role})`)}`)
    if (this.random.chance(0.5)) await this.expectMove(creator, 'law 3')
  }

  private async open(chosen: readonly Player[]): Promise<void> {
    await this.waitFor(() => chosen.every(({ state }) => state !== 'closing' && state !== 'leaving'), 60_000)
    const absent = chosen.filter(({ state }) => state === 'off' || state === 'left')
    if (absent.length === 0) return
    this.say(`open ${namesOf(absent)}`)
    await this.cluster.run(Promise.all(absent.map(player => player.peer.start().then(() => void this.join(player)))))
  }

  private async join(player: Player): Promise<void> {
    const { peer, role } = player
    const { db } = peer
    const isJoining = (): boolean => player.state === 'joining' && peer.db === db
    if (role === 'learner') this.laws.learners.set(insideOf(peer)!.id, peer.name)
    player.state = 'joining'
    try {
      await db.cluster.join(this.link, { role })
    } catch (error) {
      if (!isJoining()) return
      if ((error as HarmonyError).retryable) return this.join(player)
      return this.laws.require(false, `law 3: ${peer.name} cannot join: ${error}`)
    }
    if (!isJoining()) return
    player.state = 'playing'
    void this.laws.move(peer, this.limitOf(5000))
  }

  private end(chosen: readonly Player[]): void {
    for (const player of chosen) void this.stop(player, this.random.pick(['close', 'close', 'leave', 'kill', 'power']))
  }

  private async stop(player: Player, how: Ending): Promise<void> {
    const { peer, state } = player
    if (state === 'off' || (how === 'close' && state === 'closing') || (how === 'leave' && state !== 'playing')) return
    this.say(`${how} ${peer.name}`)
    if (how === 'kill' || how === 'power') {
      player.state = 'off'
      this.laws.stops(peer)
      return peer.crash(how === 'kill' ? 'kept' : 'lost')
    }
    const [during, after] = how === 'close' ? (['closing', 'off'] as const) : (['leaving', 'left'] as const)
    player.state = during
    this.laws.stops(peer, how === 'close' ? 'CLOSED' : 'NOT_MEMBER')
    const ending = how === 'close' ? peer.db.close() : peer.db.cluster.leave()
    await ending.catch(error => this.laws.require(false, `${peer.name} cannot ${how}: ${error}`))
    // A waiting call fails in a task of its own, which a process that is killed now would not run.
    if (how === 'close' && this.laws.isWaiting(peer))
      await new Promise<void>(resolve => this.cluster.world.after(1, 'the end of a closed process', resolve))
    if (player.state !== during) return
    player.state = after
    if (how === 'close') peer.crash('kept')
  }

  /** A page that is reloaded may or may not have had the time to close its database. */
  private async reload(chosen: readonly Player[]): Promise<void> {
    for (const player of chosen) void this.stop(player, this.random.pick(['close', 'kill']))
    await this.cluster.advance(this.random.pick([0, 20, 150]))
    for (const player of chosen) void this.stop(player, 'kill')
    await this.open(chosen)
  }

  private setSignaling(state: 'up' | 'down'): void {
    this.say(`signalling is ${state}`)
    this.cluster.world.network.signaling.setDown(state === 'down')
  }

  // The laws of progress

  /** Law 3. Resolves with whether all laws have held so far. */
  private async gather(): Promise<boolean> {
    const { players, laws } = this
    if (laws.broken.length > 0) return false
    this.setSignaling('up')
    await this.open(players)
    const able = players.filter(({ role }) => role === 'auto').length
    const isSettled = (player: Player): boolean => {
      if (player.state !== 'playing') return false
      const { configuration, changePending } = statusOf(player)
      const members = player.peer.db.cluster.members()
      const isAll = members.filter(({ state }) => state === 'self' || state === 'connected').length === players.length
      return isAll && !changePending && configuration.voters.length === able - 1 + (able % 2)
    }
    // A voter that has just left may still be on its way out of the configuration.
    let settledMs = this.cluster.nowMs
    const hasRested = (): boolean => {
      if (!players.every(isSettled)) settledMs = this.cluster.nowMs
      return this.cluster.nowMs - settledMs >= 2000
    }
    const isWell = await this.waitFor(hasRested, 90_000)
    this.say('all are on')
    const seen = players.map(({ peer, state }) => `${peer.name} is ${state} and ${peer.db.cluster.status().health}`)
    laws.require(isWell, `law 3: the room does not settle: ${seen.join(', ')}`)
    const { waitingMoves } = laws
    const haveEnded = (): boolean => !laws.waitingMoves.some(move => waitingMoves.includes(move))
    laws.require(
      haveEnded() || (await this.waitFor(haveEnded, 20_000)),
      `law 6: the moves ${laws.waitingMoves} do not end`,
    )
    for (const player of players) await this.expectMove(player, 'law 3')
    return laws.broken.length === 0
  }

  /** Law 4. The last to stay is no learner, because that could not take the vote. */
  private async goOneByOne(): Promise<void> {
    const { random, cluster } = this
    if (!(await this.gather())) return
    const last = random.pick(this.players.filter(({ role }) => role === 'auto'))
    const others = random.shuffle(this.players.filter(player => player !== last))
    for (const player of others.slice(0, random.between(1, others.length))) {
      await cluster.run(this.stop(player, random.pick(['close', 'close', 'leave'])))
      // Until the others hear of it, they act as if they went in the same instant.
      const { id } = insideOf(player.peer)!
      await this.waitFor(() => !this.in('playing').some(({ peer }) => insideOf(peer)!.links.adverts.has(id)), 5000)
      await this.waitFor(() => false, random.pick([0, 0, 100, 3000]))
    }
    await this.expectMove(random.pick(this.in('playing')), 'law 4')
  }

  /** Law 5 */
  private async partForTheDay(): Promise<void> {
    const { random, cluster, players, laws } = this
    if (!(await this.gather())) return
    const how = random.pick(['close', 'close', 'close', 'kill'] as const)
    const pace = random.pick(['at once', 'in a row', 'overlapping', 'slowly'])
    for (const player of random.shuffle([...players])) {
      const stopping = this.stop(player, how)
      if (pace === 'in a row') await cluster.run(stopping)
      if (pace === 'overlapping') await cluster.advance(random.between(1, 250))
      if (pace === 'slowly') await this.waitFor(() => false, 8000)
    }
    laws.require(await this.waitFor(() => this.in('off').length === players.length, 30_000), 'law 5: a close hangs')
    const [newest] = players.map(statusOf).sort((a, b) => b.term - a.term || b.lastIndex - a.lastIndex)
    const { voters, outgoing } = newest!.configuration
    const left = [voters, outgoing].map(half => namesOf(this.named(half))).filter(Boolean)
    laws.require(voters.length % 2 === 1 && outgoing.length === 0, `law 5: the voters are ${left.join(' and ')}`)
    const back = random.shuffle(this.named(voters)).slice(0, (voters.length + 1) / 2)
    await this.open(back)
    if (laws.broken.length === 0) await this.expectMove(random.pick(back), `law 5, with the voters ${left}`)
  }

  private async expectMove(player: Player, law: string): Promise<void> {
    const { cluster, laws } = this
    const endMs = cluster.nowMs + 20_000
    while (laws.broken.length === 0) {
      if (player.state === 'playing' && (await cluster.run(laws.move(player.peer, 2000)))) return
      laws.require(cluster.nowMs <= endMs, `${law}: ${player.peer.name} is ${player.state}, and cannot move`)
      await this.waitFor(() => false, 200)
    }
  }
}
