/** A room with a witness in virtual time, and devices that come and go. */
import { expect } from 'vitest'
import { type PeerOptions, type SimulatedPeer, simulate } from '../../../platform/simulation/entry.ts'
import { SimulatedWitness } from '../../../platform/simulation/witness.ts'
import type { ClusterStatus, DatabaseEvent } from '../../../src/api/types.ts'
import type { WitnessLimits } from '../../../src/hosting/witness/limits.ts'

export const via = 'wss://signal.example/signal'

export interface WorldOptions extends PeerOptions {
  readonly limits?: Partial<WitnessLimits>
  /** Default: true. */
  readonly witness?: boolean
}

export async function witnessWorld(seed: string, { limits, witness: isWanted = true, ...options }: WorldOptions = {}) {
  const cluster = simulate(seed)
  const witness = new SimulatedWitness(cluster.world)
  const run = <T>(work: Promise<T>): Promise<T> => cluster.run(work)
  const errors: { readonly device: string; readonly code: string; readonly message: string }[] = []
  let backups = 0

  async function open(device: string): Promise<SimulatedPeer> {
    const onEvent = (event: DatabaseEvent): void => {
      if (event.type === 'error') errors.push({ device, code: event.error.code, message: event.error.message })
    }
    const peer = cluster.peer(device, { ...options, onEvent })
    await peer.open()
    return peer
  }

  async function until(peer: SimulatedPeer, wanted: { [K in keyof ClusterStatus]?: unknown }, limitMs = 30_000) {
    const seen = () => Object.keys(wanted).map(name => peer.db.cluster.status()[name as keyof ClusterStatus])
    for (const endMs = cluster.nowMs + limitMs; `${seen()}` !== `${Object.values(wanted)}` && cluster.nowMs < endMs;)
      await cluster.advance(10)
    expect(seen(), `${peer.name} ${JSON.stringify(errors)} ${witness.errors}`).toEqual(Object.values(wanted))
  }

  await run(witness.start(limits))
  const laptop = await open('laptop')
  await run(laptop.db.put('note', 'milk'))
  const link = await run(laptop.db.cluster.share({ via, witness: isWanted }))
  const ready = (peer: SimulatedPeer) => until(peer, { witness: 'ok', health: 'ok' })
  if (isWanted) await ready(laptop)
  async function join(name: string, by = link): Promise<SimulatedPeer> {
    const peer = await open(name)
    await run(peer.db.cluster.join(by))
    return peer
  }
  async function restart(meanwhile?: () => void, next = limits): Promise<void> {
    witness.crash()
    meanwhile?.()
    await run(witness.start(next))
  }
  return {
    ...{ cluster, witness, laptop, link, errors, run, open, until, ready, join, restart },
    /** The result puts the copy back, while the machine is off. */
    backUp(name: string): () => void {
      const { disk } = cluster.world.process(name)
      const copy = cluster.world.process(`backup ${backups++}`).disk
      copy.copyFrom(disk)
      return () => {
        disk.wipe()
        disk.copyFrom(copy)
      }
    },
    /** Puts an old copy back. A visitor joins there before these devices can refill it. */
    async diverge(putBack: () => void, devices: readonly SimulatedPeer[], by = link): Promise<void> {
      for (const { db } of devices) db.cluster.partition(true)
      await restart(putBack)
      const visitor = await join(`visitor ${backups++}`, by)
      visitor.crash()
      for (const { db } of devices) db.cluster.partition(false)
    },
  }
}
