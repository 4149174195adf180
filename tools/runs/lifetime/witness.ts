/** The witness of a lifetime run, and what its operator and the room's users know of it. */
import { SimulatedWitness } from '../../../platform/simulation/witness.ts'
import type { WitnessLimits } from '../../../src/hosting/witness/limits.ts'
import type { Context } from './context.ts'
import type { Device } from './device.ts'
import { type Limits, repair } from './impatience.ts'
import type { Loss } from './oracle/history.ts'

export class Witness {
  readonly machine: SimulatedWitness
  /** For its starts from now on. */
  limits: Partial<WitnessLimits> | undefined
  /** Since then it is certain to be the only voter. Infinite: devices may vote. */
  votesSinceMs = Number.POSITIVE_INFINITY
  /** By the link of a room, the last loss after which a device has recovered it. */
  private readonly recovered = new Map<string, Loss | undefined>()
  private readonly context: Context
  private readonly running = new Set<string>()
  private restarts = Promise.resolve()

  constructor(context: Context) {
    this.context = context
    this.machine = new SimulatedWitness(context.cluster.world)
  }

  /** Does nothing while other work of that name runs. */
  async unlessRunning(name: string, work: () => Promise<unknown>): Promise<void> {
    if (this.running.has(name)) return
    this.running.add(name)
    await work()
    this.running.delete(name)
  }

  restart(text: string, cache: 'lost' | 'kept', meanwhile?: () => unknown): Promise<void> {
    this.restarts = this.restarts.then(async () => {
      this.context.tell(`the witness ${text}`)
      this.machine.crash(cache)
      await meanwhile?.()
      await this.machine.start(this.limits)
    })
    return this.restarts
  }

  /** As the manual says: one device recovers, and those that do not follow by themselves join. */
  async endConflict(device: Device, onConflict: 'merge' | 'discard-local'): Promise<void> {
    const { context } = this
    const { db, place, name } = device
    if (db === undefined || place.type !== 'link') return
    const attempt = (text: string, call: Promise<unknown>) => {
      context.tell(`${name} ${text}`)
      return context.within(20_000, call).catch(context.failure('call', 'it'))
    }
    const isLost = () => db.cluster.status().witness === 'lost'
    // The error of the join names `recover` as the way out.
    const hasNoVoter = ({ witness, health } = db.cluster.status()) => witness === undefined && health === 'no-quorum'
    const loss = context.forks.at(-1)
    const isRecovered = () => this.recovered.get(place.link) === loss
    // Some users first try to go on from the data of the witness.
    if (!isLost() || isRecovered() || context.plan.seed % 4 === 0) {
      if (onConflict === 'merge') context.history.merging.add(name)
      const join = (limits: Limits = {}) => db.cluster.join(place.link, { ...limits, onConflict })
      await repair(context, device, `the join of ${name}`, join, () => attempt('joins', join()))
    }
    if (!(isLost() || hasNoVoter()) || isRecovered()) return
    this.recovered.set(place.link, loss)
    const recovering = db.cluster.recover({ confirmDataLoss: true })
    // A user whose call was refused tries again.
    recovering.catch(() => {
      this.recovered.delete(place.link)
    })
    await attempt('recovers', recovering)
  }
}
