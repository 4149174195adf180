/** Puts a line with a speed, a delay and buffers without a limit before the guests of a world. */
import type { Clock } from '../../src/platform.ts'
import type { GuestWorld } from './guests/guest-world.ts'

export class ShapedLine {
  readonly shape: { bytesPerMs: number; roundTripMs: number }
  readonly bytes = { up: 0, down: 0 }
  connections = 0
  private readonly clock: Clock
  private stalledUntilMs = 0

  constructor(world: GuestWorld, clock: Clock, shape: ShapedLine['shape']) {
    this.clock = clock
    this.shape = shape
    const connect = world.connect.bind(world)
    world.connect = (guest, events) => {
      this.connections++
      const [up, down] = [this.direction('up'), this.direction('down')]
      const socket = connect(guest, {
        onOpen: () => down(0, () => events.onOpen()),
        onMessage: bytes => down(bytes.length, () => events.onMessage(bytes)),
        onClose: () => down(0, () => events.onClose()),
      })
      return { send: bytes => up(bytes.length, () => socket.send(bytes)), close: socket.close }
    }
  }

  stall(forMs: number): void {
    this.stalledUntilMs = this.clock.now() + forMs
  }

  private direction(name: 'up' | 'down'): (bytes: number, arrive: () => void) => void {
    const { clock, shape } = this
    const underWay: (() => void)[] = []
    let freeMs = 0
    return (bytes, arrive) => {
      this.bytes[name] += bytes
      freeMs = Math.max(freeMs, clock.now(), this.stalledUntilMs) + bytes / shape.bytesPerMs
      underWay.push(arrive)
      clock.after(freeMs + shape.roundTripMs / 2 - clock.now(), () => underWay.shift()!())
    }
  }
}
