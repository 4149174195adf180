/**
 * Random schedules of lock requests, compared with a small model: a graph of requests in which each
 * one knows the requests that it waits for. An owner may have several requests pending at once, as
 * a transaction has with `Promise.all`.
 *
 * With one policy, the model predicts every grant, and which aborts are justified. Where policies
 * are mixed, the order of the queue depends on details, so only these rules are checked: locks
 * exclude each other, and no owner waits for ever.
 */
import { type SeededRandom, seededRandom } from '../../../src/base/random.ts'
import type { DeadlockPolicy, LockMode } from '../../../src/engine/locks/lock-kinds.ts'
import { type AbortReason, LockTable } from '../../../src/engine/locks/lock-table.ts'
import { covers, overlap, type Span } from '../../../src/engine/locks/spans.ts'

interface Owner {
  readonly name: string
  readonly startOrder: number
  readonly policy: DeadlockPolicy
}

interface Lock {
  readonly span: Span
  readonly mode: LockMode
}

interface Request {
  readonly owner: Owner
  readonly id: number
  readonly locks: readonly Lock[]
  isHeld: boolean
  /** Requests of other owners that it waits for. */
  readonly behind: Set<Request>
}

const inConflict = (a: readonly Lock[], b: readonly Lock[]): boolean =>
  a.some(one => b.some(two => (one.mode === 'exclusive' || two.mode === 'exclusive') && overlap(one.span, two.span)))

const textOf = (spans: readonly Span[]): string =>
  spans.map(({ from, to }) => (to === `${from}\0` ? from : `${from}…${to ?? ''}`)).join(' ')

class Schedule {
  /** Formatted only if the schedule fails. */
  readonly steps: (() => string)[] = []
  readonly requests = new Set<Request>()
  readonly table: LockTable
  private readonly isExact: boolean
  private nextId = 1

  constructor(isExact: boolean) {
    this.isExact = isExact
    this.table = new LockTable({
      granted: (owner, id) => this.granted(owner, id),
      aborted: (owner, why) => this.aborted(owner, why),
    })
  }

  ask(owner: Owner, mode: LockMode, spans: readonly Span[]): void {
    const id = this.nextId++
    this.steps.push(() => `${owner.name} (${owner.startOrder}, ${owner.policy}) asks for ${mode} ${textOf(spans)}`)
    const locks = spans.filter(span => !this.holds(owner, mode, span)).map(span => ({ span, mode }))
    const request: Request = { owner, id, locks, isHeld: false, behind: new Set() }
    if (this.isExact) this.enqueue(request)
    this.requests.add(request)
    this.table.request(owner, { id, mode, spans })
    if (!this.isExact) return
    const idle = [...this.requests].find(({ isHeld, behind }) => !isHeld && behind.size === 0)
    if (idle !== undefined) throw new Error(`request ${idle.id} of ${idle.owner.name} waits for nothing`)
    if (this.waitersOf(owner).has(owner)) throw new Error(`${owner.name} waits for itself`)
  }

  release(owner: Owner): void {
    this.steps.push(() => `${owner.name} ends`)
    this.remove(owner.name)
    this.table.release(owner.name)
  }

  /** Ends owners that do not wait, in random order, until none is left. */
  drain(random: SeededRandom): void {
    for (;;) {
      const owners = [...new Set([...this.requests].map(({ owner }) => owner))]
      if (owners.length === 0) break
      const waiting = new Set([...this.requests].filter(({ isHeld }) => !isHeld).map(({ owner }) => owner))
      const free = owners.filter(owner => !waiting.has(owner))
      if (free.length === 0) throw new Error(`a deadlock was not found: ${owners.map(({ name }) => name).join(', ')}`)
      this.release(random.pick(free))
    }
    if (this.table.size + this.table.waiting > 0) throw new Error('the table is not empty in the end')
  }

  private holds(owner: Owner, mode: LockMode, span: Span): boolean {
    return [...this.requests].some(
      one =>
        one.owner === owner &&
        one.isHeld &&
        one.locks.some(lock => (lock.mode === 'exclusive' || mode === 'shared') && covers(lock.span, span)),
    )
  }

  /** Rule LOCK2. */
  private enqueue(request: Request): void {
    const { owner, locks, behind } = request
    const waiters = this.waitersOf(owner)
    for (const other of this.requests) {
      if (other.owner === owner || !inConflict(other.locks, locks)) continue
      const isPassed = owner.policy === 'wound-wait' ? isOlder(owner, other.owner) : waiters.has(other.owner)
      if (!other.isHeld && isPassed) other.behind.add(request)
      else behind.add(other)
    }
  }

  /** All owners that wait for this one, directly or through others. */
  private waitersOf(owner: Owner): Set<Owner> {
    const found = new Set<Owner>()
    const rest = [owner]
    for (let one = rest.pop(); one !== undefined; one = rest.pop()) {
      for (const request of this.requests) {
        if (found.has(request.owner) || ![...request.behind].some(other => other.owner === one)) continue
        found.add(request.owner)
        rest.push(request.owner)
      }
    }
    return found
  }

  private granted(name: string, id: number): void {
    const request = [...this.requests].find(one => one.id === id)
    if (request === undefined || request.isHeld || request.owner.name !== name) throw new Error(`${id} was not waiting`)
    if (request.behind.size > 0) throw new Error(`request ${id} of ${name} passed one that it had to wait for`)
    for (const other of this.requests) {
      if (other.isHeld && other.owner !== request.owner && inConflict(other.locks, request.locks))
        throw new Error(`${name} and ${other.owner.name} hold conflicting locks`)
    }
    request.isHeld = true
  }

  private aborted(name: string, why: AbortReason): void {
    this.steps.push(() => `${name} is aborted: ${JSON.stringify(why)}`)
    if (this.isExact && !this.isJustified(name, why)) throw new Error(`${name} was aborted for no reason`)
    this.remove(name)
  }

  private isJustified(name: string, why: AbortReason): boolean {
    const owner = this.owner(name)
    switch (why.type) {
      case 'deadlock': {
        const cycle = why.cycle.map(one => this.owner(one))
        const isYoungest = cycle.every(one => one === owner || isOlder(one, owner))
        return isYoungest && cycle.every((one, at) => this.waitsFor(one, cycle[(at + 1) % cycle.length] as Owner))
      }
      case 'wounded':
        return isOlder(this.owner(why.by), owner) && this.waitsFor(this.owner(why.by), owner)
      case 'died':
        return isOlder(this.owner(why.for), owner) && this.waitsFor(owner, this.owner(why.for))
    }
  }

  private owner(name: string): Owner {
    const request = [...this.requests].find(({ owner }) => owner.name === name)
    if (request === undefined) throw new Error(`${name} has no requests`)
    return request.owner
  }

  private waitsFor(one: Owner, other: Owner): boolean {
    return [...this.requests].some(({ owner, behind }) => owner === one && [...behind].some(by => by.owner === other))
  }

  private remove(name: string): void {
    for (const request of this.requests) if (request.owner.name === name) this.requests.delete(request)
    for (const { behind } of this.requests) for (const one of behind) if (one.owner.name === name) behind.delete(one)
  }
}

const isOlder = (a: Owner, b: Owner): boolean => a.startOrder < b.startOrder

const ownersMax = 6
const keys = ['k', 'l', 'm', 'n']

function someSpan(random: SeededRandom): Span {
  const from = random.pick(keys)
  if (!random.chance(0.2)) return { from, to: `${from}\0` }
  const to = random.pick([...keys, undefined])
  return { from, to: to === undefined || to > from ? to : undefined }
}

/** @throws Error with the steps of the schedule if it violates a rule. */
export function runSchedule(seed: number, policies: readonly DeadlockPolicy[]): void {
  const random = seededRandom(seed)
  const schedule = new Schedule(policies.length === 1)
  const orders = random.shuffle(Array.from({ length: ownersMax }, (_, at) => at + 1))
  const attempts = orders.map(() => 0)
  const owners = orders.map((): Owner | undefined => undefined)
  const maxSpans = random.between(1, 3)
  const sharedChance = random.pick([0, 0.3, 0.7])
  try {
    for (let left = random.between(4, 24); left > 0; left--) {
      const at = random.below(ownersMax)
      let owner = owners[at]
      if (owner === undefined || !schedule.table.has(owner.name)) {
        // Each attempt of a transaction is a new owner of the same age.
        const name = `${String.fromCharCode(97 + at)}${++attempts[at]!}`
        owner = { name, startOrder: orders[at]!, policy: random.pick(policies) }
        owners[at] = owner
      } else if (random.chance(0.15)) {
        schedule.release(owner)
        continue
      }
      const spans = Array.from({ length: random.between(1, maxSpans) }, () => someSpan(random))
      schedule.ask(owner, random.chance(sharedChance) ? 'shared' : 'exclusive', spans)
    }
    schedule.drain(random)
  } catch (error) {
    throw new Error(
      `${error instanceof Error ? error.message : error}\n  ${schedule.steps.map(step => step()).join('\n  ')}`,
    )
  }
}
