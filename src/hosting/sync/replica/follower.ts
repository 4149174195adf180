/**
 * Keeps a member's stored replica up to date with the host. The store has two *sides*: one copy of
 * the room is shown, while a new one is downloaded to the spare side. Each step starts from what
 * the store has, so a step that fails, a lost connection and a crash all leave nothing to repair.
 *
 *   the store has                     step
 *   nothing of the host's history     empties the spare side, and stores the first page there
 *   some pages                        stores the next page
 *   all pages, of several versions    applies the commits since the first; then the side is shown
 *   a whole replica                   applies the next commits; after a gap, as in the first row
 *   a fork (`forks.ts`)               none, or stages its rows; then as in the first row
 *
 * Each tab has a follower. One that finds its work done by another lets that one go first.
 */

import { assert } from '../../../base/assert.ts'
import { Backoff } from '../../../base/backoff.ts'
import { failureOf, HarmonyError, isHarmonyError } from '../../../base/errors.ts'
import { headBytes } from '../../../engine/raft-group/versioned.ts'
import type { HostLink } from '../client/host-link.ts'
import { isFollowing } from '../client/machine.ts'
import type { Position } from '../protocol/ancestry.ts'
import { ChangeRequests, type Changes, requestsAhead } from './change-requests.ts'
import { type Downloads, undecodable } from './downloads.ts'
import { stage } from './forks.ts'
import { type Filling, forkOf, isSameOwner, type Owner, sideOf } from './replica-layout.ts'
import type { Owned, StoredReplica } from './stored-replica.ts'

/** How long another tab has for the same commits, and for the next page. */
const courtesyMs = { commits: 100, page: 1_000 } as const
const retryPolicy = { minMs: 50, maxMs: 2_000 }
const trimmedAfterSteps = 256

export interface FollowerDeps {
  readonly link: HostLink
  /** The version that a caller waits for; 0 if none does. */
  wanted(): number
  report(error: HarmonyError): void
}

/** A connection on which the owner is a member. */
interface MemberConnection {
  readonly connectionId: number
  readonly history: string
  /** That of the welcome. */
  readonly version: number
}

export class Follower {
  /** Why the last step has failed. */
  problem: HarmonyError | undefined
  private readonly stored: StoredReplica
  private readonly owner: Owner
  private readonly deps: FollowerDeps
  private readonly requests: ChangeRequests
  private readonly downloads: Downloads
  /** The number of answers in a row that have not brought what a caller waits for. */
  private emptyAnswers = 0
  private endPause: () => void = () => {}
  /** Another tab has done the last step. */
  private isSecond = false
  private tidied = { generation: 0, steps: 0 }
  private isRunning = false
  private isOver = false

  constructor(stored: StoredReplica, owner: Owner, deps: FollowerDeps, downloads: Downloads) {
    this.stored = stored
    this.owner = owner
    this.deps = deps
    this.downloads = downloads
    this.requests = new ChangeRequests(deps.link, downloads)
  }

  /** Call it when the connection has changed, or what callers wait for. */
  wake(): void {
    if (!this.isRunning) return void this.run()
    if (this.isBehind) this.requests.flush()
  }

  stop(): void {
    this.isOver = true
    this.endPause()
  }

  /** The problem, unless it passes by itself. A full disk is one. */
  get fault(): HarmonyError | undefined {
    const { problem } = this
    // CLOSED comes from a host that is stopping, or from a store that another tab takes over.
    const isFault = this.connection !== undefined && failureOf(problem) === 'final' && problem?.code !== 'CLOSED'
    return isFault ? problem : undefined
  }

  private get isBehind(): boolean {
    return this.deps.wanted() > this.stored.state.version
  }

  private get connection(): MemberConnection | undefined {
    const { host, connectionId, state } = this.deps.link
    const history = isFollowing(state) ? host?.about?.history : undefined
    const isOwn = !this.isOver && isSameOwner(this.owner, this.stored.state.head?.owner)
    return isOwn && history !== undefined ? { connectionId, history, version: host!.version } : undefined
  }

  private async run(): Promise<void> {
    this.isRunning = true
    const backoff = new Backoff(retryPolicy)
    for (let connection = this.connection; connection !== undefined; connection = this.connection) {
      try {
        await this.step(connection, this.stored.state as Owned)
        await this.downloads.finish()
        this.problem = undefined
        backoff.reset()
      } catch (cause) {
        // What has ended the former connection says nothing of this one.
        if (this.connection?.connectionId === connection.connectionId)
          this.fail(isHarmonyError(cause) ? cause : new HarmonyError('CORRUPT', `${cause}`, { cause }))
        if (isHarmonyError(cause, 'QUOTA')) await this.downloads.onFullDisk()
        await this.pause(backoff.nextMs())
        await this.stored.refresh().catch(() => {})
      }
    }
    this.isRunning = false
  }

  private fail(error: HarmonyError): void {
    const isNew = error.code !== this.problem?.code
    this.problem = error
    if (isNew && this.fault !== undefined) this.deps.report(error)
  }

  private async step(connection: MemberConnection, state: Owned): Promise<void> {
    assert(isSameOwner(this.owner, state.head.owner), 'a follower changes only the replica of its owner')
    const { filling, history } = state.head
    const fork = forkOf(state.head)
    // Another tab has found the fork. The next connection of this one gets the same verdict, or
    // lifts it.
    if (fork?.state === 'undecided') return this.deps.link.reconnect()
    if (fork === undefined && filling === undefined && history === connection.history)
      return this.follow(connection, state)
    if (this.isSecond) await this.pause(courtesyMs.page)
    if (this.stored.state.at !== state.at) return
    if (fork?.state === 'staging') this.isSecond = !(await stage(this.stored, state, fork))
    else if (filling === undefined) this.isSecond = !(await this.begin(connection, state))
    else if (filling.history !== connection.history) await this.stored.abandon(state)
    else this.isSecond = !(await this.goOn(connection, state, filling))
  }

  private async follow(connection: MemberConnection, state: Owned): Promise<void> {
    const { stored } = this
    const { ancestry } = this.deps.link.seen
    if (state.ancestry === undefined && ancestry !== undefined && state.version <= connection.version)
      await stored.addAncestry(state, ancestry)
    if (!(await this.tidy(state))) return void (await stored.refresh())
    const changes = await this.requests.next(connection.connectionId, state.version, this.isBehind)
    this.emptyAnswers = changes?.version === state.version && this.isBehind ? this.emptyAnswers + 1 : 0
    if (this.isSecond && !this.isBehind) await this.pause(courtesyMs.commits)
    const now = stored.state as Owned
    const isSameReplica = now.head.generation === state.head.generation && now.head.filling === undefined
    if (!isSameReplica || now.version < state.version || forkOf(now.head) !== undefined) return
    // Another tab may have brought commits from another history since this connection was checked.
    const isNews = changes === undefined || changes.version > now.version
    const verdict = isNews ? await this.compare(connection, now, changes?.version) : undefined
    if (verdict === 'forked') return this.deps.link.reconnect()
    if (changes === undefined || verdict === 'forgotten') {
      // The gap may be behind what another tab has applied.
      if (now.version === state.version) this.isSecond = !(await this.begin(connection, now))
    } else if (changes.version > now.version) {
      const commits = await this.resolve(changes, now, now.head.generation, now.version)
      this.isSecond = commits === undefined || !(await stored.apply(now, commits, changes))
    }
    // Without progress, asking again at once would not bring what a caller waits for.
    else if (this.emptyAnswers > requestsAhead) await this.pause(retryPolicy.minMs)
  }

  /** Undefined: another tab has changed the bases of the deltas meanwhile. @throws CORRUPT */
  private async resolve({ commits }: Changes, state: Owned, generation: number, since: number) {
    const resolved = await this.downloads.resolve(commits, sideOf(generation), since)
    if (resolved !== undefined) return resolved
    const now = await this.stored.refresh()
    if (now.at !== state.at || now.version !== state.version) return undefined
    // The next request goes back, so the host forgets its bases.
    throw undecodable()
  }

  /** @param version A version that the host has reached. @throws As `HostLink.ask`. */
  private async compare(connection: MemberConnection, position: Position, version = connection.version) {
    const { type } = await this.deps.link.seen.compare(position, version)
    if (this.connection?.connectionId === connection.connectionId) return type
    throw new HarmonyError('TIMEOUT', 'the connection to the host was lost')
  }

  /**
   * Deletes the former copy, and the rows that mark old commits. Returns false if another tab has
   * changed the replica's head row.
   */
  private async tidy(state: Owned): Promise<boolean> {
    const { generation } = state.head
    if (this.tidied.generation === generation && ++this.tidied.steps < trimmedAfterSteps) return true
    if (!(await this.stored.clearSpare(state))) return false
    this.tidied = { generation, steps: 0 }
    await this.stored.trim(state)
    return true
  }

  private async begin(connection: MemberConnection, state: Owned): Promise<boolean> {
    if (!(await this.stored.clearSpare(state))) return this.stored.refresh().then(() => false)
    const { version, ancestry, last, rows, bytes } = await this.page(connection, undefined)
    const now = this.stored.readmitted(state)
    // Another tab may have begun and given up meanwhile.
    if (now !== state && !(await this.stored.clearSpare(now))) return false
    return this.stored.fill(
      now,
      { history: connection.history, after: last, version, until: version, ancestry, bytes },
      rows,
    )
  }

  private async goOn(connection: MemberConnection, state: Owned, filling: Filling): Promise<boolean> {
    const { stored } = this
    const position = { version: Math.max(filling.version, filling.until), ancestry: filling.ancestry }
    const isContinued = async (version: number) =>
      ['contained', 'assumed'].includes(await this.compare(connection, position, version))
    if (filling.after !== undefined) {
      const { version, ancestry, last, rows, bytes } = await this.page(connection, filling.after)
      if (version < filling.until || !(await isContinued(version))) return stored.abandon(state)
      return stored.fill(
        stored.readmitted(state),
        { ...filling, after: last, until: version, ancestry, bytes: (filling.bytes ?? 0) + bytes },
        rows,
      )
    }
    this.requests.reset()
    const changes = await this.requests.next(connection.connectionId, filling.version, true)
    if (changes === undefined || changes.version === filling.version || !(await isContinued(changes.version)))
      return stored.abandon(state)
    const commits = await this.resolve(changes, state, state.head.generation + 1, filling.version)
    if (commits === undefined) return false
    return stored.fill(
      stored.readmitted(state),
      { ...filling, version: changes.version, ancestry: changes.ancestry },
      commits,
    )
  }

  private async page({ connectionId }: MemberConnection, after: Uint8Array | undefined) {
    const { link } = this.deps
    this.requests.reset()
    const page = await link.ask('compact', number => ({ type: 'rows', number, after }), { connectionId })
    const { ancestry } = link.seen
    const rows = await this.downloads.rowsOf(page, connectionId)
    let bytes = 0
    for (const { ops } of rows)
      for (const op of ops) if (op.type === 'put') bytes += op.key.length + headBytes + op.value.length
    return { version: page.version, last: page.last, ancestry, rows, bytes }
  }

  private pause(ms: number): Promise<void> {
    if (this.isOver) return Promise.resolve()
    return new Promise(resolve => {
      const cancel = this.stored.local.clock.after(ms, resolve, resolve)
      this.endPause = () => {
        cancel()
        resolve()
      }
    })
  }
}
