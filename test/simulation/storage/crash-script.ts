/**
 * A scripted workload and its model: a list of atomic writes by one writer, which sends them in
 * order, a few at a time. So whatever survives a crash must be the state after some prefix of the
 * script that includes every acknowledged write.
 */
import { type SeededRandom, seededRandom } from '../../../src/base/random.ts'

/** Maximum number of pending writes. */
export const inFlightMax = 4
const keyCount = 40

export type ScriptOp =
  | { readonly type: 'put'; readonly key: string; readonly value: Uint8Array }
  | { readonly type: 'delete'; readonly key: string }

export interface Script {
  readonly writes: readonly (readonly ScriptOp[])[]
  /** Before these writes, the process closes its database cleanly and reopens it. */
  readonly closings: ReadonlySet<number>
  /** State after the first n writes, as formatted by `stateText`. */
  readonly states: readonly string[]
  /** Largest total size of keys and values. */
  readonly bytesMax: number
}

/**
 * Values of 0 bytes to 100 KB, batches and deletes. The first writes are small, so that a sample
 * includes crashes shortly after the store was created.
 */
export function makeScript(seed: number, writeCount = 70): Script {
  const random = seededRandom(`script ${seed}`)
  const writes: ScriptOp[][] = []
  const states: string[] = ['']
  const model = new Map<string, string>()
  let bytesMax = 0
  for (let n = 0; n < writeCount; n++) {
    const ops: ScriptOp[] = []
    const size = random.chance(0.3) ? random.between(2, 8) : 1
    const used = new Set<string>()
    while (ops.length < size) {
      const name = `key ${String(random.below(keyCount)).padStart(2, '0')}`
      if (used.has(name)) continue
      used.add(name)
      if (random.chance(0.25)) {
        ops.push({ type: 'delete', key: name })
        model.delete(name)
        continue
      }
      // The last write before each closing is large enough to cause a checkpoint.
      const last = n === writeCount - 1 || n === Math.floor(writeCount / 2) - 1
      const bytes = last && ops.length === 0 ? 100_000 : sizeOf(random, size)
      const value = valueFor(n * 16 + ops.length, bytes)
      ops.push({ type: 'put', key: name, value })
      model.set(name, fingerprint(value))
    }
    writes.push(ops)
    states.push(stateText(model))
    let bytes = 0
    for (const [key, value] of model) bytes += key.length + Number.parseInt(value, 10)
    bytesMax = Math.max(bytesMax, bytes)
  }
  return { bytesMax, writes, closings: new Set([Math.floor(writeCount / 2)]), states }
}

function sizeOf(random: SeededRandom, batch: number): number {
  const dice = random.below(20)
  if (dice < 2) return 0
  if (dice < 10) return random.between(1, 100)
  if (dice < 16) return random.between(100, 1500)
  if (dice < 19) return random.between(1500, 8000)
  return batch === 1 ? random.between(20_000, 100_000) : 5000
}

/** Begins with its id if it is long enough. Half of it is compressible. */
function valueFor(id: number, bytes: number): Uint8Array {
  const value = new Uint8Array(bytes)
  const random = seededRandom(id)
  random.fill(value.subarray(0, bytes >>> 1))
  value.fill(id % 251, bytes >>> 1)
  return value
}

/** Differs for values that differ anywhere. */
export function fingerprint(value: Uint8Array): string {
  let [a, b] = [0x811c9dc5, 1]
  for (const byte of value) {
    a = Math.imul(a ^ byte, 0x01000193)
    b = (Math.imul(b, 31) + byte + 1) | 0
  }
  return `${value.length}:${a >>> 0}:${b >>> 0}`
}

export function stateText(state: ReadonlyMap<string, string>): string {
  return [...state]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, value]) => `${key}=${value}`)
    .join('\n')
}

/**
 * How many writes the state includes: at least `acknowledged` and at most `submitted`.
 * @throws Error if it is no such state.
 */
export function writesIn(script: Script, state: string, acknowledged: number, submitted: number): number {
  for (let n = submitted; n >= acknowledged; n--) if (script.states[n] === state) return n
  const earlier = script.states.lastIndexOf(state)
  const what = earlier < 0 ? 'no state that ever was' : `the state after write ${earlier}`
  throw new Error(`${what}: ${acknowledged} writes were acknowledged and ${submitted} sent`)
}
