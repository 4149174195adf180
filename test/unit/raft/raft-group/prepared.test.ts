/**
 * Prepared transactions in the state machine, compared with a small model: a map of the keys, a
 * list of prepared transactions, and the decisions.
 */
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { clusterId, groupId, index, type Timestamp, term, timestamp } from '../../../../src/base/ids.ts'
import type { Entry } from '../../../../src/engine/raft/types.ts'
import { type Commit, History, type LoggedCommit } from '../../../../src/engine/raft-group/history.ts'
import { type Applied, type AppliedWrite, ApplyMachine } from '../../../../src/engine/raft-group/state-machine/apply.ts'
import { decodeMetadata } from '../../../../src/engine/raft-group/state-machine/apply-metadata.ts'
import {
  type Command,
  decodeBody,
  decodeCommand,
  encodeBody,
  needsOwnEntry,
  type RangeCheck,
  stampBody,
  type Write,
  type WriteCheck,
  type WriteOp,
} from '../../../../src/engine/raft-group/state-machine/command.ts'
import {
  acrossId,
  type Decide,
  type Decision,
  isStored,
  type Phase,
} from '../../../../src/engine/raft-group/state-machine/phase.ts'
import {
  decidedMax,
  preparedBytesMax,
  preparedMax,
} from '../../../../src/engine/raft-group/state-machine/prepared-limits.ts'
import { payloadOf } from '../../../../src/engine/raft-group/versioned.ts'
import { MemoryEngine } from '../../../../src/engine/storage/memory-engine.ts'
import { casesOf } from '../../../support/seeds.ts'

const session = 'a'.repeat(32)
const cluster = clusterId('c'.repeat(32))
const bytes = (...values: number[]): Uint8Array => Uint8Array.from(values)
const put = (key: number, value: number): WriteOp => ({ type: 'put', key: bytes(key), value: bytes(value) })
const keysMax = 6

function machine() {
  const engine = new MemoryEngine()
  const apply = new ApplyMachine(engine, cluster)
  const entries: Entry[] = []
  const answers: AppliedWrite[] = []
  return {
    engine,
    apply,
    entries,
    answers,
    /** Adds the prepared changes to a commit, as a leader does, unless `isFilled` is false. */
    run(command: Command, isFilled = true): Applied | undefined {
      const whole = isFilled ? apply.prepared.filled(command) : command
      const at = timestamp(apply.timestamp + 1)
      const data = stampBody({ at, wallMs: 1000 + apply.applied }, encodeBody(whole))
      const entry: Entry = { index: index(apply.applied + 1), term: term(1), kind: 'command', data }
      entries.push(entry)
      const [applied] = applyAll(apply, [entry])
      answers.push(...writesOf(applied))
      return applied
    },
    get(key: number): Uint8Array | undefined {
      return contentOf(engine).get(key)
    },
  }
}

function applyAll(apply: ApplyMachine, entries: readonly Entry[]): (Applied | undefined)[] {
  const found: (Applied | undefined)[] = []
  while (found.length < entries.length) {
    const before = found.length
    apply.apply(entries, found.length, results => {
      if (!results.ok) throw results.error
      found.push(...results.value)
    })
    expect(found.length).toBeGreaterThan(before)
  }
  return found
}

const writesOf = (applied: Applied | undefined): readonly AppliedWrite[] =>
  applied?.type === 'writes' ? applied.writes : []

const idsOf = (apply: ApplyMachine): readonly string[] =>
  apply.prepared.export().kept.map(({ write: { phase } }) => phase.id)

/** The same writes, as many in one entry as the format allows. */
function fewer(entries: readonly Entry[]): Entry[] {
  const found: Entry[] = []
  let writes: Write[] = []
  let first: number | undefined
  const add = (at: number, command: Command): void => {
    const data = stampBody({ at: timestamp(at), wallMs: 1 }, encodeBody(command))
    found.push({ index: index(found.length + 1), term: term(1), kind: 'command', data })
  }
  const end = (): void => {
    if (first !== undefined) add(first, { type: 'writes', session, floor: 0, writes })
    writes = []
    first = undefined
  }
  for (const { data } of entries) {
    const decoded = decodeCommand(data)
    if (!decoded.ok) throw decoded.error
    const { header, command } = decoded.value
    const isAlone = command.type !== 'writes' || command.writes.some(needsOwnEntry)
    if (isAlone) end()
    first ??= header.at
    if (command.type === 'writes') writes.push(...command.writes)
    else {
      add(header.at, command)
      first = undefined
    }
    if (isAlone && first !== undefined) end()
  }
  end()
  return found
}

function contentOf(engine: MemoryEngine): Map<number, Uint8Array> {
  const found = new Map<number, Uint8Array>()
  engine.read(
    view => {
      for (let key = 0; key < 256; key++) {
        const stored = view.get(bytes(key))
        if (stored !== undefined) found.set(key, payloadOf(stored))
      }
    },
    () => {},
  )
  return found
}

const writeOf = (serial: number, extra: Partial<Write>): Command => ({
  type: 'writes',
  session,
  floor: 0,
  writes: [{ serial, idempotencyKey: undefined, checks: [], ranges: [], ops: [], ...extra }],
})
const outcomeOf = (applied: Applied | undefined): string =>
  applied?.type === 'writes' ? (applied.writes[0] as AppliedWrite).outcome.type : 'none'
const prepare = (id: string): Phase => ({ type: 'prepare', id, holdMs: 1000 })
const decide = (id: string, decision: Decision): Phase => ({ type: 'decide', id, decision })
const prepareParticipant = (id: string): Phase => ({ type: 'prepareParticipant', id, home: groupId(1) })
const decideParticipant = (id: string, decision: Decision): Phase => ({
  type: 'decide',
  id,
  decision,
  isParticipant: true,
})

/** The expected behavior in a few lines. */
class Model {
  readonly state = new Map<number, { readonly at: number; readonly value: number }>()
  readonly held = new Map<string, { readonly write: Write; readonly sinceMs: number }>()
  readonly decided = new Map<string, { readonly decision: Decision; readonly at: number }>()

  /** All valid outcomes. The machine returns one of them. */
  expected(write: Write, at: number): readonly unknown[] {
    const { phase } = write
    if (phase?.type === 'decide') return [this.decision(phase, write.ops, at)]
    const conflict = this.conflict(write)
    if (conflict !== undefined) return [conflict]
    if (isStored(phase) && (this.held.has(phase.id) || this.decided.has(phase.id))) return [{ type: 'exists' }]
    const blockers = [...this.held].filter(([, { write: one }]) => blocks(one, write))
    if (blockers.length === 0) return [{ type: 'committed', at }]
    return blockers.map(([by, { write: one }]) => ({
      type: one.phase?.type === 'prepareParticipant' ? 'busy' : 'held',
      by,
    }))
  }

  private conflict({ checks, ranges }: Write): unknown {
    for (const [check, { key, at }] of checks.entries()) {
      const found = this.state.get(key[0]!)?.at ?? 0
      if (found !== at) return { type: 'conflict', check, found }
    }
    for (const [i, { from, to, at, count }] of ranges.entries()) {
      const inside = [...this.state].filter(([key]) => key >= from![0]! && key < to![0]!)
      const newer = inside.sort(([a], [b]) => a - b).find(([, entry]) => entry.at > at)
      if (newer !== undefined || inside.length !== count) {
        return { type: 'conflict', check: checks.length + i, found: newer?.[1].at ?? 0 }
      }
    }
    return undefined
  }

  private decision(phase: Decide, ops: readonly WriteOp[], at: number): unknown {
    const known = this.decided.get(phase.id)
    if (known !== undefined) {
      const isSame = (known.decision === 'committed') === (phase.decision === 'committed')
      return isSame ? { type: 'committed', at: known.at } : { type: 'decided', decision: known.decision }
    }
    const held = this.held.get(phase.id)
    if (held === undefined || (held.write.phase?.type === 'prepareParticipant') !== (phase.isParticipant === true))
      return { type: 'unknown' }
    const isWhole = phase.decision !== 'committed' || JSON.stringify(held.write.ops) === JSON.stringify(ops)
    return isWhole ? { type: 'committed', at } : { type: 'unready' }
  }

  /** Updates the model after a write that was `committed` with its own timestamp. */
  done(write: Write, at: number, sinceMs: number): void {
    const { phase, ops } = write
    if (isStored(phase)) {
      this.held.set(phase.id, { write, sinceMs })
      return
    }
    if (phase?.type === 'decide') {
      this.held.delete(phase.id)
      if (!phase.isParticipant) this.decided.set(phase.id, { decision: phase.decision, at })
    }
    for (const op of ops) {
      if (op.type === 'put') this.state.set(op.key[0]!, { at, value: op.value[0]! })
      else this.state.delete(op.key[0]!)
    }
  }
}

/** Rules PREP2 and PREP4. */
function blocks(held: Write, write: Write): boolean {
  const writes = (one: Write, key: number): boolean => one.ops.some(op => op.key[0] === key)
  const looks = (one: Write, key: number): boolean =>
    one.checks.some(check => check.key[0] === key) ||
    one.ranges.some(({ from, to }) => key >= from![0]! && key < to![0]!)
  for (let key = 0; key < keysMax; key++) {
    if (writes(write, key) && (writes(held, key) || looks(held, key))) return true
    const depends = write.phase !== undefined || held.phase?.type === 'prepareParticipant'
    if (depends && looks(write, key) && writes(held, key)) return true
  }
  return false
}

const ids = ['one', 'two', 'three', 'four', 'five']
/** Ids of transactions across spaces have this form. */
const participantId = (id: string): string => `${ids.indexOf(id)}`.repeat(32)
const key = fc.nat(keysMax - 1)
const step = fc.record({
  kind: fc.constantFrom(
    'write',
    'write',
    'prepare',
    'prepare',
    'decide',
    'decide',
    'prepareParticipant',
    'prepareParticipant',
    'decideParticipant',
    'decideParticipant',
    'repeat',
  ),
  id: fc.constantFrom(...ids),
  decision: fc.constantFrom<Decision>('committed', 'committed', 'rolledBack', 'expired'),
  isFilled: fc.nat(3).map(n => n > 0),
  keys: fc.array(fc.record({ key, value: fc.nat(255), removes: fc.boolean() }), { maxLength: 3 }),
  checks: fc.array(fc.record({ key, isRight: fc.integer({ min: 0, max: 9 }).map(n => n > 0) }), { maxLength: 2 }),
  range: fc.option(fc.record({ from: key, length: fc.integer({ min: 1, max: 4 }) }), { freq: 2, nil: undefined }),
  again: fc.nat(20),
})
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never

const phases: Readonly<Record<string, (id: string) => Phase>> = {
  prepare,
  prepareParticipant: id => prepareParticipant(participantId(id)),
}

/** Conditions usually hold, because a client prepares right after reading. */
function commandOf(model: Model, serial: number, version: number, one: Step): Command {
  const { kind, id, decision, keys, range } = one
  if (kind === 'decide') return writeOf(serial, { phase: decide(id, decision) })
  if (kind === 'decideParticipant') {
    const known = decision === 'expired' ? 'rolledBack' : decision
    return writeOf(serial, { phase: decideParticipant(participantId(id), known) })
  }
  const ops = keys.map(({ key: of, value, removes }): WriteOp => {
    return removes ? { type: 'delete', key: bytes(of) } : put(of, value)
  })
  const checks = one.checks.map(({ key: of, isRight }): WriteCheck => {
    return { key: bytes(of), at: timestamp((model.state.get(of)?.at ?? 0) + (isRight ? 0 : 1)) }
  })
  const ranges: RangeCheck[] = []
  if (range !== undefined) {
    const { from, length } = range
    const count = [...model.state.keys()].filter(of => of >= from && of < from + length).length
    ranges.push({ from: bytes(from), to: bytes(from + length), at: timestamp(version), count })
  }
  return writeOf(serial, { ops, checks, ranges, phase: phases[kind]?.(id) })
}

function historyOf({ apply, entries }: ReturnType<typeof machine>): readonly Commit[] {
  const history = new History({
    log: { read: ({ from, through }, done) => done(entries.slice(from - 1, through)) },
    idle: apply.idle,
    applied: () => apply.applied,
    base: () => index(0),
  })
  let found: readonly Commit[] = []
  history.read(index(0), part => {
    if (part === 'gone') throw new Error('gone')
    expect(part.through).toBe(apply.applied)
    found = part.commits
  })
  return found.filter(({ ops }) => ops.length > 0)
}

describe('prepared transactions in the state machine', () => {
  it('behave like the model: one by one, in batches, from a checkpoint, and when read again from the log', async () => {
    const seen: Record<string, number> = {}
    await fc.assert(
      fc.property(fc.array(step, { minLength: 10, maxLength: 40 }), fc.nat(40), (steps, cut) => {
        const one = machine()
        const model = new Model()
        const commands: Command[] = []
        const first: AppliedWrite[] = []
        const told: LoggedCommit[] = []
        one.run({ type: 'openSession', session })
        let metadata: Uint8Array | undefined
        let content = new MemoryEngine()
        for (const [i, generated] of steps.entries()) {
          if (i === cut) {
            metadata = one.apply.metadata(cluster)
            content = copyOf(one.engine)
          }
          if (generated.kind === 'repeat') {
            const repeated = commands[generated.again]
            if (repeated === undefined) continue
            const known = first[generated.again] as AppliedWrite
            if (known.outcome.type === 'unready') continue
            const answer = (one.run(repeated) as { writes: readonly AppliedWrite[] }).writes[0]
            expect(answer).toMatchObject({ outcome: known.outcome, ops: [] })
            continue
          }
          const command = commandOf(model, commands.length + 1, one.apply.timestamp, generated)
          const whole = generated.isFilled ? one.apply.prepared.filled(command) : command
          const [write] = (whole as Extract<Command, { type: 'writes' }>).writes as [Write]
          const at = one.apply.timestamp + 1
          const sinceMs = 1000 + one.apply.applied
          const expected = model.expected(write, at)
          const { writes } = one.run(whole, false) as { writes: readonly AppliedWrite[] }
          const [answer] = writes as [AppliedWrite]
          commands.push(whole)
          first.push(answer)
          seen[answer.outcome.type] = (seen[answer.outcome.type] ?? 0) + 1
          expect(expected).toContainEqual(answer.outcome)
          const isDone = answer.outcome.type === 'committed' && answer.outcome.at === at
          if (isDone) model.done(write, at, sinceMs)
          const ops = isDone && !isStored(write.phase) ? write.ops : []
          expect(answer.ops).toEqual(ops)
          if (ops.length > 0)
            told.push({
              index: one.apply.applied,
              at: timestamp(at),
              wallMs: sinceMs,
              ops,
              transaction: acrossId(write.phase),
            })
          const values = new Map([...model.state].map(([of, { value }]) => [of, bytes(value)]))
          expect(contentOf(one.engine)).toEqual(values)
          const { kept } = one.apply.prepared.export()
          expect(kept.map(({ write: { phase }, sinceMs: since }) => [phase.id, since])).toEqual(
            [...model.held].map(([id, { sinceMs: since }]) => [id, since]),
          )
          const { undecided } = one.apply.prepared
          expect(undecided.map(({ write: { phase } }) => phase.id)).toEqual(
            [...model.held].flatMap(
              ([
                id,
                {
                  write: { phase },
                },
              ]) => (phase?.type === 'prepareParticipant' ? id : []),
            ),
          )
        }
        expect(historyOf(one)).toEqual(told)
        const few = machine()
        const answers = fewer(one.entries).flatMap(entry => writesOf(applyAll(few.apply, [entry])[0]))
        expect(answers).toEqual(one.answers)
        expect(contentOf(few.engine)).toEqual(contentOf(one.engine))
        expect(idsOf(few.apply)).toEqual(idsOf(one.apply))
        const together = machine()
        applyAll(together.apply, one.entries)
        expect(together.apply.metadata(cluster)).toEqual(one.apply.metadata(cluster))
        if (metadata === undefined) return
        const decoded = decodeMetadata(metadata)
        if (!decoded.ok) throw decoded.error
        const restored = new ApplyMachine(content, cluster)
        restored.install(decoded.value, error => expect(error).toBeUndefined())
        expect(restored.metadata(cluster)).toEqual(metadata)
        applyAll(restored, one.entries.slice(restored.applied))
        expect(restored.metadata(cluster)).toEqual(one.apply.metadata(cluster))
        expect(contentOf(content)).toEqual(contentOf(one.engine))
      }),
      { numRuns: casesOf(200) },
    )
    for (const type of ['committed', 'conflict', 'held', 'busy', 'exists', 'unknown', 'decided', 'unready'])
      expect(seen[type], `${type} never came`).toBeGreaterThan(5)
  })

  it('a commit carries the prepared changes, and is refused if it contains others', () => {
    const { run, get, apply } = machine()
    run({ type: 'openSession', session })
    run(writeOf(1, { ops: [put(1, 1)], phase: prepare('x') }))
    expect(get(1)).toBeUndefined()
    expect(apply.hasData).toBe(true)
    const bare = writeOf(2, { phase: decide('x', 'committed') })
    expect(run(bare, false)).toMatchObject({ writes: [{ outcome: { type: 'unready' }, ops: [] }] })
    const other = writeOf(2, { ops: [put(1, 2)], phase: decide('x', 'committed') })
    expect(run(other, false)).toMatchObject({ writes: [{ outcome: { type: 'unready' }, ops: [] }] })
    // The same serial again: the first attempt was not remembered.
    expect(run(bare)).toMatchObject({ writes: [{ outcome: { type: 'committed', at: 5 }, ops: [put(1, 1)] }] })
    expect(get(1)).toEqual(bytes(1))
    expect(run(writeOf(3, { phase: decide('x', 'committed') }))).toMatchObject({
      writes: [{ outcome: { type: 'committed', at: 5 }, at: 6, ops: [] }],
    })
  })

  it('are limited in number, bytes and locks, and decisions are forgotten in order', () => {
    const { run, apply } = machine()
    run({ type: 'openSession', session })
    let serial = 0
    const prepared = (id: string, extra: Partial<Write>): string => {
      return outcomeOf(run(writeOf(++serial, { ...extra, phase: prepare(id) })))
    }
    const decided = (id: string): string => outcomeOf(run(writeOf(++serial, { phase: decide(id, 'rolledBack') })))
    for (let i = 0; i < preparedMax; i++) expect(prepared(`id ${i}`, {})).toBe('committed')
    expect(prepared('more', {})).toBe('full')
    for (let i = 0; i < preparedMax; i++) expect(decided(`id ${i}`)).toBe('committed')
    const half = new Uint8Array(preparedBytesMax / 2)
    const heavy = (at: number): Partial<Write> => ({ ops: [{ type: 'put', key: bytes(at), value: half }] })
    expect([prepared('a', heavy(1)), prepared('b', heavy(2)), decided('a'), prepared('b', heavy(2))]).toEqual([
      'committed',
      'full',
      'committed',
      'committed',
    ])
    const range = (from: number): RangeCheck => ({
      from: bytes(9, from >> 8, from & 255, 0),
      to: bytes(9, from >> 8, from & 255, 1),
      at: timestamp(0),
      count: 0,
    })
    const ranges = (from: number, count: number): RangeCheck[] =>
      Array.from({ length: count }, (_, i) => range(from + i))
    expect([prepared('c', { ranges: ranges(0, 1000) }), prepared('d', { ranges: ranges(2000, 25) })]).toEqual([
      'committed',
      'full',
    ])
    // Ranges that cannot contain a key lock nothing.
    const empty = ranges(2000, 500).flatMap(({ from, to, ...rest }) => [
      { ...rest, from: to, to: from },
      { ...rest, from, to: from },
    ])
    expect(prepared('e', { ranges: empty })).toBe('committed')
    for (const id of ['b', 'c', 'e']) decided(id)
    expect(apply.prepared.status).toEqual({ transactions: 0, keys: 0, bytes: 0 })
    for (let i = 0; i < decidedMax; i++) {
      prepared(`late ${i}`, {})
      decided(`late ${i}`)
    }
    expect(decided('b')).toBe('unknown')
    expect(decided('late 0')).toBe('committed')
    const metadata = apply.metadata(cluster)
    const again = decodeMetadata(metadata)
    expect(again.ok && again.value.prepared.decided.length).toBe(decidedMax)
  })

  it('a body that is neither a prepare nor a decision is malformed', () => {
    const bad: Partial<Write>[] = [
      { phase: prepare('') },
      { phase: prepare('x'), idempotencyKey: 'k' },
      { phase: decide('x', 'rolledBack'), ops: [put(1, 1)] },
      { phase: decide('x', 'committed'), checks: [{ key: bytes(1), at: timestamp(1) as Timestamp }] },
      { phase: prepare('x'.repeat(1025)) },
    ]
    for (const extra of bad) expect(decodeBody(encodeBody(writeOf(1, extra))).ok).toBe(false)
    for (const extra of [{ phase: prepare('x'.repeat(1024)) }, { phase: decide('x', 'committed'), ops: [put(1, 1)] }])
      expect(decodeBody(encodeBody(writeOf(1, extra))).ok).toBe(true)
    const two = writeOf(1, { phase: prepare('x') }) as Extract<Command, { type: 'writes' }>
    const [write] = two.writes as [Write]
    expect(decodeBody(encodeBody({ ...two, writes: [write, { ...write, serial: 2 }] })).ok).toBe(false)
  })
})

function copyOf(engine: MemoryEngine): MemoryEngine {
  const copy = new MemoryEngine()
  const changes: { key: Uint8Array; value: Uint8Array }[] = []
  engine.read(
    view => {
      for (let at = 0; at < 256; at++) {
        const value = view.get(bytes(at))
        if (value !== undefined) changes.push({ key: bytes(at), value })
      }
    },
    () => {},
  )
  copy.load(changes, error => expect(error).toBeUndefined())
  return copy
}
