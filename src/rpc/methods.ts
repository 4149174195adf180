/**
 * Every method that a client may call, and whether it may commit. If the other side ends before it
 * answers a call that may, the error says `maybeCommitted`. A command can call no other method.
 */
import type { PeerService, Service, SpaceService } from './protocol.ts'

export const spaceMethods: Readonly<Record<keyof SpaceService, boolean>> = {
  getMany: false,
  scan: false,
  snapshot: false,
  release: false,
  at: false,
  history: false,
  watch: false,
  watched: false,
  hurry: false,
  unwatch: false,
  lock: false,
  unlock: false,
  write: true,
  prepare: true,
  decide: true,
  prepared: false,
}

export const peerMethods: Readonly<Record<keyof PeerService, boolean>> = {
  spaces: false,
  commitAcross: true,
  areCurrent: false,
  moment: false,
  dropSpace: true,
  join: false,
  leave: false,
  adopt: false,
  transferLeadership: false,
  order: false,
  recover: false,
  partition: false,
  compact: false,
  close: false,
}

export const isCommitting: Readonly<Record<keyof Service, boolean>> = { ...spaceMethods, ...peerMethods }
