/**
 * Judges which document an edit has reached, and whether it has stored what the screen showed. An
 * item has the name that its insert gave it, and the number of its last edit as a mark.
 */
import type { Allowance } from './allowance.ts'
import { described, type Edit, type End, type History, type Item } from './history.ts'

/** What `judge.ts` knows of the edits. */
export interface Standing {
  isSure(edit: Edit): boolean
  mayStand(edit: Edit): boolean
  mayBeLost(edit: Edit): boolean
  isCommittedBefore(edit: Edit, ms: number): boolean
  precedes(first: Edit, next: Edit): boolean
}

export class ItemJudge {
  private readonly history: History
  private readonly standing: Standing
  private readonly allowance: Allowance

  constructor(history: History, standing: Standing, allowance: Allowance) {
    this.history = history
    this.standing = standing
    this.allowance = allowance
  }

  *faults(): Iterable<string> {
    const { screens, end } = this.history
    const first = new Map<number, string>()
    for (const { viewer, items } of [...screens, { viewer: undefined, items: end?.items ?? [] }]) {
      for (const { name, mark, details } of items) {
        const edit = this.editOf(mark)
        // Only its author's device can show an edit that is not committed.
        if (viewer?.device !== edit.device && edit.aim && edit.aim.name !== name && !this.mayMiss(edit))
          yield `${described(edit)} has reached the item ${name}`
        const shown = first.get(mark) ?? details
        first.set(mark, shown)
        if (details !== shown) yield `${described(edit)} was shown with ${shown}, and then with ${details}`
      }
    }
    if (end !== undefined) yield* [...this.faultsOfEnd(end), ...this.faultsOfResults(end)]
  }

  /** The mutator `stock` returns the names of its items, which differ from run to run. */
  private *faultsOfResults({ stocked }: End): Iterable<string> {
    for (const edit of this.history.edits) {
      if (edit.results === undefined || this.standing.mayBeLost(edit)) continue
      const names = `${stocked.filter(name => this.makerOf(name) === edit)}`
      const wrong = edit.results.find(result => `${result}` !== names)
      if (wrong !== undefined) yield `${described(edit)} has the result [${wrong}], but has stored [${names}]`
    }
  }

  private *faultsOfEnd({ items, stocked }: End): Iterable<string> {
    const { standing, history } = this
    const inserts = history.edits.filter(edit => edit.aim?.type === 'insert' && standing.isSure(edit))
    for (const name of new Set([...stocked, ...inserts.map(({ aim }) => aim!.name), ...items.map(one => one.name)])) {
      const maker = this.makerOf(name)
      if (standing.mayBeLost(maker)) continue
      const [item, twin] = items.filter(one => one.name === name)
      const deletes = (edit: Edit): boolean =>
        edit.aim?.type === 'delete' &&
        standing.mayStand(edit) &&
        (edit.aim.name === name || (edit.aim.id === maker.aim?.id && this.mayMiss(edit)))
      if (twin !== undefined) yield `in the end the room has the item ${name} twice`
      else if (item !== undefined) yield* this.faultsOfItem(item)
      else if (!history.edits.some(deletes)) yield `in the end the room lacks the item ${name}, which no user deleted`
    }
  }

  private *faultsOfItem({ id, name, mark }: Item): Iterable<string> {
    const { standing, history } = this
    const [maker, last] = [this.makerOf(name), this.editOf(mark)]
    for (const edit of [maker, last]) if (!standing.mayStand(edit)) yield `the item ${name} has ${described(edit)}`
    if (this.isEditedAndDeleted(name) && this.allowance.allows('edit beats deletion')) return
    for (const edit of history.edits) {
      const { aim, outcome } = edit
      if (aim?.name !== name || edit === maker) continue
      if (standing.isSure(edit) && (aim.type === 'delete' || last === maker || standing.precedes(last, edit)))
        yield `in the end the item ${name} lacks ${described(edit)}`
      const wasThere = aim.id === id && standing.isSure(maker) && !standing.mayBeLost(edit)
      // Until a draft is kept, its creator is the likely one. A repeated delete takes that over.
      const isUnkept = (one: Edit): boolean =>
        one.keptMs === undefined && (one === edit || (one.aim?.type === 'delete' && one.aim.name === name))
      if (!wasThere || outcome?.type !== 'refused' || outcome.code !== 'ABSENT') continue
      if (!(history.edits.some(isUnkept) && this.allowance.allows('unkept draft', outcome.code)))
        yield `the item is there, so nothing explains ${described(edit)}: ${outcome.reason}`
    }
  }

  /** In a merge, an edit of a lost history beats a deletion in the room. */
  private isEditedAndDeleted(name: string): boolean {
    const { edits, losses, merging } = this.history
    const of = (type: string): Edit[] => edits.filter(({ aim }) => aim?.type === type && aim.name === name)
    const isMerged = merging.size > 0 && losses.some(({ device }) => device === undefined)
    return isMerged && of('delete').length > 0 && of('update').some(edit => this.standing.mayBeLost(edit))
  }

  private mayMiss(edit: Edit): boolean {
    const isChosen = this.makerOf(edit.aim!.name).aim?.id !== undefined
    return isChosen && (this.isReused(edit) || this.isLate(edit)) && this.allowance.allows('reused id')
  }

  /** Its user had heard already that the item was not created. */
  private isLate({ aim, madeMs }: Edit): boolean {
    const { outcome } = this.makerOf(aim!.name)
    return outcome !== undefined && outcome.type !== 'committed' && outcome.atMs <= madeMs
  }

  /** The item with this chosen id was in the room, and has left it. So the id is free again. */
  private isReused(edit: Edit): boolean {
    const { standing, history } = this
    const maker = this.makerOf(edit.aim!.name)
    const { id } = edit.aim!
    if (!standing.mayStand(maker)) return false
    const frees = (other: Edit) => other !== edit && other.aim?.type === 'delete' && other.aim.id === id
    return standing.mayBeLost(maker) || history.edits.some(other => frees(other) && standing.mayStand(other))
  }

  private makerOf(name: string): Edit {
    return this.editOf(Number.parseInt(name, 10))
  }

  private editOf(number: number): Edit {
    return this.history.edits[number - 1]!
  }
}
