/**
 * The one alarm of an object. A pending timer prevents hibernation, and the object is then billed
 * for each second. So all that recurs is done by the alarm, which has one of three states:
 *
 *   heartbeat  The object has sockets. Every 30 seconds, each gets a heartbeat.
 *   expiry     It has none, but stores a room. The alarm comes when that room may expire.
 *   unset      It has neither. Unless it keeps a tombstone, it has no database, and costs nothing.
 *
 * While a report to the ledger is unanswered, `account.ts` may bring the alarm forward. An alarm
 * that fails is repeated with the next heartbeat, or without sockets after an hour.
 */
import { dayMs } from '../../src/hosting/witness/limits.ts'
import type { WitnessService } from '../../src/hosting/witness/service.ts'
import { heartbeatFrame } from '../network/signal-wire.ts'
import { attempt, type State, type Storage } from './workerd.ts'

/** Each one is billed. A client gives up after 45 seconds of silence. */
const heartbeatMs = 30_000
/** The owner may shorten the expiry meanwhile, and an abandoned upload ends after this time. */
const sleepMsMax = 7 * dayMs
const retryMs = 3_600_000

/** Call it for each new socket. */
export async function startHeartbeats(storage: Storage): Promise<void> {
  const leftMs = ((await storage.getAlarm()) ?? 0) - Date.now()
  // An alarm that is overdue may never come.
  if (leftMs < 0 || leftMs > heartbeatMs) await storage.setAlarm(Date.now() + heartbeatMs)
}

/**
 * After a failure of the alarm's work. The runtime would give up after six retries, and the room
 * would then never expire.
 */
export async function retryLater(state: State): Promise<void> {
  const delayMs = state.getWebSockets().length > 0 ? heartbeatMs : retryMs
  if ((await state.storage.getAlarm()) === null) await state.storage.setAlarm(Date.now() + delayMs)
}

export async function sendHeartbeats(state: State): Promise<void> {
  const sockets = state.getWebSockets().filter(({ readyState }) => readyState === 1)
  for (const socket of sockets) attempt(() => socket.send(heartbeatFrame))
  if (sockets.length > 0) await state.storage.setAlarm(Date.now() + heartbeatMs)
}

/**
 * Setting an alarm creates the object's database, which is billed until `deleteAll`. Otherwise each
 * name that a client has ever connected to would cost about 12 KB for ever. A database stays if it
 * has an alarm, or any table or value of the app's own subclass.
 */
export async function deleteUnusedDatabase(storage: Storage): Promise<void> {
  if ((await storage.getAlarm()) !== null) return
  if (storage.sql.exec("SELECT 1 FROM sqlite_master WHERE name != '_cf_METADATA'").toArray().length > 0) return
  // Before the compatibility date 2026-02-24, `deleteAll` alone would store the running alarm anew.
  await Promise.all([storage.deleteAlarm(), storage.deleteAll()])
}

/** Leaves an alarm alone that is set already: a socket may have arrived meanwhile. */
export async function awaitExpiry(storage: Storage, witness: WitnessService, expireAfterDays: number): Promise<void> {
  let firstUsedMs: number | undefined
  for await (const { bytes, usedMs, state } of witness.rooms())
    if (bytes > 0 || state === 'uploading') firstUsedMs = Math.min(usedMs, firstUsedMs ?? usedMs)
  if (firstUsedMs === undefined || (await storage.getAlarm()) !== null) return
  const expiryMs = Math.max(Date.now(), firstUsedMs + expireAfterDays * dayMs) + 1000
  await storage.setAlarm(Math.min(expiryMs, Date.now() + sleepMsMax))
}
