/**
 * The write sessions of one group on this peer. A session numbers writes, so that each is executed
 * once however often it is sent (`writes.ts`). This process has one of its own. A client that can
 * outlive the process, such as another tab, brings its own (WRITE5).
 */
import type { SessionId } from '../../raft-group/state-machine/command.ts'
import type { Obstacle } from './write-queue.ts'
import type { WriteName } from './write-request.ts'
import { Writes, type WritesDeps } from './writes.ts'

/** About this many commits make up `WriteSessions.share`. */
const recentCommits = 12

export class WriteSessions {
  readonly own: Writes
  /** The part of the recent commits that came from this peer, from 0 to 1. */
  share = 0
  private readonly deps: WritesDeps
  private readonly ofClients = new Map<SessionId, Writes>()

  constructor(deps: WritesDeps) {
    this.deps = deps
    this.own = new Writes(deps)
  }

  get all(): readonly Writes[] {
    return [this.own, ...this.ofClients.values()]
  }

  /** The session that sends a write with this name. Without a name, it is this process's own. */
  for(name: WriteName | undefined): Writes {
    if (name === undefined) return this.own
    const writes = this.ofClients.get(name.session) ?? new Writes(this.deps, name)
    this.ofClients.set(name.session, writes)
    return writes
  }

  /** The receiver of a session's outcomes. For other peers' sessions `own`, which ignores them. */
  of(session: SessionId): Writes {
    return this.ofClients.get(session) ?? this.own
  }

  /** A command of this session, which may be of any peer, has been applied. */
  count(session: SessionId): void {
    const isOwn = this.of(session).session === session
    this.share += (Number(isOwn) - this.share) / recentCommits
  }

  /** See `Writes.kick`. */
  kick(again: boolean): void {
    for (const writes of this.all) writes.kick(again)
  }

  /** See `WriteQueue.resume`. */
  resume(obstacle: Obstacle): void {
    this.own.queue.resume(obstacle)
    for (const writes of this.ofClients.values()) writes.queue.resume(obstacle)
  }

  tick(): void {
    for (const writes of this.all) writes.tick()
    // The client has the state of its session, so an idle one needs none here.
    for (const [session, { isUnused }] of this.ofClients) if (isUnused) this.ofClients.delete(session)
  }
}
