/**
 * A member of a HarmonyDB cluster as applications run it: the built package, its own directory, and
 * default settings.
 */
import { pathToFileURL } from 'node:url'
import type * as Package from '../../../platform/node/entry.ts'
import type { Database, DatabaseEvent } from '../../../src/api/types.ts'
import type { Joining } from '../endurance-requests.ts'
import type { Opening, Replica } from '../replication-requests.ts'
import { harmonySpaces, spacesEngine } from '../stores/harmonydb-spaces.ts'
import { harmonyStore, harmonyTransact } from '../stores/harmonydb-store.ts'
import { transactionPolicies } from '../stores/transaction-policies.ts'
import { ownLinks } from './owned-links.ts'

/** Interval at which the received bytes of a snapshot are sampled. */
const lookMs = 5

const nowMs = (): number => performance.timeOrigin + performance.now()

export async function harmonyMember({
  modulePath,
  dir,
  join,
  joins,
}: Extract<Opening, { engine: 'harmonydb' }>): Promise<Replica> {
  const links = joins === undefined ? undefined : ownLinks()
  const { openDatabase } = (await import(pathToFileURL(modulePath).href)) as typeof Package
  const joining: { -readonly [K in keyof Joining]: Joining[K] } & { problems: string[] } = {
    receivedBytes: 0,
    restarts: 0,
    begunMs: undefined,
    receivedMs: undefined,
    installedMs: undefined,
    joinedMs: undefined,
    snapshots: 0,
    frameBytes: 0,
    problems: [],
  }
  let opened: Database | undefined
  const onEvent = (event: DatabaseEvent): void => {
    if (event.type === 'snapshot') {
      joining.frameBytes = opened?.status().frames.bytesReceived ?? 0
      joining.installedMs = nowMs()
      joining.snapshots++
    }
    if (event.type === 'error') joining.problems.push(String(event.error))
    if (event.type === 'snapshotRefused' || event.type === 'paused') joining.problems.push(event.message)
  }
  const db = await openDatabase({
    name: 'bench',
    storage: { dir },
    onEvent,
  })
  opened = db
  if (joins === undefined) await db.cluster.join(join)
  else {
    let before = 0
    const looking = setInterval(() => {
      const { receivedBytes } = db.status().log
      if (receivedBytes === undefined) return
      if (receivedBytes > 0) joining.begunMs ??= nowMs()
      if (receivedBytes < before) joining.restarts++
      before = receivedBytes
      if (receivedBytes > joining.receivedBytes) joining.receivedMs = nowMs()
      joining.receivedBytes = Math.max(joining.receivedBytes, receivedBytes)
    }, lookMs)
    db.cluster.join(join).then(
      () => {
        joining.joinedMs = nowMs()
        clearInterval(looking)
      },
      (error: unknown) => joining.problems.push(String(error)),
    )
  }
  const { put, get, batch, close, lockWaits } = harmonyStore(db)
  const inSpaces = harmonySpaces(db)
  return {
    put,
    get,
    batch,
    close,
    ...(lockWaits !== undefined && { lockWaits }),
    inSpaces,
    transactAs: engine =>
      engine === spacesEngine ? inSpaces.transact : harmonyTransact(db, transactionPolicies[engine]),
    add: () => db.add('~sum', 1, { max: Number.MAX_SAFE_INTEGER }),
    getLocal: key => db.get<Uint8Array>(key, { consistency: 'local' }),
    status() {
      const { self, role, lag, health } = db.cluster.status()
      const members = db.cluster.members()
      return {
        self,
        leads: role === 'leader' && health === 'ok',
        voters: members.filter(member => member.role === 'voter').length,
        connected: members.filter(({ state }) => state === 'self' || state === 'connected').length,
        lag,
      }
    },
    leave: () => db.cluster.leave(),
    ...(links !== undefined && { enduring: { db, dir, links, joining: () => joining } }),
  }
}
