/**
 * What an object remembers of one connection while it hibernates.
 *
 * The runtime keeps one small value with each socket, its *attachment*. Unlike a row, it is not
 * billed. It has one of three states:
 *
 *   saved    The next instance of the object continues the connection from it.
 *   ended    The object has closed the socket, which the runtime may list for a while.
 *   unknown  It was too large, or another version has written it.
 */
import type { SavedDevice } from '../../src/hosting/witness/device.ts'
import type { Arrival, Client } from '../network/server/connection.ts'
import { attempt, type Socket } from './workerd.ts'

/** A relayed pipe. `marks` counts the acks that each end and lane awaits. */
export type SavedPipe = readonly [pipe: number, farTicket: string, farPipe: number, marks: number[]]

export interface Saved extends Pick<Client, 'ticket' | 'retained' | 'nextPipe'> {
  readonly arrival: Arrival
  /** Higher for a later connection. The runtime lists sockets in no promised order. */
  readonly serial: number
  /** Those that this client has opened. */
  readonly pipes: readonly SavedPipe[]
  /** `device` is undefined if the pipe to the witness was in the middle of a message. */
  readonly witness: { readonly pipe: number; readonly device: SavedDevice | undefined } | undefined
}

/** Raise it when `Saved` changes: a socket may outlast a deployment. */
const format = 3

export function savedIn(socket: Socket): Saved | 'ended' | 'unknown' {
  const found = socket.deserializeAttachment() as (Saved & { readonly format: number }) | 'ended' | null
  return found === 'ended' || found?.format === format ? found : 'unknown'
}

export function markEnded(socket: Socket): void {
  attempt(() => socket.serializeAttachment('ended'))
}

/** Writes the attachment of one socket when it has changed. Most events change none. */
export class Attachment {
  private readonly socket: Socket
  private written: string | undefined

  constructor(socket: Socket, found: Saved | undefined) {
    this.socket = socket
    this.written = JSON.stringify(found)
  }

  save(saved: Saved): void {
    const value = { ...saved, format }
    const text = JSON.stringify(value)
    if (text === this.written) return
    this.written = text
    // The former value must not stay, because it would restore pipes that have ended.
    if (!attempt(() => this.socket.serializeAttachment(value))) attempt(() => this.socket.serializeAttachment(null))
  }
}
