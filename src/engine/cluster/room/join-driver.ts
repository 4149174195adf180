/**
 * What a room adds to the lifecycle's driver (`../lifecycle/driver.ts`). It steps the machine that
 * knows joins, leaves and repairs (`../lifecycle/machine.ts`), and runs the effects and jobs that a
 * store does not have. It decides nothing.
 */
import { unreachable } from '../../../base/assert.ts'
import type { Cancel, Completion, Done } from '../../../platform.ts'
import { lingerMs } from '../../mesh/link.ts'
import { type Recovery, recoverStore } from '../../recovery/lost-majority.ts'
import {
  closeFiles,
  openStore,
  openWithNewId,
  replaceDamagedStore,
  type Store,
  type StoreOptions,
} from '../../recovery/store.ts'
import { encodeHome } from '../lifecycle/home.ts'
import { roomOf, statusIn, step } from '../lifecycle/machine.ts'
import { type Effect, type Event, isWaiting, type Job, type State } from '../lifecycle/state.ts'
import { barrierMs } from '../lifecycle/timing.ts'
import type { Peer } from '../peer.ts'
import type { AcknowledgedCommits, PeerSettings } from '../peer-types.ts'
import type { RoomSide } from './room-side.ts'

export interface JoinDriverOptions extends Pick<PeerSettings, 'platform' | 'onEvent'> {
  readonly storeOptions: StoreOptions
  /** Whether another store on this device has the data of the room, or may have. */
  readonly isHeldNearby?: (room: string) => boolean
  /**
   * Copies the data before they are dropped, and holds back writes until `done` has returned.
   */
  readonly stageData?: (job: 'saving' | 'following', done: Done) => void
  /** Whether data that were set aside for a merge have yet to be added to a cluster. */
  readonly hasStagedData?: () => boolean
  /** Whether a copy of the dropped data answers until the room's data arrive. */
  readonly awaitsRoom?: () => boolean
}

/** What the store's driver offers. See `Lifecycle`. */
export interface Driven {
  readonly peer: Peer
  readonly store: Store
  readonly current: State
  send(event: Event): void
  afterClosingFiles(job: Job, then: () => void): void
  restart(job: Job, acknowledged: AcknowledgedCommits | undefined, done: Done): Completion<Store>
}

/** The store's driver runs these itself. */
type OfStore = {
  readonly type:
    | 'start'
    | 'answer'
    | 'report'
    | 'wake'
    | 'stop'
    | 'resume'
    | 'abandon'
    | 'opening'
    | 'probing'
    | 'closing'
}

export class JoinDriver {
  /** The result of the latest recovery, for its caller. */
  recovery: Recovery | undefined
  private readonly lifecycle: Driven
  private readonly options: JoinDriverOptions
  private unlockFounding: Cancel = () => {}

  constructor(lifecycle: Driven, options: JoinDriverOptions) {
    this.lifecycle = lifecycle
    this.options = options
  }

  /** The peers of one lifecycle all have the same network. */
  private get room(): RoomSide {
    return this.lifecycle.peer.room!
  }

  step(event: Event, nowMs: number): [State, readonly Effect[]] {
    const { current } = this.lifecycle
    const name = roomOf(current)
    const view = this.room.view(() => name !== undefined && this.options.isHeldNearby?.(name) === true)
    return step(current, event, view, nowMs)
  }

  run(effect: Exclude<Effect, OfStore>): void {
    const { room, options } = this
    const { peer } = this.lifecycle
    switch (effect.type) {
      case 'fork':
        // The other cluster would otherwise go on counting this peer as a member of its rival.
        room.advertise('newcomer')
        return room.forked(false, effect.error)
      case 'openLinks':
        return room.openLinks(effect.options, statusIn(this.lifecycle.current.phase)!, effect.onlyJoins)
      case 'closeLinks':
        return room.closeLinks()
      case 'lockFounding':
        return this.lockFounding(effect.room)
      case 'unlockFounding':
        return this.unlockFounding()
      case 'askAdmission':
        return room.links.askAdmission(effect.requestedRole)
      case 'probeLeaders':
        return room.links.probeLeaders()
      case 'proposeDissolution':
        return room.proposeDissolution(effect.into)
      case 'barrier':
        return peer.catchUp(barrierMs, error => this.lifecycle.send({ type: 'read', isDone: error === undefined }))
      case 'setVoting':
        // If the order fails, the peer is a member all the same.
        return room.order(effect.voting, peer.id, error => {
          if (error !== undefined) options.onEvent({ type: 'error', error })
          this.lifecycle.send({ type: 'ordered' })
        })
      case 'failRequests':
        return room.failRequests()
      default:
        unreachable(effect)
    }
  }

  private lockFounding(room: string): void {
    let release: Cancel | undefined
    const unlock = (): void => {
      this.unlockFounding = () => {}
      release?.()
      cancel()
    }
    this.unlockFounding = unlock
    const cancel = this.options.platform.foundingLock!.acquire(
      room,
      granted => {
        if (this.unlockFounding !== unlock) return granted()
        release = granted
        this.lifecycle.send({ type: 'lockGranted' })
      },
      database => {
        if (this.unlockFounding === unlock) this.lifecycle.send({ type: 'lockWithheld', database })
      },
    )
  }

  work(job: Exclude<Job, OfStore>, done: Done): void {
    const { lifecycle, room } = this
    const { peer, store } = lifecycle
    const { storeOptions } = this.options
    switch (job.type) {
      case 'recovering':
        return lifecycle.afterClosingFiles(job, () => this.recoverFiles(job, done))
      case 'renaming':
        return lifecycle.afterClosingFiles(job, () =>
          openWithNewId(storeOptions, lifecycle.restart(job, peer.acknowledged, done)),
        )
      case 'recording':
        return store.superblock.writeHome(encodeHome(job.home), error => {
          if (error !== undefined) peer.fail(error)
          done(error)
        })
      case 'saving':
      case 'following':
        return this.options.stageData!(job.type, done)
      case 'replacing': {
        if (job.what === 'history') return room.replaceHistory(job.into, error => this.afterErasing(() => done(error)))
        const { into, damage } = job
        // Without damage, the next peer joins another cluster, where the old commits are unknown.
        const restart = lifecycle.restart(job, damage && peer.acknowledged, done)
        const former = { ...store, neverHadData: peer.neverHadData }
        const replaced: Completion<Store> = opened =>
          opened.ok && damage === undefined ? this.afterErasing(() => restart(opened)) : restart(opened)
        return lifecycle.afterClosingFiles(job, () => replaceDamagedStore(storeOptions, former, into, damage, replaced))
      }
      case 'departing':
        return room.depart(job.kind, () => this.tellRival(() => done(undefined)))
      default:
        unreachable(job)
    }
  }

  /**
   * If a member leaves, tells another cluster in the room, which would otherwise go on counting it
   * as its rival. The leave waits for that advert to go out, because a `close` often follows, and
   * drops all connections at once. A newcomer has no advert to correct.
   */
  private tellRival(then: () => void): void {
    const { room } = this
    const state = this.lifecycle.current
    const isMemberLeaving = statusIn(state.phase) === 'member' && isWaiting(state, 'leave')
    if (!isMemberLeaving || !(room.hasRival || room.links.rivals.length > 0)) return then()
    room.advertise('newcomer')
    room.closeLinks()
    this.options.platform.clock.after(lingerMs, then, then)
  }

  /** After `discard-local`, no replaced file may keep the data (DIR6). */
  private afterErasing(then: () => void): void {
    const { storeOptions, hasStagedData, awaitsRoom, onEvent } = this.options
    const { directory } = storeOptions
    const { desired } = this.lifecycle.current
    const isDiscarding = desired.type === 'room' && desired.options.onConflict === 'discard-local'
    if (directory.eraseReplaced === undefined || !isDiscarding || hasStagedData?.() || awaitsRoom?.()) return then()
    directory.eraseReplaced(error => {
      if (error !== undefined) onEvent({ type: 'error', error })
      then()
    })
  }

  private recoverFiles(job: Extract<Job, { type: 'recovering' }>, done: Done): void {
    const { platform, storeOptions } = this.options
    const { lifecycle } = this
    openStore(storeOptions, old => {
      if (!old.ok) return done(old.error)
      recoverStore(
        old.value,
        { random: platform.random, replaces: job.replaces, isMove: this.room.revocation.isSealed },
        recovered => {
          if (recovered.ok) this.recovery = recovered.value
          const end: Done = error => done(error ?? (recovered.ok ? undefined : recovered.error))
          closeFiles(old.value, () => openStore(storeOptions, lifecycle.restart(job, lifecycle.peer.acknowledged, end)))
        },
      )
    })
  }
}
