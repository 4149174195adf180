/**
 * Who has how much of a budget that users share, or waits for it. Each such budget decides by this
 * tree (hierarchical fair queuing).
 *
 * FAIR1  A budget is divided among network addresses, an address's part among its users, and a
 *       user's part among its rooms. So more rooms, connections or logins take nothing from others.
 */
import { assert } from './assert.ts'

/** A path in the tree: address, user, room. All tenants of one tree have the same length. */
export type Tenant = readonly string[]

/** A part of the budget that a tenant holds, or waits for. */
export interface Demand<T> {
  readonly item: T
  readonly tenant: Tenant
}

/** Siblings form a ring. The leaves are demands. */
class Branch<T> {
  readonly parent: Branch<T> | undefined
  readonly name: string
  amount = 0
  named: Map<string, Branch<T>> | undefined
  /** The child whose turn it is. */
  first: Branch<T> | undefined
  next: Branch<T> = this
  previous: Branch<T> = this
  demand: Demand<T> | undefined

  constructor(parent?: Branch<T>, name = '') {
    this.parent = parent
    this.name = name
    if (parent === undefined) return
    parent.first ??= this
    this.next = parent.first
    this.previous = parent.first.previous
    this.previous.next = this
    this.next.previous = this
  }

  child(name: string): Branch<T> {
    this.named ??= new Map()
    return this.named.get(name) ?? this.named.set(name, new Branch(this, name)).get(name)!
  }

  get largest(): Branch<T> | undefined {
    let largest: Branch<T> | undefined
    for (const child of this.named?.values() ?? []) if (child.amount >= (largest?.amount ?? 0)) largest = child
    return largest
  }

  /** Also removes the ancestors that become empty. */
  remove(): void {
    const { parent, next, previous } = this
    if (parent === undefined) return
    assert(this.amount === 0, 'a branch gives its amount back before it goes')
    previous.next = next
    next.previous = previous
    parent.named?.delete(this.name)
    if (parent.first === this) parent.first = next === this ? undefined : next
    if (parent.first === undefined) parent.remove()
  }
}

export class Shares<T = undefined> {
  private readonly root = new Branch<T>()
  private readonly leaves = new Map<Demand<T>, Branch<T>>()

  get total(): number {
    return this.root.amount
  }

  /** The beginning that all tenants have in common. */
  get common(): Tenant {
    const names: string[] = []
    for (let at = this.root; at.named?.size === 1; at = at.first!) names.push(at.first!.name)
    return names
  }

  get items(): T[] {
    return [...this.leaves.keys()].map(({ item }) => item)
  }

  add(tenant: Tenant, item: T, amount = 1): Demand<T> {
    const leaf = new Branch(tenant.reduce((at, name) => at.child(name), this.root))
    leaf.demand = { item, tenant }
    this.leaves.set(leaf.demand, leaf)
    this.resize(leaf.demand, amount)
    return leaf.demand
  }

  resize(demand: Demand<T>, amount: number): void {
    const leaf = this.leaves.get(demand)
    const change = amount - (leaf?.amount ?? 0)
    for (let at = leaf; at !== undefined; at = at.parent) at.amount += change
  }

  /** Returns false if it was deleted before. */
  delete(demand: Demand<T>): boolean {
    this.resize(demand, 0)
    this.leaves.get(demand)?.remove()
    return this.leaves.delete(demand)
  }

  /** The sum of all tenants that begin with these names. */
  amountOf(names: Tenant): number {
    return names.reduce<Branch<T> | undefined>((at, name) => at?.named?.get(name), this.root)?.amount ?? 0
  }

  /** The tenant's part of a budget, from 0 to 1, if each level divides it equally. */
  shareOf(tenant: Tenant): number {
    let share = 1
    let at: Branch<T> | undefined = this.root
    for (const name of tenant) {
      const count = at?.named?.size ?? 0
      at = at?.named?.get(name)
      share /= at === undefined ? count + 1 : count
    }
    return share
  }

  /** The oldest demand of the tenant whose turn it is. */
  peek(isEligible?: (tenant: Tenant) => boolean): Demand<T> | undefined {
    return firstBelow(this.root, isEligible)
  }

  /** Deletes a demand, and passes the turn on at each level. */
  serve(demand = this.peek()): T | undefined {
    if (demand === undefined) return undefined
    assert(this.leaves.has(demand), 'a demand is served once')
    for (let at = this.leaves.get(demand); at?.parent !== undefined; at = at.parent) at.parent.first = at.next
    this.delete(demand)
    return demand.item
  }

  /**
   * What has to go so that this tenant gets one more: the newest demand of the largest holder, if
   * that has over twice what the tenant would have. So two tenants never preempt each other in
   * turn.
   */
  preemptedBy(tenant: Tenant): T | undefined {
    let at: Branch<T> | undefined = this.root
    for (const name of tenant) {
      let largest: Branch<T> | undefined = at?.largest
      at = at?.named?.get(name)
      if (largest === undefined || largest.amount <= 2 * ((at?.amount ?? 0) + 1)) continue
      while (largest.named !== undefined) largest = largest.largest!
      return largest.first!.previous.demand!.item
    }
    return undefined
  }
}

function firstBelow<T>({ first }: Branch<T>, isEligible?: (tenant: Tenant) => boolean): Demand<T> | undefined {
  if (first === undefined) return undefined
  if (first.demand !== undefined) return isEligible?.(first.demand.tenant) === false ? undefined : first.demand
  for (let child = first; ; child = child.next) {
    const demand = firstBelow(child, isEligible)
    if (demand !== undefined || child.next === first) return demand
  }
}
