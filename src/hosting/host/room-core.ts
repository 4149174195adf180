/**
 * Wraps the database of a hosted room, so that its users cannot bypass the host. Reads go straight
 * to the room's peer, and writes first pass the room's limits (`write-limits.ts`). Calls such as
 * `join`, `leave` and `close` are refused, because the host opens and closes the room, and chooses
 * its peers. Spaces are refused, too.
 */

import type { HarmonyError } from '../../base/errors.ts'
import { roughOps } from '../../engine/raft-group/additions/addition.ts'
import { CoreDatabase } from '../../kv/database/core-database.ts'
import { invalid } from '../../kv/options/options.ts'
import type { LocalCore } from '../../kv/peer/local-core.ts'
import type { Core, CoreContext, CoreWrite } from '../../kv/ports/ports.ts'
import type { WriteLimits } from './write-limits.ts'

const keptByHost = (what: string): HarmonyError =>
  invalid(`a hosted room cannot ${what}: its host opens and closes it, and chooses its peers`)

const noSpaces = (): HarmonyError => invalid('hosted rooms have no spaces; use a prefix of keys, or another room')

type Of<Name extends keyof Core> = Parameters<Extract<Required<Core>[Name], (...args: never[]) => unknown>>

/** A class, because an object of functions would take memory for each of them in each room. */
export class RoomCore implements Core {
  readonly context: CoreContext = {}
  readonly isPeer = true
  private readonly local: LocalCore
  private readonly writes: WriteLimits

  constructor(local: LocalCore, writes: WriteLimits) {
    this.local = local
    this.writes = writes
  }

  get clock(): Core['clock'] {
    return this.local.clock
  }

  write(request: CoreWrite) {
    return this.writes.pass(roughOps(request), () => this.local.write(request))
  }
  writeNamed(...args: Of<'writeNamed'>) {
    return this.writes.pass(roughOps(args[0]), () => this.local.writeNamed(...args))
  }
  prepare(...args: Of<'prepare'>) {
    if (args[1].others !== undefined) return Promise.reject(noSpaces())
    return this.writes.pass(roughOps(args[0]), () => this.local.prepare(...args))
  }
  decide(...args: Of<'decide'>) {
    return this.writes.pass([], () => this.local.decide(...args))
  }
  openSession(...args: Of<'openSession'>) {
    return this.writes.pass([], () => this.local.openSession(...args))
  }
  requireLevel(...args: Of<'requireLevel'>) {
    return this.writes.pass([], () => this.local.requireLevel(...args))
  }

  getMany(...args: Of<'getMany'>) {
    return this.local.getMany(...args)
  }
  find(...args: Of<'find'>) {
    return this.local.find(...args)
  }
  leadsHere() {
    return this.local.leadsHere()
  }
  scan(...args: Of<'scan'>) {
    return this.local.scan(...args)
  }
  peek(...args: Of<'peek'>) {
    return this.local.peek(...args)
  }
  peekPage(...args: Of<'peekPage'>) {
    return this.local.peekPage(...args)
  }
  snapshot(...args: Of<'snapshot'>) {
    return this.local.snapshot(...args)
  }
  release(...args: Of<'release'>) {
    return this.local.release(...args)
  }
  leaderAheadMs(...args: Of<'leaderAheadMs'>) {
    return this.local.leaderAheadMs(...args)
  }
  at(...args: Of<'at'>) {
    return this.local.at(...args)
  }
  history(...args: Of<'history'>) {
    return this.local.history(...args)
  }
  prepared(...args: Of<'prepared'>) {
    return this.local.prepared(...args)
  }
  lock(...args: Of<'lock'>) {
    return this.local.lock(...args)
  }
  unlock(...args: Of<'unlock'>) {
    return this.local.unlock(...args)
  }
  areCurrent(...args: Of<'areCurrent'>) {
    return this.local.areCurrent(...args)
  }
  moment(...args: Of<'moment'>) {
    return this.local.moment(...args)
  }
  subscribe(...args: Of<'subscribe'>) {
    return this.local.subscribe(...args)
  }
  events(...args: Of<'events'>) {
    return this.local.events(...args)
  }
  transferLeadership(...args: Of<'transferLeadership'>) {
    return this.local.transferLeadership(...args)
  }
  mergePiece(...args: Of<'mergePiece'>) {
    return this.local.mergePiece(...args)
  }
  mergeLacking(...args: Of<'mergeLacking'>) {
    return this.local.mergeLacking(...args)
  }
  mergeConflict(...args: Of<'mergeConflict'>) {
    return this.local.mergeConflict(...args)
  }
  mergeSetBack(...args: Of<'mergeSetBack'>) {
    return this.local.mergeSetBack(...args)
  }
  conflicts(...args: Of<'conflicts'>) {
    return this.local.conflicts(...args)
  }
  dismissConflict(...args: Of<'dismissConflict'>) {
    return this.local.dismissConflict(...args)
  }
  presence(...args: Of<'presence'>) {
    return this.local.presence(...args)
  }
  hasMerge() {
    return this.local.hasMerge()
  }
  statusSnapshot() {
    return this.local.statusSnapshot()
  }
  timeline() {
    return this.local.timeline()
  }
  epochs() {
    return this.local.epochs()
  }
  diagnose() {
    return this.local.diagnose()
  }
  compact() {
    return this.local.compact()
  }
  reserveDisk(...args: Parameters<LocalCore['reserveDisk']>) {
    return this.local.reserveDisk(...args)
  }
  merge() {
    return this.local.merge()
  }

  async spaces() {
    return []
  }
  space(): never {
    throw noSpaces()
  }
  dropSpace() {
    return Promise.reject(noSpaces())
  }
  commitAcross() {
    return Promise.reject(noSpaces())
  }
  watch(...args: Of<'watch'>) {
    if (args[0].spaces?.some(({ space }) => space !== undefined)) return Promise.reject(noSpaces())
    return this.local.watch(...args)
  }

  join() {
    return Promise.reject(keptByHost('join a room'))
  }
  share() {
    return Promise.reject(keptByHost('be shared'))
  }
  move() {
    return Promise.reject(keptByHost('be moved'))
  }
  leave() {
    return Promise.reject(keptByHost('be left'))
  }
  adopt() {
    return Promise.reject(keptByHost('adopt a connection'))
  }
  order() {
    return Promise.reject(keptByHost('change its members'))
  }
  setWitness() {
    return Promise.reject(keptByHost('have a witness'))
  }
  recover() {
    return Promise.reject(keptByHost('be recovered'))
  }
  partition(): never {
    throw keptByHost('be cut off')
  }

  /** A client of the room has ended. The room stays open. */
  async close(): Promise<void> {}
}

export class RoomDatabase extends CoreDatabase {
  override close(): Promise<void> {
    return Promise.reject(keptByHost('be closed by its user'))
  }

  /** For the host: all further calls fail with CLOSED. */
  shut(): Promise<void> {
    return super.close()
  }
}
