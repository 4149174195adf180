/** One teller of the banks: a peer that moves money at random, one transfer after the other. */
import { isHarmonyError } from 'harmonydb'
import { pause } from '../page/pace.ts'
import type { PagePeer } from '../page/peer.ts'
import { customers, prepare, type Transfer, transfer } from './transfers.ts'

/** Slow enough to follow with the eyes. */
const restMs = 350
const retryMs = 300
const amountMax = 30

export class Teller {
  readonly peer: PagePeer
  /** Transfers that were confirmed to this teller. */
  done = 0
  private readonly changed: () => void
  private isWorking = false
  private mayWork = false

  constructor(peer: PagePeer, changed: () => void) {
    this.peer = peer
    this.changed = changed
  }

  /** It has been told to stop, and its last transfer has ended. */
  get isResting(): boolean {
    return !this.mayWork && !this.isWorking
  }

  /** Call it after every change of the peer. */
  work(may: boolean): void {
    this.mayWork = may
    if (!this.isWorking && this.canWork()) void this.run()
  }

  private canWork(): boolean {
    return this.mayWork && this.peer.isOnline
  }

  private async run(): Promise<void> {
    this.isWorking = true
    try {
      while (this.canWork()) {
        if (await attempt(transfer(this.peer.db!, anyTransfer()))) this.done++
        this.changed()
        await pause(restMs)
      }
    } finally {
      this.isWorking = false
      this.changed()
    }
  }

  /**
   * Takes a transfer through the first phase of its commit, and crashes before the second.
   * @returns That transfer. Undefined if the teller has lost its leader first, and has not crashed.
   */
  async crashInTheMiddle(): Promise<Transfer | undefined> {
    while (this.peer.isOnline) {
      const what = anyTransfer()
      if (!(await attempt(prepare(this.peer.db!, what)))) continue
      this.peer.kill()
      return what
    }
    return undefined
  }
}

/** A transfer can fail by a conflict, without a leader, or after a crash. The next is a new one. */
async function attempt(call: Promise<boolean>): Promise<boolean> {
  try {
    return await call
  } catch (error) {
    if (!isHarmonyError(error)) throw error
    await pause(retryMs)
    return false
  }
}

function anyTransfer(): Transfer {
  const payer = any(customers)
  const payee = any(customers.filter(customer => customer !== payer))
  const [source, target] = Math.random() < 0.5 ? (['sun', 'moon'] as const) : (['moon', 'sun'] as const)
  // Receipts are sorted by this id. Tellers of several tabs have the same name, so it has none.
  const id = `${Date.now()} ${Math.random().toString(36).slice(2)}`
  return { id, from: [source, payer], to: [target, payee], amount: 1 + Math.floor(Math.random() * amountMax) }
}

const any = <T>(items: readonly T[]): T => items[Math.floor(Math.random() * items.length)]!
