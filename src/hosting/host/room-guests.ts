/**
 * Connects *guests*, the clients that lack a room's secret, to the room that they ask for. One
 * gateway accepts the connections for all rooms of a host. It checks a guest's token before a room
 * is opened or created (SLEEP5), so a bad token opens no room. The rule `access` may read the
 * room's data, so it runs only once the room is open. A room gets its server for guests
 * (`GuestHost`) with the first of them, and each connection keeps the room open.
 */
import { type ErrorCode, isHarmonyError } from '../../base/errors.ts'
import type { Tenant } from '../../base/shares.ts'
import { ForGuest, LimitError, lostData } from '../sync/protocol/errors.ts'
import { GuestGateway } from '../sync/server/guest-gateway.ts'
import { GuestHost, inviteKeysOf, otherRoom } from '../sync/server/guest-host.ts'
import type { LocalRoute } from '../sync/server/local-socket.ts'
import type { TokenVerifier } from '../sync/server/logins.ts'
import { sweepPauseMs } from '../sync/server/old-rows.ts'
import { refusal } from '../sync/server/single-call.ts'
import type { Caller, Destination, Inside, OpenRoom } from '../sync/server/way-in.ts'
import type { HostCore } from './host.ts'
import { type AwakeRoom, type Hold, idForDevices, type RoomRow, type RoomService } from './ports.ts'
import { registrationOf } from './registration.ts'
import { isRoomName } from './room-options.ts'

/** Default connection limits for a process that hosts many rooms. */
const hostDefaults = { links: 10_000, linksPerAddress: 1_000, handshakesPerSecond: 200 }

/**
 * The rules are a part of the app's server, whose text changes with each build. So only their
 * version tells the hosts of a cell apart.
 */
const rulesHash = 'host'
/** Less than a guest waits for its welcome, so that it hears why it gets none. */
const startMs = 8_000
const sweptMax = 20_000

/** Errors whose messages are written for guests. Other messages may name the host's files. */
const told: readonly ErrorCode[] = ['ABSENT', 'FORBIDDEN', 'REFUSED', 'VALIDATION']

interface Guests extends RoomService {
  readonly guests: GuestHost
  /** Resolves when it is known whether guests are admitted, or after `startMs`. */
  readonly started: Promise<void>
}

export class RoomGuests {
  readonly gateway: GuestGateway
  readonly host: HostCore
  /** When each room's old rows were last swept, by its id, so that not every wake sweeps them. */
  private readonly sweptMs = new Map<string, number>()

  constructor(host: HostCore, tokens?: TokenVerifier) {
    const { platform, rules, turns } = host
    this.host = host
    const report = (error: unknown): void => host.report(error)
    this.gateway = new GuestGateway({ ...platform, rules, rulesHash, tokens, turns, report, defaults: hostDefaults })
  }

  /** The room is not opened until a guest with an accepted token enters it. */
  destination(room: string): Destination {
    return {
      room,
      inviteKeys: async () => {
        const row = await this.rowOf(room).catch(error => Promise.reject(forGuest(error)))
        // Then a wrong invitation does not tell whether the room exists.
        return row === undefined ? { keys: [] } : inviteKeysOf(room, this.host.keys.unseal(row))
      },
      enter: caller => this.enter(room, caller).catch(error => Promise.reject(forGuest(error))),
    }
  }

  /**
   * The route for a client in this process, into a room that the caller keeps open. So it also
   * works while a closing host lets its calls end.
   */
  localRoute(room: AwakeRoom): LocalRoute {
    const enter = async ({ tenant }: Caller) => {
      const hold = room.hold()
      if (hold === undefined) throw refusal('CLOSED', `the room "${room.name}" was closed`)
      try {
        await this.host.usedVersions.record('entry')
        return await this.linked(hold, tenant)
      } catch (error) {
        hold.release()
        throw forGuest(error)
      }
    }
    return { gateway: this.gateway, room: room.name, enter }
  }

  private async rowOf(room: string) {
    return isRoomName(room) ? this.host.call(() => this.host.registry.get(room)) : undefined
  }

  private async enter(name: string, { who, tenant, requested: { create, roomId } }: Caller) {
    const isKnown = roomId !== undefined
    // Devices know a restored room by the id that it `continues`, or from release 0.3 by its own.
    const isWanted = (row: RoomRow | undefined): boolean => row?.id === roomId || row?.continues === roomId
    if (isKnown && !isWanted(await this.rowOf(name))) throw otherRoom()
    const hold = await this.host.enter(name, { who, tenant, create: create === true && !isKnown })
    try {
      // The room may have been replaced since the look above.
      if (isKnown && !isWanted(hold.room.row)) throw otherRoom()
      await this.host.usedVersions.record('entry')
      return await this.linked(hold, tenant)
    } catch (error) {
      hold.release()
      throw error
    }
  }

  private async linked(hold: Hold, tenant: Tenant) {
    const { guests, started } = hold.room.service(this.guestsOf)
    let state: 'entering' | Inside | LimitError = 'entering'
    const unlink = this.host.connections.add(hold.room, tenant, why => {
      if (state !== 'entering' && !(state instanceof LimitError)) state.refuse(why)
      state = this.host.refused(why)
      release()
    })
    const release = (): void => {
      unlink()
      hold.release()
    }
    const admit: OpenRoom['admit'] = (link, entrant, onEnd) => {
      if (state instanceof LimitError) {
        onEnd()
        throw state
      }
      state = guests.admit(link, entrant, onEnd)
      return state
    }
    await started
    return { guests: { admit }, release }
  }

  private readonly guestsOf = (room: AwakeRoom): Guests => {
    const { db, core, name, id, secret } = room
    const report = (error: unknown): void => room.report(error)
    const registration = registrationOf(this.host.registry, room)
    const guests = new GuestHost({
      gateway: this.gateway,
      commitBudget: this.host.platform.commitBudget,
      db,
      core,
      room: name,
      roomId: idForDevices(room.row),
      registration,
      freeBytes: () => room.limits.bytes - room.local.dataBytes,
      mayShareCommits: () => room.limits.writesPerSecond === Number.POSITIVE_INFINITY,
      secret,
      report,
      print: warning => this.host.print(warning),
    })
    let done = (): void => {}
    const started = new Promise<void>(resolve => {
      const cancel = this.gateway.clock.after(startMs, resolve, resolve)
      done = () => {
        cancel()
        resolve()
      }
    })
    guests.start(this.sweepInMs(id)).catch(report).finally(done)
    return {
      guests,
      started,
      stop() {
        guests.close()
        done()
        return undefined
      },
    }
  }

  private sweepInMs(id: string): number {
    const nowMs = this.gateway.clock.now()
    const leftMs = (this.sweptMs.get(id) ?? Number.NEGATIVE_INFINITY) + sweepPauseMs - nowMs
    if (leftMs > 0) return leftMs
    if (this.sweptMs.size >= sweptMax) this.sweptMs.clear()
    this.sweptMs.set(id, nowMs)
    return 0
  }
}

/** Hides from a guest why a room does not open. The host has reported that to its operator. */
function forGuest(error: unknown): unknown {
  if (!isHarmonyError(error) || error instanceof LimitError) return error
  if (told.includes(error.code)) return new ForGuest(error)
  if (error.code === 'CORRUPT') return lostData()
  const why =
    error.code === 'CLOSED' ? 'the host or the room is closing' : 'the host cannot open the room at the moment'
  return refusal('TIMEOUT', `${why}; retry later`)
}
