/** The WebSocket Rendezvous in Node, over `ws`: Node's own client cannot terminate a socket. */
import { WebSocket } from 'ws'
import type { Clock, Random, Rendezvous } from '../../../src/platform.ts'
import { relayedBytesMax } from '../../network/signal-wire.ts'
import { createSocketRendezvous, type SocketLike } from '../../network/socket-rendezvous.ts'
import { hasAddress, nodeNetwork } from '../interfaces.ts'

/** A server that is gone answers no close frame, and its socket keeps the process running. */
export const socketOptions = { perMessageDeflate: false, handshakeTimeout: 10_000, closeTimeout: 1_000 }

export interface NodeRendezvousOptions {
  readonly url: string
  readonly clock: Clock
  readonly random: Random
  readonly openOwnSocket?: ((url: string) => SocketLike | undefined) | undefined
}

/**
 * @param url ws://host:port (with the path /signal), or a full address.
 * @throws HarmonyError VALIDATION for an invalid URL.
 */
export function createNodeRendezvous({ url, clock, random, openOwnSocket }: NodeRendezvousOptions): Rendezvous {
  return createSocketRendezvous({
    url,
    clock,
    random,
    network: nodeNetwork,
    openSocket: address => openOwnSocket?.(address) ?? openSocket(address),
  })
}

/** Ends the socket when the device loses its address. The system would let it wait for minutes. */
export function openSocket(url: string, maxPayload = relayedBytesMax): WebSocket {
  const socket = new WebSocket(url, { ...socketOptions, maxPayload })
  socket.once('upgrade', response => {
    // In Bun, the response has no socket.
    const localAddress = response.socket?.localAddress ?? ''
    if (!hasAddress(localAddress)) return
    const stopWatching = nodeNetwork.watch(() => {
      if (!hasAddress(localAddress)) socket.terminate()
    })
    socket.once('close', stopWatching)
  })
  return socket
}
