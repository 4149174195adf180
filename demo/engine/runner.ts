/** Runs the actions of an address, and records the last. Time stands still between actions. */
import { type Address, actionsMax, searchOf } from './address.ts'
import type { SceneId } from './catalog.ts'
import { compaction, membership, partitions, reads } from './scenes/consensus.ts'
import { mvcc } from './scenes/mvcc.ts'
import { btree, bufferPool, filters } from './scenes/pages.ts'
import { twoPhaseCommit } from './scenes/two-phase-commit.ts'
import { wal } from './scenes/wal.ts'
import { type Drain, type Scene, Stage } from './stage.ts'
import type { Moment, Offer, Recording } from './view.ts'

const scenes: Record<SceneId, (stage: Stage) => Promise<Scene>> = {
  partitions,
  reads,
  compaction,
  membership,
  wal,
  btree,
  'buffer-pool': bufferPool,
  mvcc,
  filters,
  'two-phase-commit': twoPhaseCommit,
}

interface Run {
  readonly stage: Stage
  readonly scene: Scene
  readonly done: string[]
  toured: number
}

export class Runner {
  private readonly drain: Drain
  private last: { readonly search: string; readonly run: Run } | undefined

  constructor(drain: Drain) {
    this.drain = drain
  }

  /** One call at a time. */
  async record(address: Address): Promise<Recording> {
    const { actions } = address
    const run = await this.runFor(address)
    const { stage, scene, done } = run
    let moments: Moment[] = actions.length === 0 ? await stage.record(scene, async () => scene.opening) : []
    for (const id of actions.slice(done.length)) {
      const { refusal } = offersOf(run).find(offer => offer.id === id) ?? { refusal: 'This scene has no such action.' }
      if (refusal !== undefined) {
        const problem = `The replay stops before action ${done.length + 1} of the address. ${refusal}`
        return { ...(await this.record({ ...address, actions: done })), problem }
      }
      const suggested = nextInTour(run)
      if (scene.tour[suggested] === id) run.toured = suggested + 1
      const action = scene.actions()[id]!
      if (done.push(id) < actions.length) await action.run()
      else moments = await stage.record(scene, action.run)
    }
    this.last = { search: searchOf({ ...address, step: undefined }), run }
    return { actions, moments, offers: offersOf(run), next: scene.tour[nextInTour(run)] }
  }

  /** The last world goes on if the address only adds an action. */
  private async runFor({ scene, seed, actions }: Address): Promise<Run> {
    const { last } = this
    this.last = undefined
    if (last?.search === searchOf({ scene, seed, actions: actions.slice(0, -1) })) return last.run
    const stage = new Stage(seed, this.drain)
    return { stage, scene: await scenes[scene](stage), done: [], toured: 0 }
  }
}

function offersOf({ scene, done }: Run): Offer[] {
  const limit = done.length >= actionsMax && `A run has at most ${actionsMax} actions. Start over.`
  return Object.entries(scene.actions()).map(([id, { label, refusal }]) => ({
    id,
    label,
    refusal: limit || refusal || undefined,
  }))
}

/** Skips what the visitor's own choices have ruled out. -1: the tour is over. */
function nextInTour(run: Run): number {
  const open = offersOf(run).filter(offer => offer.refusal === undefined)
  return run.scene.tour.findIndex((id, at) => at >= run.toured && open.some(offer => offer.id === id))
}
