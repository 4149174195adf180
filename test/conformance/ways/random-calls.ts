/**
 * Makes a seeded sequence of calls, and compares each result with a model of two maps. A watch and
 * live results run beside the calls: each state that they show has to be one of the model's.
 */

import { expect } from 'vitest'
import type { Committed, Live } from '../../../src/api/types.ts'
import { outsideScope } from '../../../src/base/async-context.ts'
import { type SeededRandom, seededRandom } from '../../../src/base/random.ts'
import { type App, mine, type Task, taskOf } from './app.ts'
import { eventually, lacksOf, type Way } from './ways.ts'

const steps = 60
const keys = 6
const ids = ['a', 'b', 'c', 'd']

class Model {
  readonly values = new Map<number, { readonly value: number; readonly version: string }>()
  readonly tasks = new Map<string, Task>()
  /** What a watch of all keys reports. */
  readonly commits: { readonly version: string; readonly changes: unknown[] }[] = []
  /** Every list of tasks that there has been, as text. */
  readonly lists = new Set(['[]'])

  get entries(): { key: unknown[]; value: number; version: string }[] {
    return [...this.values].sort(([a], [b]) => a - b).map(([n, entry]) => ({ key: ['k', n], ...entry }))
  }

  get list(): Task[] {
    return [...this.tasks.values()].sort((a, b) => a.rank - b.rank || a.id.localeCompare(b.id))
  }

  get sum(): number {
    return sumOf(this.entries)
  }

  write(changes: ReadonlyMap<number, number | undefined>, { version }: Committed): void {
    for (const [n, value] of changes) {
      if (value === undefined) this.values.delete(n)
      else this.values.set(n, { value, version })
    }
    this.commits.push({ version, changes: [...changes].sort(([a], [b]) => a - b) })
  }

  setTask(id: string, task: Task | undefined): void {
    if (task === undefined) this.tasks.delete(id)
    else this.tasks.set(id, task)
    this.lists.add(textOf(this.list))
  }
}

const sumOf = (entries: readonly { value: number }[]): number => entries.reduce((sum, { value }) => sum + value, 0)
const textOf = (tasks: readonly Task[]): string => JSON.stringify(tasks.map(({ id, rank, title }) => [id, rank, title]))
const codeOf = (call: Promise<unknown>): Promise<unknown> =>
  call.then(
    () => 'ok',
    // The message names the cause of a code that the model does not expect.
    ({ code, message }) => (code === 'TIMEOUT' ? message : code),
  )

interface Run {
  readonly db: App
  readonly elsewhere: App
  readonly model: Model
  readonly random: SeededRandom
}

async function put({ model, random }: Run, by: App): Promise<void> {
  const [n, value] = [random.below(keys), random.below(100)]
  model.write(new Map([[n, value]]), await by.put(['k', n], value))
}

/** Makes the call at once, and changes the model as the call will. Resolves once it is checked. */
function writeTask({ model, random }: Run, by: App, id: string): Promise<void> {
  const { tasks } = by.collections
  const [old, fresh] = [model.tasks.get(id), taskOf(id, random.below(4), `${random.below(100)}`)]
  const [call, next, code] = random.pick<() => [Promise<unknown>, Task | undefined, string]>([
    () => [tasks.insert(fresh), old ?? fresh, old ? 'EXISTS' : 'ok'],
    () => [tasks.put(fresh), fresh, 'ok'],
    () => [tasks.delete(id), undefined, 'ok'],
    () => [tasks.update(id, { rank: fresh.rank }), old && { ...old, rank: fresh.rank }, old ? 'ok' : 'ABSENT'],
    () => [
      tasks.update(id, task => ({ ...task, title: `${task.title}+` })),
      old && { ...old, title: `${old.title}+` },
      old ? 'ok' : 'ABSENT',
    ],
  ])()
  model.setTask(id, next)
  return codeOf(call).then(outcome => expect(outcome).toBe(code))
}

const calls: Readonly<Record<string, (run: Run) => Promise<unknown>>> = {
  put: run => put(run, run.db),
  'put elsewhere': run => put(run, run.elsewhere),
  async 'put with a condition'({ db, model, random }) {
    const n = random.below(keys)
    const ifVersion = model.values.get(random.pick([n, random.below(keys)]))?.version ?? null
    const call = db.put(['k', n], 1, { ifVersion })
    if (ifVersion === (model.values.get(n)?.version ?? null)) model.write(new Map([[n, 1]]), await call)
    else expect(await codeOf(call)).toBe('CONFLICT')
  },
  async batch({ db, model, random }) {
    const gone = model.values.size > 0 ? [random.pick([...model.values.keys()])] : []
    const n = random.below(keys)
    const deletes = gone.map(one => ({ type: 'delete', key: ['k', one] }) as const)
    const committed = await db.batch([...deletes, { type: 'put', key: ['k', n], value: 2 }])
    model.write(new Map([...gone.map(one => [one, undefined] as const), [n, 2]]), committed)
  },
  async getMany({ db, model, random }) {
    const asked = [random.below(keys), random.below(keys)]
    expect(await db.getMany(asked.map(n => ['k', n]))).toEqual(asked.map(n => model.values.get(n)?.value))
  },
  async scan({ db, model, random }) {
    const [start, limit, reverse] = [random.below(keys), random.between(1, keys), random.chance(0.5)]
    const within = model.entries.filter(({ key }) => (key[1] as number) >= start)
    const found = await db.scan({ prefix: 'k', start: ['k', start] }, { limit, reverse }).toArray()
    expect(found).toEqual((reverse ? within.reverse() : within).slice(0, limit))
  },
  async 'snapshot across a write'(run) {
    const { entries, list } = run.model
    const snapshot = await run.db.snapshot()
    await Promise.all([put(run, run.elsewhere), writeTask(run, run.elsewhere, run.random.pick(ids))])
    expect(await snapshot.scan({ prefix: 'k' }).toArray()).toEqual(entries)
    expect(await snapshot.collections.tasks.find(mine)).toEqual(list)
    await snapshot.close()
  },
  async 'transaction beside a rival'(run) {
    const { db, model, random } = run
    const n = random.below(keys)
    let attempts = 0
    await db.transaction(async tx => {
      const sum = sumOf(await tx.scan<number>({ prefix: 'k' }).toArray())
      if (attempts++ === 0) await outsideScope(() => put(run, run.elsewhere))
      tx.put(['k', n], sum % 1000)
    })
    const stored = (await db.getEntry<number>(['k', n]))!
    expect(stored.value).toBe(model.sum % 1000)
    model.write(new Map([[n, stored.value]]), stored)
  },
  async 'transaction that throws'({ db, random }) {
    const thrown = Object.assign(new Error('no'), { code: 'thrown' })
    const call = db.transaction(async tx => {
      tx.put(['k', random.below(keys)], -1)
      await tx.collections.tasks.put(taskOf(random.pick(ids), -1))
      throw thrown
    })
    expect(await codeOf(call)).toBe('thrown')
  },
  'write a task': run => writeTask(run, run.db, run.random.pick(ids)),
  'write a task elsewhere': run => writeTask(run, run.elsewhere, run.random.pick(ids)),
  burst(run) {
    const id = run.random.pick(ids)
    return Promise.all(Array.from({ length: run.random.between(2, 6) }, () => writeTask(run, run.db, id)))
  },
  async query({ db, model, random }) {
    const [gte, limit, reverse] = [random.below(4), random.between(1, 4), random.chance(0.5)]
    const within = model.list.filter(({ rank }) => rank >= gte)
    const { tasks } = db.collections
    expect(await tasks.count({ ...mine, gte })).toBe(within.length)
    expect(await tasks.find({ ...mine, gte, limit, reverse })).toEqual(
      (reverse ? within.reverse() : within).slice(0, limit),
    )
    expect(await tasks.getMany(ids)).toEqual(ids.map(id => model.tasks.get(id)))
  },
  async draft({ db, model, random }) {
    const id = random.pick(ids)
    const old = model.tasks.get(id)
    const removes = old !== undefined && random.chance(0.3)
    model.setTask(id, old === undefined ? taskOf(id) : removes ? undefined : { ...old, title: `${old.title}!` })
    if (old === undefined) await db.mutate.add(taskOf(id)).committed
    else await (removes ? db.mutate.remove(id) : db.mutate.append({ id, text: '!' })).committed
  },
}

export async function randomCalls(way: Way, seed: number): Promise<void> {
  const { db, elsewhere } = way
  const run = { db, elsewhere, model: new Model(), random: seededRandom(seed) }
  const { model, random } = run
  const first = await db.put(['k', 0], 0)
  model.values.set(0, { value: 0, ...first })
  const watched: Model['commits'] = []
  const watch = db.watch<number>({ prefix: 'k' }, { since: first.version })
  const watching = (async () => {
    for await (const { version, events } of watch)
      watched.push({
        version,
        changes: events.map(({ key, value }) => [key[1] as number, value] as const).sort(([a], [b]) => a - b),
      })
  })()
  const { tasks } = db.collections
  const lives: readonly Live<unknown>[] = [
    tasks.live(mine),
    tasks.live({ ...mine, limit: 2, reverse: true }),
    tasks.liveCount(mine),
    tasks.liveOne('a'),
    db.live(['sum'], async state => sumOf(await state.scan<number>({ prefix: 'k' }).toArray())),
  ]
  const lists: string[] = []
  const stops = lives.map((live, at) =>
    live.subscribe(shown => at === 0 && shown && lists.push(textOf(shown as Task[]))),
  )
  const expectShown = (): void => {
    const { list, sum } = model
    const expected = [list, list.toReversed().slice(0, 2), list.length, model.tasks.get('a') ?? null, sum]
    expect(lives.map(({ current, error }) => error ?? current)).toEqual(expected)
    expect(watched).toEqual(model.commits)
  }
  const names = Object.keys(calls).filter(name => name !== 'draft' || lacksOf(way).drafts === undefined)
  const made: string[] = []
  try {
    while (made.length < steps) {
      made.push(random.pick(names))
      // On top of results that are behind, a draft would show a state that never is one.
      if (made.at(-1) === 'draft') await eventually(way, expectShown)
      await calls[made.at(-1)!]!(run)
      if (made.length % 10 === 0) await eventually(way, expectShown)
    }
    expect(lists.filter(list => !model.lists.has(list))).toEqual([])
  } catch (cause) {
    throw new Error(`call ${made.length}, after ${made.slice(-5).join(', ')}: ${cause}`, { cause })
  } finally {
    for (const stop of stops) stop()
    await watch.return?.()
    await watching
  }
}
