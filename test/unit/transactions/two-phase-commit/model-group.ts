/**
 * One group as a linearizable log: the real state machine applies each command at once. Its leader
 * finishes commits whose coordinator is gone.
 */
import { type GroupId, groupId, index, type Timestamp, term, timestamp } from '../../../../src/base/ids.ts'
import { GuardedReads, type Reads } from '../../../../src/engine/cluster/clients/guarded-reads.ts'
import { UnfinishedCommits } from '../../../../src/engine/cluster/clients/unfinished-commits.ts'
import { type Applied, ApplyMachine } from '../../../../src/engine/raft-group/state-machine/apply.ts'
import { decodeMetadata } from '../../../../src/engine/raft-group/state-machine/apply-metadata.ts'
import {
  type Command,
  encodeBody,
  stampBody,
  type Write,
  type WriteOp,
} from '../../../../src/engine/raft-group/state-machine/command.ts'
import type { Outcome } from '../../../../src/engine/raft-group/state-machine/sessions.ts'
import { Undecided } from '../../../../src/engine/raft-group/undecided.ts'
import { payloadOf, timestampOf } from '../../../../src/engine/raft-group/versioned.ts'
import { MemoryEngine } from '../../../../src/engine/storage/memory-engine.ts'
import { type Network, Sender } from './network.ts'

const cluster = 'c'.repeat(32) as Parameters<ApplyMachine['metadata']>[0]

const linearizable = { consistency: 'linearizable' } as const

/** Keys of each group: 0 to this. */
export const keysOfGroup = 3

/** A list, and the version of its key: 0 if it is absent. */
export interface Found {
  readonly list: readonly number[]
  readonly at: Timestamp
}

export const keyOf = (key: number): Uint8Array => Uint8Array.of(16 + key)
export const putList = (key: number, list: readonly number[]): WriteOp => ({
  type: 'put',
  key: keyOf(key),
  value: Uint8Array.from(list.flatMap(element => [element >> 8, element & 255])),
})

function listOf(value: Uint8Array): readonly number[] {
  const list: number[] = []
  for (let at = 0; at < value.length; at += 2) list.push(value[at]! * 256 + value[at + 1]!)
  return list
}

export class ModelGroup {
  readonly id: GroupId
  private readonly network: Network
  private readonly groups: ReadonlyMap<GroupId, ModelGroup>
  private engine = new MemoryEngine()
  private machine = new ApplyMachine(this.engine, cluster)
  private readonly undecided = new Undecided()
  private leaderTerm = 1
  private sender: Sender
  private readonly unfinished: UnfinishedCommits
  /** Commits and rollbacks that took effect here as a participant. */
  readonly decisions = new Map<string, boolean>()

  constructor(id: number, network: Network, groups: ReadonlyMap<GroupId, ModelGroup>) {
    this.id = groupId(id)
    this.network = network
    this.groups = groups
    this.sender = new Sender(network, groups)
    this.unfinished = new UnfinishedCommits({
      graceMs: () => 0,
      clock: { now: () => network.nowMs },
      group: this.id,
      replica: () => ({
        prepared: this.machine.prepared,
        decisionRecords: this.machine.decisionRecords,
        status: () => ({ role: 'leader', term: term(this.leaderTerm) }) as ReturnType<never>,
      }),
      write: (...args) => this.sender.write(...args),
    })
  }

  get newest(): Timestamp {
    return this.machine.stateTimestamp
  }

  /** Whether nothing is left of any transaction across spaces. */
  get isSettled(): boolean {
    return this.machine.prepared.size === 0 && this.machine.decisionRecords.open.size === 0
  }

  open(session: string): void {
    this.run({ type: 'openSession', session })
  }

  write(session: string, floor: number, write: Write): Outcome {
    const command = this.machine.prepared.filled({ type: 'writes', session, floor, writes: [write] })
    const at = this.machine.timestamp + 1
    const applied = this.run(command) as Extract<Applied, { type: 'writes' }>
    const { outcome } = applied.writes[0]!
    const { phase } = write
    if (phase?.type === 'decide' && outcome.type === 'committed' && outcome.at === at)
      this.decisions.set(phase.id, phase.decision === 'committed')
    return outcome
  }

  tick(): void {
    this.unfinished.tick()
    this.sender.tick()
  }

  /** Another peer leads, and continues from a checkpoint. */
  changeLeader(): void {
    this.sender.stop()
    this.sender = new Sender(this.network, this.groups)
    this.leaderTerm++
    if (this.machine.applied === 0) return
    const metadata = decodeMetadata(this.machine.metadata(cluster))
    if (!metadata.ok) throw metadata.error
    const rows = this.engine.peek(view => {
      const found: { key: Uint8Array; value: Uint8Array }[] = []
      for (let key = 0; key < keysOfGroup; key++) {
        const value = view.get(keyOf(key))
        if (value !== undefined) found.push({ key: keyOf(key), value })
      }
      return found
    })
    this.engine = new MemoryEngine()
    this.engine.load(rows.value, () => {})
    this.machine = new ApplyMachine(this.engine, cluster)
    this.machine.install(metadata.value, () => {})
    this.undecided.reset(this.machine.prepared.undecided)
  }

  /** Undefined while it is not known whether the state of these keys is current. */
  read(keys: readonly number[]): readonly Found[] | undefined {
    const read = this.guarded().peek(linearizable, view =>
      keys.map(key => {
        const stored = view.get(keyOf(key))
        return stored === undefined
          ? { list: [], at: timestamp(0) }
          : { list: listOf(payloadOf(stored)), at: timestampOf(stored) }
      }),
    )
    if (read === undefined) for (const id of this.undecided.keys.ids(() => true)) this.unfinished.wanted(id)
    return read?.value
  }

  /** Like `read`, for all keys. */
  scan(): { readonly found: readonly Found[]; readonly at: Timestamp } | undefined {
    const all = Array.from({ length: keysOfGroup }, (_, key) => key)
    const scanned = this.guarded().peek(linearizable, view => {
      let count = 0
      view.scan(keyOf(0), undefined, this.network.random.chance(0.5), () => ++count > 0)
      return count
    })
    const found = scanned && this.read(all)
    return found && { found, at: this.newest }
  }

  /** Whether what was read is unchanged, and is not being written. */
  isCurrent(reads: Reads): boolean {
    let isCurrent = false
    this.guarded().areCurrent(reads, result => {
      isCurrent = result.ok && result.value
    })
    return isCurrent
  }

  private guarded(): GuardedReads {
    return new GuardedReads({
      clock: { now: () => 0, wall: () => 0, after: () => () => {}, soon: run => run() },
      engine: this.engine,
      undecided: this.undecided,
      isInstalling: () => false,
      onWait: () => {},
      obstacleTo: () => undefined,
    })
  }

  private run(command: Command): Applied | undefined {
    const { machine } = this
    const data = stampBody({ at: timestamp(machine.timestamp + 1), wallMs: 0 }, encodeBody(command))
    let applied: Applied | undefined
    machine.apply([{ index: index(machine.applied + 1), term: term(1), kind: 'command', data }], 0, result => {
      if (!result.ok) throw result.error
      applied = result.value[0]
    })
    const phases = applied?.type === 'writes' ? applied.writes.flatMap(({ phase }) => phase ?? []) : []
    this.undecided.applied(phases, machine.prepared.undecided)
    return applied
  }
}
