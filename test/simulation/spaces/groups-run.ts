/**
 * Several Raft groups on the stores of three peers, without the layers above: writes to all groups,
 * crashes, cut links, groups that lose their majority for a while, and groups that come and go.
 * Throws if a group ever has another state than its log gives it.
 */

import type { SimulatedProcess } from '../../../platform/simulation/process.ts'
import { World } from '../../../platform/simulation/world.ts'
import { hexEncode } from '../../../src/base/hex.ts'
import { clusterId, type GroupId, groupId, type Index, type PeerId, type Term } from '../../../src/base/ids.ts'
import type { SeededRandom } from '../../../src/base/random.ts'
import { defaultLimits } from '../../../src/engine/cluster/peer-types.ts'
import { decodeMessage } from '../../../src/engine/raft/message-codec.ts'
import type { Configuration } from '../../../src/engine/raft/types.ts'
import { Checkpoints } from '../../../src/engine/raft-group/checkpoints.ts'
import { newGroup, type RestoredGroup } from '../../../src/engine/raft-group/group-log.ts'
import { Replica } from '../../../src/engine/raft-group/replica.ts'
import { replicaNetwork } from '../../../src/engine/raft-group/replica-network.ts'
import type { Applied } from '../../../src/engine/raft-group/state-machine/apply.ts'
import { type Command, encodeBody, type WriteOp } from '../../../src/engine/raft-group/state-machine/command.ts'
import { payloadOf } from '../../../src/engine/raft-group/versioned.ts'
import { group0 } from '../../../src/engine/recovery/group-replay.ts'
import { writeBootstrapRecord } from '../../../src/engine/recovery/groups.ts'
import { recoverStore } from '../../../src/engine/recovery/lost-majority.ts'
import { closeFiles, openStore, type Store } from '../../../src/engine/recovery/store.ts'
import { type StoreReport, verifyStore } from '../../../src/engine/recovery/verify.ts'
import type { GroupEngine, View } from '../../../src/engine/storage/engine.ts'
import { encodeMessage } from '../../unit/raft/encode-message.ts'

const cluster = clusterId('c'.repeat(32))
const checkpointBytes = 1024
const limits = { ...defaultLimits, messageBytesMax: 4000 }
const tickMs = 50

/** Keys and values in hex. */
type Rows = ReadonlyMap<string, string>

const rowsIn = (view: View): Rows => {
  const rows = new Map<string, string>()
  view.scan(undefined, undefined, false, ({ key, keyBytes, value, valueFrom, valueTo }) => {
    rows.set(hexEncode(key.slice(0, keyBytes)), hexEncode(payloadOf(value.slice(valueFrom, valueTo))))
    return true
  })
  return rows
}

interface Commit {
  readonly at: Index
  readonly ops: readonly WriteOp[]
}

/** What all replicas of a group have to agree on, and its only client. */
class Space {
  readonly group: GroupId
  readonly session: string
  readonly commits: Commit[] = []
  /** The writes before this one are acknowledged. */
  serial = 0
  removed = false
  /** Its messages are lost. */
  silent = false

  constructor(group: GroupId) {
    this.group = group
    this.session = group.toString(16).padStart(32, 'a')
  }

  applied(at: Index, applied: Applied): void {
    if (applied.type === 'openSession') this.serial = Math.max(this.serial, 1)
    if (applied.type !== 'writes') return
    const ops = applied.writes.flatMap(write => write.ops).map(op => ({ ...op, key: op.key.slice() }))
    for (const { serial, outcome } of applied.writes) {
      if (outcome.type !== 'committed') throw new Error(`group ${this.group}: write ${serial} ended as ${outcome.type}`)
      this.serial = Math.max(this.serial, serial + 1)
    }
    if (at > (this.commits.at(-1)?.at ?? 0)) this.commits.push({ at, ops: ops.map(copied) })
  }

  /** The state after the entry `through`. */
  rows(through: Index): Rows {
    const rows = new Map<string, string>()
    for (const { at, ops } of this.commits) {
      if (at > through) break
      for (const op of ops) {
        if (op.type === 'put') rows.set(hexEncode(op.key), hexEncode(op.value))
        else rows.delete(hexEncode(op.key))
      }
    }
    return rows
  }
}

const copied = (op: WriteOp): WriteOp => (op.type === 'put' ? { ...op, value: op.value.slice() } : op)

class Member {
  readonly process: SimulatedProcess
  id: PeerId | undefined
  store: Store | undefined
  checkpoints: Checkpoints | undefined
  readonly replicas = new Map<GroupId, Replica>()
  isCut = false
  /** The newest entry of each group that it has acknowledged, and in which term. */
  readonly acknowledged = new Map<GroupId, { readonly index: Index; readonly term: Term }>()

  constructor(process: SimulatedProcess) {
    this.process = process
  }

  get isUp(): boolean {
    return this.store !== undefined
  }
}

export class GroupsRun {
  readonly world: World
  readonly members: readonly Member[]
  readonly spaces: Space[] = [new Space(group0)]
  /** Snapshots that were installed. */
  installed = 0
  private readonly random: SeededRandom
  private birth: Configuration | undefined
  private isSettling = false

  constructor(seed: number) {
    this.world = new World(`groups ${seed}`)
    this.random = this.world.random('groups')
    this.members = ['a', 'b', 'c'].map(name => new Member(this.world.process(name)))
    this.found()
  }

  private open(member: Member, then: (store: Store) => void): void {
    const { platform, directory } = member.process
    openStore({ directory, platform, cacheBytes: 32 * 1024 }, opened => {
      if (!opened.ok) throw opened.error
      then(opened.value)
    })
  }

  /** All three start with the same configuration, as the members of a new group do. */
  private found(): void {
    const stores = new Map<Member, Store>()
    for (const member of this.members) this.open(member, store => stores.set(member, store))
    this.must(() => stores.size === this.members.length, 'open')
    const voters = [...stores.values()].map(({ identity }) => identity.id).sort()
    const birth: Configuration = { voters, outgoing: [], learners: [], learnersNext: [] }
    this.birth = birth
    for (const [member, store] of stores) {
      store.engine.reset()
      const { lsn: from } = writeBootstrapRecord(store.wal, group0, cluster, birth)
      store.wal.flush(error => {
        if (error !== undefined) throw error
        this.start(member, { ...store, restored: { ...newGroup(group0, cluster, birth), from } })
      })
    }
    this.must(() => this.members.every(({ isUp }) => isUp), 'found')
  }

  private start(member: Member, store: Store): void {
    const { clock } = member.process.platform
    member.id = store.identity.id
    member.store = store
    const checkpoints = new Checkpoints({ ...store, clock, checkpointBytes, mayWrite: () => true, damaged: () => {} })
    member.checkpoints = checkpoints
    const add = checkpoints.add.bind(checkpoints)
    // The moments in which entries are appended again are rare, and worth a power failure.
    checkpoints.add = one => {
      const copyLog = one.copyLog.bind(one)
      one.copyLog = () => {
        copyLog()
        if (this.random.chance(0.3)) this.cutPower(member, 15)
      }
      add(one)
    }
    this.startReplica(member, store.restored, store.engine)
    // A real peer starts them once the directory of spaces in group 0 names them.
    const startOthers = (): void => {
      if (member.store !== store) return
      for (const { restored, engine } of store.groups.opened) {
        if (!member.replicas.has(restored.group)) this.startReplica(member, restored, engine)
      }
      this.follow(member)
    }
    if (this.random.chance(0.5)) startOthers()
    else clock.after(this.random.below(400), startOthers)
    let written = new Map<GroupId, { readonly index: Index; readonly term: Term }>()
    let end = store.wal.endLsn
    const tick = (): void => {
      // A leader acknowledges its own entries once they are durable.
      if (store.wal.durableLsn >= end) {
        for (const [group, last] of written) member.acknowledged.set(group, last)
        written = new Map()
        end = store.wal.endLsn
        for (const [group, replica] of member.replicas) {
          const { role, lastIndex, term } = replica.status()
          if (role === 'leader') written.set(group, { index: lastIndex, term })
        }
      }
      for (const replica of member.replicas.values()) replica.tick()
      clock.after(tickMs, tick)
    }
    tick()
  }

  /** Creates and removes groups as the directory of spaces says. */
  private follow(member: Member): void {
    const { store, replicas, checkpoints } = member
    if (store === undefined || this.birth === undefined) return
    const known = new Set(store.groups.opened.map(({ restored }) => restored.group))
    for (const { group, removed } of this.spaces) {
      const replica = replicas.get(group)
      if (removed && replica !== undefined) {
        replica.stop()
        replicas.delete(group)
        checkpoints?.remove(group)
        store.groups.remove(group, () => {})
      } else if (removed && known.has(group)) store.groups.remove(group, () => {})
      else if (!removed && replica === undefined && !known.has(group)) {
        store.groups.create(group, cluster, this.birth, created => {
          if (!created.ok) throw created.error
          if (member.store === store && !replicas.has(group)) {
            this.startReplica(member, created.value.restored, created.value.engine)
          }
        })
      }
    }
  }

  private startReplica(member: Member, restored: RestoredGroup, engine: GroupEngine): void {
    const { store, checkpoints, process } = member
    const space = this.spaces.find(({ group }) => group === restored.group)
    if (store === undefined || checkpoints === undefined || space === undefined) throw new Error('not open')
    const { group } = space
    const { clock } = process.platform
    const send = (to: PeerId, receive: (replica: Replica) => void): void => {
      const target = this.members.find(({ id }) => id === to)
      if (target === undefined || space.silent || member.isCut || target.isCut) return
      this.world.after(1 + this.random.below(10), `message of ${group}`, () => {
        const replica = target.replicas.get(group)
        if (replica !== undefined && target.isUp) receive(replica)
      })
    }
    const self = store.identity.id
    const random = (): number => this.random.below(2 ** 32)
    const replica: Replica = new Replica(
      self,
      limits,
      random,
      restored,
      {
        ...{ clock, directory: store.directory, wal: store.wal, engine, checkpoints, leaseMs: 0 },
        send: message => {
          if (message.type === 'appendReply' && message.ok) {
            member.acknowledged.set(group, { index: message.match, term: message.term })
          }
          const bytes = encodeMessage(message).slice()
          send(message.to, one => {
            const decoded = decodeMessage(bytes)
            if (!decoded.ok) throw decoded.error
            const loser = one.step(decoded.value)
            if (loser !== undefined) throw new Error(`${loser} seems to have lost entries`)
          })
        },
        sendAsk: (to, ask) => send(to, one => one.snapshotAsked(self, ask)),
        sendPiece: (to, piece) => send(to, one => one.snapshotArrived(piece)),
        bulkBytesFrom: () => 0,
        marginMs: () => 0,
        tickMs: 50,
        watched: () => [],
        onPhases: () => {},
        onReplaced: () => {},
        onInstalled: () => {
          this.installed++
          this.compare(space, replica, engine)
        },
        onRefused: problem => {
          throw new Error(`a snapshot is refused: ${problem}`)
        },
        onApplied: (applied, at) => space.applied(at, applied),
        onReadIndex: () => {},
        onProgress: () => {},
        onFatal: error => {
          throw error
        },
      },
      replicaNetwork,
    )
    if (!member.replicas.has(group)) this.compareEnd(member, restored)
    member.replicas.set(group, replica)
    this.compare(space, replica, engine)
  }

  /** A leader never replaces what its followers have acknowledged in its term. */
  private compareEnd({ acknowledged }: Member, { group, log }: RestoredGroup): void {
    const known = acknowledged.get(group)
    if (known?.term !== log.hardState.term || known.index <= log.lastIndex) return
    throw new Error(`group ${group} ends at entry ${log.lastIndex}, but entry ${known.index} was acknowledged`)
  }

  /** The replica must have the state that the log gives it. */
  private compare(space: Space, replica: Replica, engine: GroupEngine): void {
    const { applied } = replica
    const expected = space.rows(applied)
    engine.read(rowsIn, found => {
      if (!found.ok) throw found.error
      // While an entry is being applied, reads may already see it.
      if (replica.mark()?.index === applied && !isEqual(found.value, expected)) {
        throw new Error(`group ${space.group} has another state than its log up to entry ${applied}`)
      }
    })
  }

  /** Sends the client's next write, or the last one again, to whichever member leads. */
  write(space: Space): void {
    const { serial, session, group } = space
    const key = Uint8Array.of(0x10, this.random.below(12))
    const random = this.world.random(`value ${group} ${serial}`)
    const value = new Uint8Array(random.below(400)).fill(serial)
    const op: WriteOp = serial % 5 === 4 ? { type: 'delete', key } : { type: 'put', key, value }
    const write = { serial, idempotencyKey: undefined, checks: [], ranges: [], ops: [op] }
    const command: Command =
      serial === 0
        ? { type: 'openSession', session }
        : { type: 'writes', session, floor: Math.max(0, serial - 1), writes: [write] }
    for (const { replicas } of this.members) {
      const replica = replicas.get(group)
      if (replica?.status().role === 'leader') replica.propose(encodeBody(command), 1)
    }
  }

  crash(member: Member, cache: 'lost' | 'kept'): void {
    if (member.isUp) this.end(member, cache)
  }

  private end(member: Member, cache: 'lost' | 'kept'): void {
    member.store = undefined
    member.replicas.clear()
    member.process.crash(cache)
    member.process.restart()
  }

  /** Opens the store again, and compares each state in it with the log. */
  restart(member: Member): void {
    if (member.isUp) return
    this.open(member, store => this.start(member, store))
    const { disk } = member.process
    this.must(() => member.isUp || disk.powerLost, 'restart')
    if (!disk.powerLost) return
    this.end(member, 'lost')
    this.restart(member)
  }

  /** The power fails in the middle of one of the next calls to the disk. */
  cutPower(member: Member, calls = 40): void {
    if (member.isUp && !this.isSettling) member.process.disk.strike(1 + this.random.below(calls), 'powerLoss')
  }

  create(): void {
    this.spaces.push(new Space(groupId(this.spaces.length)))
    for (const member of this.members) this.follow(member)
  }

  remove(space: Space): void {
    space.removed = true
    for (const member of this.members) this.follow(member)
  }

  /** Writes to all groups for a while. */
  run(ms: number): void {
    const until = this.world.nowMs + ms
    while (this.world.nowMs < until) {
      for (const space of this.spaces) if (!space.removed && this.random.chance(0.5)) this.write(space)
      this.world.run(10 + this.random.below(20))
      for (const member of this.members) if (member.process.disk.powerLost) this.crash(member, 'lost')
    }
  }

  /** Ends all faults. All members must come to the same state in each group, with every write. */
  settle(): void {
    this.isSettling = true
    for (const space of this.spaces) space.silent = false
    for (const member of this.members) {
      member.isCut = false
      const { disk } = member.process
      if (disk.powerLost) this.crash(member, 'lost')
      // Instead of a power failure that was still to come.
      disk.strike(Number.MAX_SAFE_INTEGER - disk.operations, 'powerLoss')
      this.restart(member)
    }
    const left = this.spaces.filter(({ removed }) => !removed)
    const wanted = new Map(left.map(space => [space, space.serial + 3]))
    const isSettled = (): boolean => {
      for (const [space, serial] of wanted) if (space.serial < serial && this.random.chance(0.02)) this.write(space)
      return left.every(space => {
        const marks = this.members.map(({ replicas }) => replicas.get(space.group)?.mark())
        const [first] = marks
        return (
          space.serial >= wanted.get(space)! &&
          first !== undefined &&
          marks.every(mark => mark?.index === first.index && mark.fingerprint === first.fingerprint)
        )
      })
    }
    this.must(isSettled, 'settle')
    for (const space of left) {
      for (const { replicas, store } of this.members) {
        const engine = space.group === 0 ? store?.engine : engineOf(store, space.group)
        if (engine !== undefined) this.compare(space, replicas.get(space.group)!, engine)
      }
    }
    this.world.run(200)
  }

  /** Ends all processes. What they leave must be whole, group by group. */
  verify(): void {
    for (const member of this.members) {
      this.crash(member, 'kept')
      let report: StoreReport | undefined
      const done = (found: StoreReport): void => {
        report = found
      }
      verifyStore(member.process.directory, () => {}, done)
      this.must(() => report !== undefined, 'verify')
      const damage = report?.findings.find(({ severity }) => severity === 'damage')
      if (damage !== undefined) throw new Error(`damage: ${damage.message}`)
      const found = report?.spaces.map(({ group }) => group).sort()
      const left = this.spaces.slice(1).flatMap(({ group, removed }) => (removed ? [] : [group]))
      if (found?.join() !== left.sort().join()) throw new Error(`verify finds the groups ${found}, not ${left}`)
    }
  }

  /** Makes a new cluster from one survivor, which has every write in every group. */
  recover(): void {
    const [member] = this.members as readonly [Member]
    member.process.crash('kept')
    member.process.restart()
    let isRecovered = false
    this.open(member, store =>
      recoverStore(store, member.process.platform, recovered => {
        if (!recovered.ok) throw recovered.error
        closeFiles(store, () => {
          isRecovered = true
        })
      }),
    )
    this.must(() => isRecovered, 'recover')
    const left = this.spaces.filter(({ removed }) => !removed)
    this.open(member, store => {
      if (store.groups.opened.length !== left.length - 1) throw new Error('recovery has lost a group')
      this.start(member, store)
    })
    const leads = ({ group }: Space): boolean => member.replicas.get(group)?.status().role === 'leader'
    this.must(() => left.every(leads), 'lead alone')
    for (const space of left) {
      const replica = member.replicas.get(space.group)
      const last = space.commits.at(-1)?.at ?? 0
      if (replica === undefined || replica.applied < last) throw new Error(`group ${space.group} has lost its end`)
    }
    this.run(100)
  }

  private must(condition: () => boolean, what: string): void {
    if (!this.world.runUntil(condition, 60_000)) throw new Error(`${what}: not within a minute`)
  }
}

const engineOf = (store: Store | undefined, group: GroupId): GroupEngine | undefined =>
  store?.groups.opened.find(({ restored }) => restored.group === group)?.engine

const isEqual = (a: Rows, b: Rows): boolean => a.size === b.size && [...a].every(([key, value]) => b.get(key) === value)

/** One run with faults drawn from the seed. */
export function runGroups(seed: number): GroupsRun {
  const run = new GroupsRun(seed)
  const random = run.world.random('faults')
  run.run(200)
  run.cutPower(random.pick(run.members))
  run.create()
  run.run(300)
  for (let step = 0; step < 25; step++) {
    const member = random.pick(run.members)
    const space = random.pick(run.spaces)
    const action = random.unit()
    if (action < 0.1) run.crash(member, random.pick(['lost', 'kept']))
    else if (action < 0.3) run.cutPower(member)
    else if (action < 0.55) for (const one of run.members) run.restart(one)
    else if (action < 0.7) member.isCut = !member.isCut
    else if (action < 0.85) space.silent = !space.silent
    else if (action < 0.95 && run.spaces.length < 6) {
      run.create()
      run.world.run(random.below(4))
      run.crash(member, 'lost')
    } else if (space.group !== 0) run.remove(space)
    run.run(100 + random.below(600))
  }
  run.settle()
  run.verify()
  run.recover()
  return run
}
