/**
 * Connects a command to a peer that `serve` or a host runs on this machine (`port.ts`).
 *
 * It never hangs: connecting has a time limit, the peer ends each call in time, and a peer that is
 * frozen or gone fails all pending calls. After that the client is closed for good.
 */
import { text } from 'node:stream/consumers'
import { WebSocket } from 'ws'
import { isHandshakeTimeout } from '../../../src/base/error-text.ts'
import { buildLevel } from '../../../src/base/levels.ts'
import { type Core, connectCore, type DeclaredCollection, type ErrorCode, HarmonyError } from '../../../src/index.ts'
import { nodeClock } from '../host.ts'
import {
  decodeRefusal,
  frameBytesMax,
  levelHeader,
  levelRefusalOf,
  portOf,
  refusedStatus,
  unknownFrameCode,
} from './port.ts'

const connectTimeoutMs = 5_000
/** A little longer than the default time limit of a call. */
const silenceMsMax = 13_000
const pingEveryMs = 1_000
const otherBuild = 'the running peer has another version of HarmonyDB than this command; restart it'

export interface ControlAddress {
  readonly url: string
  readonly token: string
}

/**
 * Undefined if nothing listens at the address, or if its listener rejects the token: then the peer
 * that wrote the address is gone.
 * @param onDeclared Called with the collections of the peer's rules.
 * @throws HarmonyError TIMEOUT, VERSION_MISMATCH, CLOSED, and why a host refuses the room
 */
export async function connectControl(
  address: ControlAddress,
  onDeclared?: (declared: readonly DeclaredCollection[]) => void,
): Promise<Core | undefined> {
  const socket = await openSocket(address)
  if (socket === undefined) return undefined
  let lose: (reason: string, code?: ErrorCode) => void = () => {}
  // Before the port's own listener, so that the reason is known when it closes.
  socket.on('close', code => {
    if (code === unknownFrameCode) lose(otherBuild, 'VERSION_MISMATCH')
    else lose('lost the connection to the running peer')
  })
  const port = portOf(socket, () => lose(otherBuild, 'VERSION_MISMATCH'))
  const watch = (lost: typeof lose): void => {
    lose = lost
  }
  const connecting = connectCore(port, { request: undefined, clock: nodeClock, watch })
  const silent = (): void => lose('the running peer does not answer', 'TIMEOUT')
  const late = setTimeout(silent, connectTimeoutMs)
  onSilence(socket, silent)
  const { core, about } = await connecting.finally(() => clearTimeout(late))
  if (Array.isArray(about)) onDeclared?.(about)
  core.context.guests = () => {
    throw new HarmonyError('VALIDATION', 'commands cannot list the guests of a running peer')
  }
  return core
}

/** Counts pings instead of time, because this process may have been stopped or busy itself. */
function onSilence(socket: WebSocket, run: () => void): void {
  let unanswered = 0
  const timer = setInterval(() => (++unanswered * pingEveryMs > silenceMsMax ? run() : socket.ping()), pingEveryMs)
  const heard = (): void => {
    unanswered = 0
  }
  socket.on('pong', heard).on('message', heard)
  socket.on('close', () => clearInterval(timer))
}

function openSocket({ url, token }: ControlAddress): Promise<WebSocket | undefined> {
  return new Promise((resolve, reject) => {
    let socket: WebSocket
    try {
      socket = new WebSocket(url, {
        headers: { authorization: `Bearer ${token}`, [levelHeader]: buildLevel },
        handshakeTimeout: connectTimeoutMs,
        maxPayload: frameBytesMax,
        perMessageDeflate: false,
      })
    } catch {
      return resolve(undefined) // not a valid address
    }
    socket.once('upgrade', response => {
      const refusal = levelRefusalOf(response, 'peer')
      if (refusal === undefined) return
      reject(refusal)
      socket.terminate()
    })
    socket.once('open', () => resolve(socket))
    socket.once('unexpected-response', async (_, response) => {
      const refusal = response.statusCode === refusedStatus && decodeRefusal(await text(response).catch(() => ''))
      if (refusal) reject(refusal)
      socket.terminate()
    })
    socket.on('error', (error: NodeJS.ErrnoException) => {
      if (isHandshakeTimeout(error)) {
        reject(
          new HarmonyError(
            'TIMEOUT',
            `the peer at ${url} does not answer (${connectTimeoutMs / 1000} s); check that its process runs, and that its disk does not hang`,
          ),
        )
      } else resolve(undefined)
    })
  })
}
