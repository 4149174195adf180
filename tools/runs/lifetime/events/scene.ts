/**
 * What an event acts on. An event resolves when it is over, and does nothing where it cannot
 * happen.
 */
import type { SeededRandom } from '../../../../src/base/random.ts'
import type { Context } from '../context.ts'
import type { Device, Place } from '../device.ts'
import type { AppEvent, EventKind } from '../plan.ts'
import type { Server } from '../server.ts'
import type { Witness } from '../witness.ts'

export interface Scene {
  readonly kind: EventKind
  readonly context: Context
  readonly devices: Device[]
  /** Undefined without a host. */
  readonly server: Server | undefined
  readonly witness: Witness | undefined
  /** The room, for a device of this user. */
  readonly placeOf: (user: string) => Place
  /** The target of the event. */
  readonly device: Device
  readonly forMs: number
  readonly random: SeededRandom
}

export type Events = Partial<Record<AppEvent, (scene: Scene) => unknown>>

export const planHas = ({ context }: Scene, kinds: readonly EventKind[]): boolean =>
  context.plan.schedule.some(({ kind }) => kinds.includes(kind))

export const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`

/** Waits until no other event has the device. Afterwards the device has a page again. */
export async function occupy<T>(
  { context, device }: Pick<Scene, 'context' | 'device'>,
  text: string,
  work: () => T,
): Promise<Awaited<T>> {
  while (device.state !== 'free') await context.sleep(200)
  device.state = 'busy'
  context.tell(`${device.name} ${text}`)
  const result = await work()
  if (device.pages.length === 0) device.open()
  device.state = 'free'
  return result
}

/** As `occupy`, but the event does not happen to a device that another one has. */
export const ifFree = (scene: Scene, text: string, work: () => unknown): Promise<unknown> | undefined =>
  scene.device.state === 'free' ? occupy(scene, text, work) : undefined
