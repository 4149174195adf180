/**
 * Serves the guest links of one room, with a `GuestHost` and a socket at each of its doors.
 * `keeper.ts` decides when there is such a service, and when it stands at the doors.
 *
 * GRANT1  Nothing that a guest gets contains the room's secret, name or pass. The server gets no
 *         data, claims or tokens.
 * GRANT2  A guest's commit has checked, in that commit, the rules in force and the block row of its
 *         link (`write-ledger.ts`). A reader causes no commit.
 * GRANT3  A guest gets no data from the commit on that revoked its link, or superseded the rules of
 *         its host (`exclusion.ts`).
 * GRANT8  A draft commits at most once, whichever owners serve it in turn. Neither their absence
 *         nor a revocation discards it.
 * GRANT9  A guest without a copy waits for an owner, and never shows the room as empty.
 */
import type { Database } from '../../api/types.ts'
import { hexEncode } from '../../base/hex.ts'
import { peerId } from '../../base/ids.ts'
import { randomBytes } from '../../base/random.ts'
import { doorName, doorOf } from '../../engine/mesh/door.ts'
import { decodeToken } from '../../kv/encoding/guest-link.ts'
import type { LinkedRoom } from '../../kv/encoding/link.ts'
import type { Backend } from '../../kv/ports/ports.ts'
import type { Random, Rendezvous, RendezvousSession } from '../../platform.ts'
import { movedRoom, revokedLink } from '../sync/protocol/access.ts'
import { ForGuest } from '../sync/protocol/errors.ts'
import type { Rules } from '../sync/rules/rules.ts'
import { GuestGateway } from '../sync/server/guest-gateway.ts'
import { GuestHost } from '../sync/server/guest-host.ts'
import type { LinkHolder } from '../sync/server/way-in.ts'
import { noiseOptionsOf } from './channel.ts'
import { DoorPipes } from './door-pipes.ts'
import { type DoorKind, RoomLinks } from './room-links.ts'

export interface ServiceDeps {
  readonly db: Database
  readonly core: Backend
  readonly rules: Rules
  readonly random: Random
  nextTurn(run: () => void): void
  rendezvous(url: string): Rendezvous
  report(error: unknown): void
  print(warning: string): void
  /** Called when the host begins or stops to admit guests, and when a server has answered. */
  onChange(): void
}

/** Bundles of one program differ, so owners compare only the version of their rules. */
export const rulesHash = 'room'
/** A page has less memory than a server, and its thread also draws the screen. */
const defaults = { memoryBytes: 32 * 2 ** 20, links: 256 }
/** After a move, the guests of an owner that has gone silent need this long to come (DOOR4). */
const farewellMs = 30_000

interface OpenDoor {
  readonly sessions: readonly RendezvousSession[]
  /** For each server that has answered: whether it has doors. */
  readonly answers: Map<string, boolean>
}

export class RoomService {
  readonly links: RoomLinks
  readonly host: GuestHost
  private readonly deps: ServiceDeps
  private readonly pipes: DoorPipes
  private readonly doors = new Map<DoorKind, OpenDoor>()
  private phase: 'serving' | 'moved' | 'closed' = 'serving'

  constructor(room: LinkedRoom, deps: ServiceDeps) {
    const { db, core, rules, random, nextTurn, report, print } = deps
    this.deps = deps
    this.links = new RoomLinks(room)
    this.host = new GuestHost({
      db,
      core,
      room: room.room,
      secret: room.secret,
      // The gateway outlasts the host, to tell guests of a move.
      gateway: new GuestGateway({ clock: core.clock, random, nextTurn, rules, rulesHash, defaults, report }),
      report,
      print,
      holderOf: token => this.holderOf(token),
      onAdmitting: deps.onChange,
    })
    this.pipes = new DoorPipes(this.host, core.clock)
  }

  /** Whether a server has this door. Undefined while one that may have it has not answered. */
  hasDoor(kind: DoorKind): boolean | undefined {
    const answers = [...(this.doors.get(kind)?.answers.values() ?? [])]
    return answers.includes(true) || (answers.length === this.links.signaling.length ? false : undefined)
  }

  /** Goes to these doors, and leaves the others. That ends their pipes. */
  standAt(kinds: ReadonlySet<DoorKind>): void {
    for (const [kind, { sessions }] of this.doors) {
      if (kinds.has(kind)) continue
      this.doors.delete(kind)
      for (const session of sessions) session.close()
    }
    for (const kind of kinds) if (!this.doors.has(kind)) this.doors.set(kind, this.openDoor(kind))
  }

  /** Tests its sockets at the doors. A dead one is replaced. */
  probe(): void {
    for (const { sessions } of this.doors.values()) for (const session of sessions) session.probe?.()
  }

  /** Tells the guests that their links have ended for good, and then closes. */
  endByMove(): void {
    const close = (): void => this.close()
    this.phase = 'moved'
    this.host.refuseAll(new ForGuest(movedRoom()))
    this.host.close()
    this.deps.core.clock.after(farewellMs, close, close)
  }

  close(): void {
    this.phase = 'closed'
    this.host.close()
    this.host.gateway.close()
    this.standAt(new Set())
  }

  private async holderOf(text: string | undefined): Promise<LinkHolder> {
    if (this.phase === 'moved') throw new ForGuest(movedRoom())
    const token = text === undefined ? undefined : decodeToken(text)
    const holder = token && (await this.links.holderOf(this.deps.core, token))
    if (holder === undefined) throw new ForGuest(revokedLink())
    return holder
  }

  private openDoor(kind: DoorKind): OpenDoor {
    const { links, deps } = this
    const pass = links.passOf(kind)
    const door = doorOf(pass)
    const noise = noiseOptionsOf(links.key, door)
    const answers = new Map<string, boolean>()
    const sessions = links.signaling.map(url =>
      deps.rendezvous(url).connect(doorName(door), peerId(hexEncode(randomBytes(deps.random, 16))), {
        pass,
        onMessage() {},
        onState() {},
        onKeepers(keepers) {
          answers.set(url, keepers !== undefined)
          deps.onChange()
        },
        onPipe: (tag, pipe) => this.pipes.accept(pipe, noise, [kind, tag]),
      }),
    )
    return { sessions, answers }
  }
}
