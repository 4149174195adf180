/** Where the search through the changes of rooms starts, and what the application calls. */
import { type Found, search } from '../cluster/lifecycle/kit.ts'
import { check, joining, movesOf, newLink, oldLink, type Scene, start, type World } from './world.ts'

const signaling = ['wss://other.example/signal']
const join = joining(newLink)
const merge = joining(newLink, { onConflict: 'merge' })
const open = joining(newLink, { background: true })
const cancel = { type: 'cancel', room: 'b' } as const
const leave = { type: 'leave' } as const
const share = { type: 'share', options: { signaling, rtc: undefined, role: 'auto' } } as const
const move = { type: 'move', options: { signaling, force: true } } as const
const budget = { calls: process.env.DEEP === '1' ? 3 : 2, faults: 1, crashes: 1 }

export const scenes = {
  'a switch with a witness': { isSealed: true, hasWitness: true, budget, requests: { join, cancel, open, share } },
  'a switch without one': { isSealed: true, hasWitness: false, budget, requests: { join, merge, cancel, open } },
  'a switch from a room that goes on': {
    ...{ isSealed: false, hasWitness: true, budget },
    requests: { join, cancel, 'old link': joining(oldLink) },
  },
  'a leave amid a switch': { isSealed: true, hasWitness: true, budget, requests: { join, leave, share } },
  'a move beside a switch': { isSealed: false, hasWitness: true, budget, requests: { move, join, share } },
} satisfies Record<string, Scene>

const numbers = new Map<string, number>()

/** Links are long, and few. */
function shortened(_: string, value: unknown): unknown {
  if (value instanceof Error) return (value as Error & { code: string }).code
  if (typeof value !== 'string' || value.length < 20) return value
  if (!numbers.has(value)) numbers.set(value, numbers.size)
  return numbers.get(value)
}

export const explore = (scene: Scene): Found =>
  search<World>({
    starts: [start(scene)],
    moves: world => movesOf(scene, world),
    copy: world => ({ ...world }),
    key: world => JSON.stringify(world, shortened),
    check: world => check(scene, world),
  })
