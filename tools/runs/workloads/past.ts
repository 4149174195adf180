/**
 * The workload `past`: reads earlier versions. The numbered transactions of all clients form one
 * sequence: each increments a count, and writes and deletes what its number says. So the state
 * after every transaction is known, whichever client made it, and whatever became of its answer.
 *
 * A read at a version must find exactly that state, and the history of a key all of its changes, or
 * fail as too old. The count itself is checked as in the workload `counter`.
 *
 * All of this happens in the database itself or in one of its spaces. Writes to the other one
 * displace versions, too, which share the runs of the store.
 */

import type { Fields } from '../../../platform/simulation/checkers/recorder.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { type Database, isHarmonyError, type KeySpace, type Reader } from '../../../src/index.ts'
import type { Step, Style, Workload } from './workload.ts'

const keys = 12
const keysOfOne = 3
const timeoutMs = 6000
const countKey = 'count'

/** `value` undefined: deleted. */
interface Change {
  readonly number: number
  readonly value: string | undefined
}

export class Past implements Workload {
  readonly check = { model: 'counter' } as const
  readonly allowsAll = false
  private readonly style: Style
  private readonly seed: string
  private readonly isInSpace: boolean
  /** The changes of each key by the first `known` transactions, in order. */
  private readonly changes: Change[][] = Array.from({ length: keys }, () => [])
  private known = 0
  /** Versions that clients have seen, with the count at that version. */
  private readonly versions: { readonly version: string; readonly number: number }[] = []
  private wrong: string | undefined
  private found = 0
  private tooOld = 0

  constructor(style: Style) {
    this.style = style
    this.seed = `past ${style.random.uint32()}`
    this.isInSpace = style.random.chance(0.5)
  }

  /** The first space needs all members, and later some may be away. */
  async setup(db: Database): Promise<void> {
    await db.space(this.isInSpace ? 'past' : 'other').delete('nothing')
  }

  private placeOf(db: Database): KeySpace {
    return this.isInSpace ? db.space('past') : db
  }

  private otherPlaceOf(db: Database): KeySpace {
    return this.isInSpace ? db : db.space('other')
  }

  step(): Step {
    const { random } = this.style
    const kind = random.below(10)
    if (kind < 5) return this.writing()
    if (kind < 6) return this.counting()
    const seen = this.versions.length === 0 ? undefined : random.pick(this.versions)
    const key = random.below(keys)
    const reverse = random.chance(0.5)
    if (kind < 7) return this.looking(db => this.compareHistory(db, key))
    if (seen === undefined) return this.counting()
    return this.looking(async db => {
      const past = await db.at(seen.version)
      await this.compareState(past, seen.number, kind === 7 ? key : undefined, reverse)
    })
  }

  last(): Step {
    return this.counting()
  }

  broken(): string | undefined {
    if (this.wrong !== undefined) return this.wrong
    const isTried = this.found + this.tooOld > 50
    return isTried && this.found === 0 ? 'no earlier state could be read: all were too old' : undefined
  }

  private writing(): Step {
    const isBeside = this.style.random.chance(0.2)
    return {
      invoke: { op: 'add', by: 1 },
      run: async db => {
        if (isBeside) await this.otherPlaceOf(db).put('beside', 'x'.repeat(5000), { timeoutMs })
        await this.placeOf(db).transaction(
          async tx => {
            const number = ((await tx.get<number>(countKey)) ?? 0) + 1
            tx.put(countKey, number)
            for (const { key, value } of this.changesOf(number)) {
              if (value === undefined) tx.delete(['key', key])
              else tx.put(['key', key], value)
            }
          },
          { timeoutMs },
        )
        return {}
      },
    }
  }

  private counting(): Step {
    return {
      invoke: { op: 'read' },
      run: async db => {
        const entry = await this.placeOf(db).getEntry<number>(countKey, { timeoutMs })
        if (entry !== undefined) this.versions.push({ version: entry.version, number: entry.value })
        return { value: entry?.value ?? 0 }
      },
    }
  }

  /** Adds nothing to the count. */
  private looking(run: (db: KeySpace) => Promise<void>): Step {
    return {
      invoke: { op: 'add', by: 0 },
      run: async (db): Promise<Fields> => {
        try {
          await run(this.placeOf(db))
          this.found++
        } catch (error) {
          if (!isHarmonyError(error, 'SNAPSHOT_TOO_OLD')) throw error
          this.tooOld++
        }
        return {}
      },
    }
  }

  /** What the transaction with this number writes. */
  private changesOf(number: number): { readonly key: number; readonly value: string | undefined }[] {
    const random = seededRandom(`${this.seed}/${number}`)
    const first = random.below(keys)
    return Array.from({ length: keysOfOne }, (_, at) => {
      // Now and then a value that takes most of the space, so that many others are deleted at once.
      const bytes = random.chance(0.01) ? 200_000 : random.pick([20, 100, 100, 400, 400, 400, 3000])
      return { key: (first + at) % keys, value: random.chance(0.25) ? undefined : `${number} `.padEnd(bytes, '.') }
    })
  }

  private learn(through: number): void {
    while (this.known < through) {
      const number = ++this.known
      for (const { key, value } of this.changesOf(number)) {
        const changes = this.changes[key]!
        // The deletion of an absent key is no change.
        if (value !== undefined || changes.at(-1)?.value !== undefined) changes.push({ number, value })
      }
    }
  }

  private async compareState(past: Reader, number: number, key: number | undefined, reverse: boolean): Promise<void> {
    this.learn(number)
    const expected = this.changes.map(changes => changes.filter(change => change.number <= number).at(-1)?.value)
    const found: (string | undefined)[] = expected.map(() => undefined)
    if (key !== undefined) {
      const value = await past.get<string>(['key', key], { timeoutMs })
      if (value !== expected[key])
        this.complain(`at ${number}, key ${key} is ${shown(value)}, not ${shown(expected[key])}`)
      return
    }
    const entries = await past.scan<string>({ prefix: 'key' }, { reverse, timeoutMs }).toArray()
    for (const entry of entries) found[entry.key[1] as number] = entry.value
    const at = expected.findIndex((value, i) => value !== found[i])
    if (at >= 0) this.complain(`a scan at ${number} has key ${at} as ${shown(found[at])}, not ${shown(expected[at])}`)
    const count = await past.get<number>(countKey, { timeoutMs })
    if (count !== number) this.complain(`at ${number}, the count is ${count}`)
  }

  private async compareHistory(db: KeySpace, key: number): Promise<void> {
    const seen: (string | undefined)[] = []
    let before = 'g'
    for await (const { version, value } of db.history<string>(['key', key], { timeoutMs })) {
      if (version >= before) this.complain(`key ${key} has version ${version} after ${before}`)
      before = version
      seen.push(value)
    }
    const newest = seen.findIndex(value => value !== undefined)
    if (newest < 0) return
    this.learn(Number.parseInt(seen[newest]!, 10) + 1)
    const changes = this.changes[key]!
    const last = changes.findIndex(({ value }) => value === seen[newest])
    // The deletion after it may belong to a transaction that is not learned yet.
    const expected = changes.slice(0, last + 1).reverse()
    const wrongAt = seen.slice(newest).findIndex((value, i) => value !== expected[i]?.value)
    if (newest > 1 || last < 0 || wrongAt >= 0)
      this.complain(
        `the history of key ${key} is wrong at change ${newest > 1 ? 1 : newest + wrongAt} of ${seen.length}`,
      )
  }

  private complain(what: string): void {
    this.wrong ??= what
  }
}

const shown = (value: string | undefined): string => (value === undefined ? 'absent' : value.slice(0, 12))
