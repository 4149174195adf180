/**
 * Short connections to the witness (the server that stores the log) of a room that the peer is not
 * in. A move makes one to check the new room's server before it seals the old room, and later ones
 * to seal old rooms again.
 */
import { HarmonyError } from '../../../base/errors.ts'
import { isGeneratedSecret } from '../../../base/secret.ts'
import type { Lifecycle } from '../../../engine/cluster/lifecycle/driver.ts'
import { closed } from '../../../engine/cluster/peer-errors.ts'
import { WitnessConnection } from '../../../engine/cluster/witness/connection.ts'
import { findingOf } from '../../../engine/cluster/witness/finding.ts'
import { WitnessKeys } from '../../../engine/cluster/witness/keys.ts'
import type { Platform, Rendezvous } from '../../../platform.ts'
import { pause } from '../../clocks/pause.ts'
import type { CoreJoin } from '../../ports/ports.ts'
import { lookEveryMs, patienceMs } from './seal.ts'

export interface VisitDeps {
  readonly lifecycle: Lifecycle
  readonly platform: Pick<Platform, 'clock' | 'random'>
  rendezvous(join: CoreJoin): readonly Rendezvous[]
}

/** Checks that a witness answers for this room. @throws NO_QUORUM, the witness's refusal, CLOSED */
export async function probeWitness(deps: VisitDeps, join: CoreJoin): Promise<void> {
  const { cluster } = deps.lifecycle.peer
  const findingAt = ({ state }: WitnessConnection) => findingOf(state, cluster, undefined)
  // A full witness counts as an answer: lack of space must not keep a lost device in the room.
  const answers = (one: WitnessConnection): boolean => one.report !== undefined || findingAt(one).type === 'full'
  const findings = await visit(deps, join, (all, isLate) => {
    if (all.some(answers)) return []
    const found = all.map(findingAt)
    if (!isLate && found.some(({ type }) => type !== 'refused')) return undefined
    return found.length > 0 ? found : [findingOf({ type: 'none' }, cluster, undefined)]
  })
  if (findings.length === 0) return
  const { code = 'NO_QUORUM', cause } = findings[0]!
  throw new HarmonyError(
    code,
    `the room was not moved, because no witness takes it at ${join.signaling?.join(' or ')}: ${cause}. Check the address, or pass force: true`,
  )
}

/**
 * Seals an old room again, in case its witness was restored from a backup (SEAL9). Resolves with
 * false if one of its servers has not answered in time.
 */
export function sealAgain(deps: VisitDeps, join: CoreJoin): Promise<boolean> {
  const asked = new Set<object>()
  const isDone = ({ state, revocation }: WitnessConnection): boolean =>
    state.type === 'sealed' || state.type === 'none' || revocation !== undefined
  return visit(deps, join, (all, isLate) => {
    for (const connection of all) {
      const { report } = connection
      if (report === undefined || asked.has(report)) continue
      asked.add(report)
      connection.send({ type: 'seal' })
    }
    return all.every(isDone) || (isLate ? false : undefined)
  })
}

/** @param look Returns the result, or undefined to wait. Once `isLate`, it must return a result. */
async function visit<T>(
  { lifecycle, platform, rendezvous }: VisitDeps,
  join: CoreJoin,
  look: (connections: readonly WitnessConnection[], isLate: boolean) => T | undefined,
): Promise<T> {
  const { room, secret } = join
  const self = lifecycle.peer.id
  const keys = new WitnessKeys(room, secret, platform.random)
  const [no, ignore] = [() => false, () => {}]
  const ways = isGeneratedSecret(secret) ? rendezvous(join).filter(way => !way.isPublic && !way.isLocal) : []
  const visits = ways.map(way => {
    const connection = new WitnessConnection({
      clock: platform.clock,
      self,
      keys: () => keys,
      voter: () => undefined,
      isNeeded: () => true,
      isCut: no,
      isLeading: no,
      isReturning: no,
      onRemoved: ignore,
      onSealed: ignore,
      onChange: ignore,
      onAnswer: ignore,
    })
    return { connection, session: connection.beside(way).connect(room, self, { onMessage: ignore, onState: ignore }) }
  })
  const connections = visits.map(({ connection }) => connection)
  const clock = lifecycle.clientClock
  try {
    for (const endMs = clock.now() + patienceMs; ; await pause(clock, lookEveryMs)) {
      if (lifecycle.current.desired.type === 'closed') throw closed()
      const result = look(connections, clock.now() > endMs)
      if (result !== undefined) return result
    }
  } finally {
    for (const { connection, session } of visits) {
      connection.close()
      session.close()
    }
  }
}
