/**
 * Checks one case. `judge.ts` decides Effect, Selection and Cause within one run. The other laws
 * compare runs. Two runs that agree with the model agree with each other, so a second run is needed
 * only after a violation, or where the model allows two outcomes.
 */
import { type Build, thisBuild } from '../releases/mixed-builds.ts'
import { releaseOf } from './draw/apps.ts'
import type { Case, Step } from './draw/cases.ts'
import { type Decision, type Law, Violation } from './judge.ts'
import type { Doubt } from './model/verdict.ts'
import { type Builds, type Played, play } from './scenario.ts'

const current: Builds = [thisBuild, thisBuild]

/** Here the release reports success whether the write has had its effect or not. */
const rightByLuck: readonly string[] = [
  'a pending arrayRemove finds nothing',
  'a mutator passes a field under its former name',
  'the mutator has created another id',
  'another user has taken the id of a refused insert',
] satisfies Doubt[]

const direct = (steps: readonly Step[]): Step[] => steps.map(step => ({ ...step, path: 'direct' }))

const onPlainPath = (drawn: Case): Case => ({
  ...drawn,
  role: 'alone',
  // The role decides whether the conversion may fail, and both runs need the same release.
  release: { ...drawn.release, fails: releaseOf(drawn).failsFor !== undefined },
  online: direct(drawn.online),
  later: direct(drawn.later),
})

/** The first call that only one of two runs has refused. From there on, their documents differ. */
function firstDifference(own: Played, other: Played): Decision | undefined {
  // A draft may be refused at its call in one run, and when it is sent in the other.
  const end = own.decisions.findIndex(({ seed }, at) => seed !== other.decisions[at]?.seed)
  const common = end < 0 ? own.decisions : own.decisions.slice(0, end)
  return common.find(({ cause }, at) => (cause === undefined) !== (other.decisions[at]!.cause === undefined))
}

/** Names the law by what the violation depends on. */
async function brokenLaw(drawn: Case, { law }: Violation): Promise<Law> {
  const indexes = drawn.indexes.filter(({ kind }) => kind === 'unique')
  if (!(await play(onPlainPath(drawn), current)).violation) return 'Same'
  return (await play({ ...drawn, indexes }, current)).violation ? law : 'Index'
}

async function checkSame(drawn: Case, own: Played): Promise<void> {
  const isOpen = ({ doubt, isPending, cause }: Decision): boolean =>
    doubt !== undefined && !isPending && (cause !== undefined || doubt !== 'no document is selected for a change')
  if (!own.decisions.some(isOpen)) return
  const plain = await play(onPlainPath(drawn), current)
  if (plain.violation) throw plain.violation
  const { doubt, isPending } = firstDifference(own, plain) ?? {}
  if (doubt !== undefined && !isPending)
    throw new Violation('Same', `a direct call decides otherwise where ${doubt}`, own.lines)
}

/**
 * A later draft may overwrite a wrong result. A wrong preview shows only on a screen, although it
 * is the base of the next draft.
 */
async function hidesFault(drawn: Case, build: Build): Promise<boolean> {
  for (let length = 1; length <= drawn.offline.length; length++) {
    const shorter = { ...drawn, isWatched: true, offline: drawn.offline.slice(0, length), later: [] }
    if ((await play(shorter, [build, build])).violation) return true
  }
  return false
}

async function checkReleased(drawn: Case, own: Played, released: Build): Promise<void> {
  const hasChosenToRefuse = own.decisions.some(({ cause, doubt }) => cause && doubt && !rightByLuck.includes(doubt))
  const handsOver = drawn.sender === 'reloaded page' && drawn.offline.length > 0
  if (drawn.role !== 'alone' || !(hasChosenToRefuse || handsOver)) return
  const old = await play(drawn, [released, released])
  if (old.violation) return
  const cause = firstDifference(own, old)?.cause
  if (cause !== undefined && !rightByLuck.includes(cause) && !(await hidesFault(drawn, released)))
    throw new Violation('Released', `the release has the effect where ${cause}`, own.lines)
  if (!handsOver) return
  const isUpgrade = drawn.release.seed % 2 === 0
  // The release has then never sent that draft, so its own run does not show that it can.
  const wasRefusedAtCall = ({ seed }: Decision): boolean =>
    old.decisions.some(one => one.seed === seed && !one.isPending && one.cause !== undefined)
  if (!isUpgrade && own.decisions.some(one => one.isPending && !one.cause && wasRefusedAtCall(one))) return
  const { violation } = await play({ ...drawn, later: [] }, isUpgrade ? [released, thisBuild] : [thisBuild, released])
  const who = `the release ${isUpgrade ? 'makes' : 'sends'} the drafts`
  if (violation) throw new Violation('Released', `if ${who}, ${violation.finding}`, violation.lines)
}

/** @throws Violation */
export async function checkLaws(drawn: Case, released: Build): Promise<readonly Decision[]> {
  const own = await play(drawn, current)
  if (own.violation) throw new Violation(await brokenLaw(drawn, own.violation), own.violation.finding, own.lines)
  await checkSame(drawn, own)
  await checkReleased(drawn, own, released)
  return own.decisions
}
