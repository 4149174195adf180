/** A breadth-first search of all states of a world around the machine of `useField`. */

export type Move<World> = readonly [name: string, make: (world: World) => void]

interface Model<World> {
  moves(world: World): Iterable<Move<World>>
  copy(world: World): World
  check(world: World): void
  /** What tells two states apart, as JSON. By default, everything does. */
  essence?(world: World): unknown
}

export interface Outcome {
  readonly states: number
  /** The rule, and the shortest order that breaks it. */
  readonly broken?: string
}

class Broken extends Error {}

export function check(holds: boolean, rule: string): void {
  if (!holds) throw new Broken(rule)
}

export function search<World>(start: World, model: Model<World>): Outcome {
  const seen = new Set<string>()
  const queue = new Set([{ world: start, path: '' }])
  for (const one of queue) {
    queue.delete(one)
    const { world, path } = one
    for (const [name, make] of model.moves(world)) {
      const next = model.copy(world)
      try {
        make(next)
        model.check(next)
      } catch (error) {
        if (!(error instanceof Broken)) throw error
        return { states: seen.size, broken: `${error.message}: ${path}${name}` }
      }
      const key = JSON.stringify(model.essence?.(next) ?? next)
      if (seen.size < seen.add(key).size) queue.add({ world: next, path: `${path}${name}, ` })
    }
  }
  return { states: seen.size }
}
