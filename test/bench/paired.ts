/**
 * Measures several engines that are all open, in short turns. The speed of a shared machine changes
 * within seconds, and so it changes for all of them alike.
 */
import { type More, meansOfCalls } from './lines.ts'
import { coldSpan, type Measured, median, type Turns, warmUp } from './measure.ts'

export type Figures = Measured & More

/** Longer turns see different loads. Shorter ones consist of their callers' start and end. */
const turnSeconds = 0.2
/** A warm-up takes at most this many times `--seconds`. */
export const warmUpFactor = 10

/** Each engine works for `seconds` in all. @returns The figures, in the order of the engines. */
export async function inTurns(engines: readonly Turns<Figures>[], seconds: number): Promise<Figures[]> {
  const count = Math.ceil(seconds / turnSeconds)
  const all = engines.map(turns => ({ turns, results: [] as Figures[] }))
  for (let turn = 0; turn < count; turn++)
    for (const { turns, results } of turn % 2 === 0 ? all : all.toReversed())
      results.push(await turns({ seconds: seconds / count }))
  return all.map(({ results }) => combined(results))
}

/** For engines that share nothing, and have not run the case yet. */
export async function coldAndWarm(engines: readonly Turns<Figures>[], seconds: number): Promise<Figures[]> {
  const cold: Figures[] = []
  for (const turns of engines) cold.push(await turns(coldSpan(seconds)))
  // Nothing is measured meanwhile, so they need not wait for each other.
  const calls = await Promise.all(engines.map(turns => warmUp(turns, warmUpFactor * seconds)))
  const warm = await inTurns(engines, seconds)
  return warm.map((one, i) => ({ ...one, coldOpsPerSecond: cold[i]!.opsPerSecond, warmUpCalls: calls[i]! }))
}

/** Adds the processor time of this process, of all its threads. */
export const withProcessorTime =
  (turns: Turns<Figures>): Turns<Figures> =>
  async span => {
    const before = process.cpuUsage()
    const measured = await turns(span)
    const { user, system } = process.cpuUsage(before)
    return { ...measured, processorUs: (user + system) / measured.ops }
  }

/** The rate is that of all turns together, so that a checkpoint in one of them counts. */
function combined(turns: readonly Figures[]): Figures {
  const sum = (of: (turn: Figures) => number): number => turns.reduce((total, turn) => total + of(turn), 0)
  const ops = sum(turn => turn.ops)
  const means = meansOfCalls
    .filter(name => turns.every(turn => turn[name] !== undefined))
    .map(name => [name, sum(turn => turn[name]! * turn.ops) / ops])
  return {
    ops,
    opsPerSecond: ops / sum(turn => turn.ops / turn.opsPerSecond),
    p50Ms: median(turns.map(turn => turn.p50Ms)),
    p99Ms: median(turns.map(turn => turn.p99Ms)),
    ...Object.fromEntries(means),
  }
}
