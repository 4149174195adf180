/**
 * `harmonydb init` through a running `serve`. Unlike a stopped directory, a server sees the other
 * peers. So it refuses if the room exists, or if it would begin without another server's data.
 */
import { setTimeout } from 'node:timers/promises'
import type { OperationTable } from '../../platform/node/control/operations.ts'
import type { NodeCore } from '../../platform/node/open.ts'
import { HarmonyError, isAtHome, isInNoRoom, type JoinOptions, roomHash, type View, waitMs } from '../../src/index.ts'

export interface InitRequest {
  readonly room: string
  /** From `--secret-file`, if that file exists. */
  readonly secret: string | undefined
  /** The name of that file, if it does not. */
  readonly missing: string | undefined
}

const lookEveryMs = 50

/** @param join That of the server. Undefined if it runs without a room. */
export function initOperation(core: NodeCore, join: JoinOptions | undefined, isByLink: boolean): OperationTable {
  const startedMs = performance.now()
  return {
    async init(request: InitRequest) {
      if (isByLink) throw exists('its server joins a room by a link')
      if (isInNoRoom(viewOf(core))) {
        checkRequest(request, join)
        if (join !== undefined) await lookAround(core, join.servers, startedMs)
      }
      if (!this.isGone()) await core.createRoom(request.room)
    },
  }
}

/** What `serve` logs at its start if it cannot begin without another peer, or without `init`. */
export function waitingNotice(core: NodeCore, room: string): string | undefined {
  const view = viewOf(core)
  if (isAtHome(view.home, roomHash(room)) || view.membership.hasOtherMembers || view.home.status === 'asked')
    return undefined
  return isInNoRoom(view)
    ? `this directory is not in the room ${room} yet, and waits for a member. Only if the room is new, run "harmonydb init" on one directory`
    : `this directory belongs to another room than ${room}, and waits for a member. Check --room. To give its data a new room, restore a backup into an empty directory, and run "harmonydb init" on that`
}

const viewOf = (core: NodeCore): View => core.background.peer.room!.view(() => false)

const exists = (why: string): HarmonyError => new HarmonyError('EXISTS', why)

/** A new secret in the file would lock the server out at its next start. */
function checkRequest({ room, secret, missing }: InitRequest, join: JoinOptions | undefined): void {
  const refuse = (message: string): never => {
    throw new HarmonyError('VALIDATION', message)
  }
  if (missing !== undefined)
    refuse(`${missing} does not exist, and a running server takes no new secret; leave out --secret-file, or stop it`)
  if (join === undefined) return
  if (join.room.normalize() !== room.normalize())
    refuse(`the running server waits for the room "${join.room}", not "${room}"; correct one of the two`)
  if (secret !== undefined && secret !== join.secret)
    refuse('the running server has another secret than --secret-file; correct one of the two')
}

/**
 * A server that has just started needs a moment to meet the others. One that is still missing does
 * no harm: declared servers begin only once all have met (SERVERS1).
 */
async function lookAround(core: NodeCore, servers: number | undefined, startedMs: number): Promise<void> {
  const endMs = servers === undefined ? startedMs + waitMs.patience : performance.now() + waitMs.patience
  for (; ; await setTimeout(lookEveryMs)) {
    const { linked, heard, linking, hasData } = viewOf(core)
    const others = [...linked].filter(([, { server }]) => server === true)
    if ([...linked.values(), ...heard].some(({ status }) => status === 'member'))
      throw exists('its server has found a member of the room')
    // An empty creator waits for the server with the data.
    const [creator] = others.find(([, said]) => said.onlyJoins !== true && (said.hasData || !hasData)) ?? []
    if (creator !== undefined) throw exists(`the server ${creator} has the room, and waits for the others`)
    const [withData] = (servers !== undefined && others.find(([, said]) => said.hasData)) || []
    if (withData !== undefined) {
      throw new HarmonyError(
        'ROOM_CONFLICT',
        `the server ${withData} has data and no room. To begin with those data, run init on that server, and start the others empty. To discard them, start it with an empty directory. "harmonydb status" shows the id of a server`,
      )
    }
    const hasMetAll =
      servers === undefined
        ? linking === 'none' && performance.now() > startedMs + waitMs.discovery
        : others.length + 1 >= servers
    if (hasMetAll || performance.now() > endMs) return
  }
}
