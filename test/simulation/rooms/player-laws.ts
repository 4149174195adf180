/**
 * The safety laws of a room by link, which hold however its players come and go (`players-run.ts`).
 * The workload is a game: one list of moves, to which each transaction appends.
 *
 * 1. The players have one history: one cluster confirms all moves, each confirmed list begins with
 *    the lists that were confirmed before, and no move is in it twice.
 * 2. A player with `role: 'learner'` never has a vote.
 * 6. A move with `timeoutMs: Infinity` ends once all are on. It fails only if its player closes or
 *    leaves, and is in no list if its error says so.
 */
import { insideOf, type SimulatedPeer } from '../../../platform/simulation/cluster.ts'
import { type HarmonyError, isHarmonyError } from '../../../src/base/errors.ts'
import type { PeerId } from '../../../src/base/ids.ts'
import { votersOf } from '../../../src/engine/raft/configuration.ts'

const game = ['game', 7]

const beginsWith = (list: readonly number[], start: readonly number[]): boolean =>
  start.every((move, at) => list[at] === move)

export class Laws {
  readonly broken: string[] = []
  /** The names of the players that have asked never to vote. */
  readonly learners = new Map<PeerId, string>()
  private readonly space: string | undefined
  private cluster: string | undefined
  /** The longest list that was confirmed. */
  private history: readonly number[] = []
  private moves = 0
  /** The moves without a time limit that have not ended. */
  private readonly waiting = new Map<number, SimulatedPeer>()
  /** Of those, the ones whose player has begun to close or to leave, with the code for that. */
  private readonly ended = new Map<number, Set<string>>()
  private readonly refused: number[] = []
  /** How many moves without a time limit were confirmed. */
  patient = 0

  /** @param space The game's, if it is not in the database itself. */
  constructor(space: string | undefined) {
    this.space = space
  }

  require(holds: boolean, law: string): void {
    if (!holds) this.broken.push(law)
  }

  /** Law 2. Call it often for each player that runs. */
  watch(player: SimulatedPeer): void {
    for (const id of votersOf(insideOf(player)!.progress().raft.configuration))
      if (this.learners.has(id) && insideOf(player)!.cluster === this.cluster)
        this.broken.push(`law 2: the learner ${this.learners.get(id)} has a vote`)
  }

  get waitingMoves(): number[] {
    return [...this.waiting.keys()]
  }

  isWaiting(player: SimulatedPeer): boolean {
    return [...this.waiting.values()].includes(player)
  }

  /** Call it before a player stops. @param code With which its moves may end; none if it dies. */
  stops(player: SimulatedPeer, code?: 'CLOSED' | 'NOT_MEMBER'): void {
    for (const [move, mover] of this.waiting) {
      if (mover !== player) continue
      if (code === undefined) this.waiting.delete(move)
      else this.ended.set(move, new Set(this.ended.get(move)).add(code))
    }
  }

  /** Law 6 */
  private failed(move: number, { code, message, maybeCommitted }: HarmonyError): void {
    if (!maybeCommitted) this.refused.push(move)
    // The first space is refused while the version of a member is unknown.
    const lacksSpace = code === 'VERSION_MISMATCH' && this.space !== undefined && this.history.length === 0
    const isListed = this.ended.get(move)?.has(code) === true || (lacksSpace && !maybeCommitted)
    this.require(isListed, `law 6: move ${move} fails with ${code}: ${message}`)
  }

  /** Law 1. Resolves with whether the move was confirmed. */
  async move(player: SimulatedPeer, timeoutMs: number): Promise<boolean> {
    const { history: before } = this
    const move = ++this.moves
    const isPatient = timeoutMs === Infinity
    if (isPatient) this.waiting.set(move, player)
    const db = this.space === undefined ? player.db : player.db.space(this.space)
    const appending = db.transaction(
      async tx => {
        const list = [...((await tx.get<number[]>(game)) ?? []), move]
        tx.put(game, list)
        return list
      },
      { timeoutMs },
    )
    const list = await appending.catch(error => {
      this.require(isHarmonyError(error), `${error}`)
      if (isPatient) this.failed(move, error)
    })
    this.waiting.delete(move)
    if (list === undefined) return false
    if (isPatient) this.patient++
    const { cluster } = insideOf(player)!
    this.cluster ??= cluster
    this.require(cluster === this.cluster, `law 1: ${player.name} confirms a move in a second cluster`)
    const [shorter, longer] = list.length < this.history.length ? [list, this.history] : [this.history, list]
    const fits = list.length > before.length && beginsWith(longer, shorter) && new Set(list).size === list.length
    this.require(fits, `law 1: ${player.name} has the moves ${list}, and others have ${this.history}`)
    this.require(!this.refused.some(one => longer.includes(one)), `law 6: ${longer} has one of ${this.refused}`)
    this.history = longer
    return true
  }
}
