/**
 * Membership changes and joint consensus (paper, section 6; thesis, chapter 4).
 *
 * The problem: the set of voters must change while the group runs, but peers learn of a change at
 * different times. On the way from {A, B, C} to {A, B, C, D, E}, A and B could elect one leader by
 * the old set, while C, D and E elect another by the new one.
 *
 * The idea: a *configuration* lists the voters and the *learners*, which get the log but have no
 * vote. It is an entry of the log, and is in force on a peer as soon as that peer has appended it.
 * A change that adds or removes at most one voter is *simple*: any majority of the old voters
 * overlaps any majority of the new ones, so one entry is enough. Every other change passes through
 * a *joint* configuration, in which each election and commit needs a majority of both *halves*:
 *
 *   entry   voters      outgoing   a decision needs
 *   old     A B C                  2 of A B C
 *   joint   A B C D E   A B C      3 of A B C D E, and 2 of A B C
 *   new     A B C D E              3 of A B C D E
 *
 * The leader appends the new configuration by itself, once the joint one is committed. So there is
 * no moment at which both the old voters and the new ones can decide alone. Only one change may be
 * pending at a time; docs/internals/raft.md explains the exceptions.
 *
 * This file computes the next configuration, keeps their history along the log, and encodes them:
 *
 *   configuration = u8 format (1; 2: every peer may vote; 3: a level above 1; 4: a witness)
 *                   | [u16 level | bool every peer may vote, from format 3 on]
 *                   | ids voters | ids outgoing | ids learners | ids learnersNext
 *                   | [witness, in format 4]
 *   witness       = id128 | text address | varint generation | bool isLeaving
 *                   | varint count | that many id128 predecessors
 *   ids           = varint count | that many id128, strictly ascending
 *
 * The decoder never throws, and accepts only well-formed configurations (`isWellFormed`). The
 * *level* says which formats the room may use, and the decoder refuses one that this build cannot
 * read. So a follower takes neither the entry that raises the level beyond its own, nor any later
 * entry.
 */
import { ByteReader, ByteWriter } from '../../base/byte-codec.ts'
import { HarmonyError } from '../../base/errors.ts'
import { clusterId, type Index, type PeerId, peerId } from '../../base/ids.ts'
import { buildLevel, formatLevels, levelTooHigh } from '../../base/levels.ts'
import type { Configuration, ConfigurationChange, Decoded, WitnessConfiguration } from './types.ts'

const format = 1
/** The same fields; `everyone` is true. */
const formatEveryone = 2
/** Later formats must start with the same two fields, so that this build can name their level. */
const formatLevel = 3
const formatWitness = 4
export const predecessorsMax = 16
/** Far more than elections and heartbeats can serve. It bounds what the decoder accepts. */
const peersMax = 1024

export const isJoint = (configuration: Configuration): boolean => configuration.outgoing.length > 0

export const levelOf = (configuration: Configuration): number => configuration.level ?? 1

/** Whether the peer votes, in one half or in both. */
export const isVoter = (configuration: Configuration, id: PeerId): boolean =>
  configuration.voters.includes(id) || configuration.outgoing.includes(id)

/** Whether the peer is the only voter. False for a newcomer's configuration, which has none. */
export function votesAlone(configuration: Configuration, id: PeerId): boolean {
  const voters = votersOf(configuration)
  return voters.length === 1 && voters[0] === id
}

/** A witness votes, in one half or in both. */
export const hasWitnessVote = (configuration: Configuration): boolean =>
  configuration.witness !== undefined && isVoter(configuration, configuration.witness.id)

/** A witness is the only voter. */
export const isWitnessed = (configuration: Configuration): boolean =>
  hasWitnessVote(configuration) && !isJoint(configuration)

/** Every peer that receives entries, each once. */
export function membersOf(configuration: Configuration): readonly PeerId[] {
  const { voters, outgoing, learners, learnersNext } = configuration
  return [...new Set([...voters, ...outgoing, ...learners, ...learnersNext])]
}

/** Every peer that votes, each once. */
export function votersOf(configuration: Configuration): readonly PeerId[] {
  const { voters, outgoing } = configuration
  return outgoing.length === 0 ? voters : [...new Set([...voters, ...outgoing])]
}

/**
 * The configuration to append for this change. Undefined if there would be no voters, a peer is
 * named twice, there are too many peers, nothing changes, the level would fall, or the old
 * configuration is still joint.
 */
export function nextConfiguration(old: Configuration, change: ConfigurationChange): Configuration | undefined {
  const voters = [...change.voters].sort()
  const learners = [...change.learners].sort()
  if (isJoint(old) || voters.length === 0 || voters.length + learners.length > peersMax) return undefined
  if (!isAscending(voters) || !isAscending(learners) || intersects(voters, learners)) return undefined
  const everyone = change.everyone ?? old.everyone === true
  const level = change.level ?? levelOf(old)
  if (level < levelOf(old)) return undefined
  const witness = change.witness === undefined ? old.witness : (change.witness ?? undefined)
  if (witness !== undefined && level < formatLevels.configurationWithWitness) return undefined
  const rule = ruleOf(everyone, level, witness)
  const isSameRule = everyone === (old.everyone === true) && level === levelOf(old) && witness === old.witness
  if (isSameRule && equalIds(voters, old.voters) && equalIds(learners, old.learners)) return undefined
  const added = voters.filter(id => !old.voters.includes(id)).length
  const removed = old.voters.filter(id => !voters.includes(id)).length
  if (added + removed <= 1) return { voters, outgoing: [], learners, learnersNext: [], ...rule }
  return {
    voters,
    outgoing: old.voters,
    // A voter of the outgoing half votes until the joint configuration is left, so it cannot be a
    // learner before.
    learners: learners.filter(id => !old.voters.includes(id)),
    learnersNext: learners.filter(id => old.voters.includes(id)),
    ...rule,
  }
}

/** The configuration that follows a joint one. */
export function leaveJoint(joint: Configuration): Configuration {
  const learners = [...joint.learners, ...joint.learnersNext].sort()
  return { ...joint, outgoing: [], learners, learnersNext: [] }
}

const ruleOf = (everyone: boolean, level: number, witness: WitnessConfiguration | undefined) => ({
  ...(everyone && { everyone }),
  ...(level > 1 && { level }),
  ...(witness && { witness }),
})

/**
 * Every list is strictly ascending, learners are in neither half, `learnersNext` are voters of
 * `outgoing` only, and there are voters. Only the configuration of a peer that waits to be added
 * has no members at all.
 */
function isWellFormed({ voters, outgoing, learners, learnersNext }: Configuration): boolean {
  if (![voters, outgoing, learners, learnersNext].every(isAscending)) return false
  if (voters.length === 0) return outgoing.length === 0 && learners.length === 0 && learnersNext.length === 0
  if (intersects(learners, voters) || intersects(learners, outgoing)) return false
  return !intersects(learnersNext, voters) && learnersNext.every(id => outgoing.includes(id))
}

const isAscending = (ids: readonly PeerId[]): boolean => ids.every((id, i) => i === 0 || ids[i - 1]! < id)
const intersects = (a: readonly PeerId[], b: readonly PeerId[]): boolean => a.some(id => b.includes(id))
const equalIds = (a: readonly PeerId[], b: readonly PeerId[]): boolean =>
  a.length === b.length && a.every((id, i) => id === b[i])

export function encodeConfiguration(configuration: Configuration): Uint8Array {
  const writer = new ByteWriter(64)
  const everyone = configuration.everyone === true
  const { witness } = configuration
  if (levelOf(configuration) > 1)
    writer
      .u8(witness ? formatWitness : formatLevel)
      .u16(levelOf(configuration))
      .bool(everyone)
  else writer.u8(everyone ? formatEveryone : format)
  for (const ids of [
    configuration.voters,
    configuration.outgoing,
    configuration.learners,
    configuration.learnersNext,
  ]) {
    writer.varint(ids.length)
    for (const id of ids) writer.id128(id)
  }
  if (witness !== undefined) {
    const { id, address, generation, isLeaving, predecessors } = witness
    writer.id128(id).text(address).varint(generation).bool(isLeaving).varint(predecessors.length)
    for (const cluster of predecessors) writer.id128(cluster)
  }
  return writer.finish()
}

/** Errors: CORRUPT, VERSION_MISMATCH. */
export function decodeConfiguration(bytes: Uint8Array): Decoded<Configuration> {
  const reader = new ByteReader(bytes)
  const version = reader.u8()
  const level = version >= formatLevel ? reader.u16() : 1
  if (!reader.failed && level > buildLevel) return { ok: false, error: levelTooHigh(level) }
  if (bytes.length > 0 && (version < format || version > formatWitness)) {
    const message = `a configuration has format ${version}, but this version of HarmonyDB knows only those up to ${formatWitness}: update this peer`
    return { ok: false, error: new HarmonyError('VERSION_MISMATCH', message) }
  }
  const everyone = version >= formatLevel ? reader.bool() : version === formatEveryone
  if (version === formatLevel && level < 2) reader.fail()
  if (version === formatWitness && level < formatLevels.configurationWithWitness) reader.fail()
  const voters = readIds(reader)
  const outgoing = readIds(reader)
  const learners = readIds(reader)
  const learnersNext = readIds(reader)
  const witness = version === formatWitness ? readWitness(reader) : undefined
  const configuration = { voters, outgoing, learners, learnersNext, ...ruleOf(everyone, level, witness) }
  if (reader.done() && isWellFormed(configuration)) return { ok: true, value: configuration }
  return { ok: false, error: new HarmonyError('CORRUPT', `a configuration of ${bytes.length} bytes is malformed`) }
}

const readWitness = (reader: ByteReader): WitnessConfiguration => ({
  id: peerId(reader.id128()),
  address: reader.text(),
  generation: reader.varint(),
  isLeaving: reader.bool(),
  predecessors: readIds(reader).map(clusterId),
})

function readIds(reader: ByteReader): PeerId[] {
  const count = reader.count(16)
  if (count > peersMax) reader.fail()
  const ids: PeerId[] = []
  for (let i = 0; i < count && !reader.failed; i++) ids.push(peerId(reader.id128()))
  return ids
}

interface Since {
  readonly index: Index
  readonly configuration: Configuration
}

/**
 * The configurations along this log, so that truncating the log rolls them back. A configuration is
 * in force from its append on (paper, section 6), committed or not. Those before the last committed
 * one can no longer be rolled back, and are kept as bases for a log that starts later.
 */
export class ConfigurationHistory {
  private readonly settled: Since[] = []
  private readonly known: Since[]

  /** @param base In force where the log starts. */
  constructor(base: Since, restored: readonly Since[]) {
    this.known = [base, ...restored]
  }

  get current(): Configuration {
    return this.known[this.known.length - 1]!.configuration
  }

  get lastCommitted(): Configuration {
    return this.known[0]!.configuration
  }

  /** Index of the entry that holds the current configuration; 0 if it is the initial one. */
  get currentIndex(): Index {
    return this.known[this.known.length - 1]!.index
  }

  /**
   * The peer votes in the current configuration, or in an earlier one that a truncation could bring
   * back.
   */
  mayVote(id: PeerId): boolean {
    return this.known.some(({ configuration }) => isVoter(configuration, id))
  }

  /** As `mayVote`, for a witness. */
  get mayWitnessVote(): boolean {
    return this.known.some(({ configuration }) => hasWitnessVote(configuration))
  }

  /** @param commit Not below any index that was passed to `committed`. */
  levelAt(commit: Index): number {
    let at = this.known.length - 1
    while (at > 0 && this.known[at]!.index > commit) at--
    return levelOf(this.known[at]!.configuration)
  }

  append(at: Index, configuration: Configuration): void {
    this.known.push({ index: at, configuration })
  }

  /** Forgets the entries at or after `from`. True if the current configuration was among them. */
  truncate(from: Index): boolean {
    const before = this.known.length
    while (this.known[this.known.length - 1]!.index >= from) this.known.pop()
    return this.known.length < before
  }

  committed(through: Index): void {
    while (this.known.length > 1 && this.known[1]!.index <= through) this.settled.push(this.known.shift()!)
  }

  /**
   * The configuration in force at `at`, which is between the start of the log and the commit index.
   */
  at(at: Index): Configuration {
    const before = [...this.settled, ...this.known].filter(since => since.index <= at)
    return before[before.length - 1]!.configuration
  }

  /** The log now starts after `base`. */
  compact(base: Index): void {
    while (this.settled.length > 0 && (this.settled[1] ?? this.known[0])!.index <= base) this.settled.shift()
  }
}
