/** Events of the app: what its users type, and what its developers release or roll back. */
import { dayMs } from '../../hosts/bucket.ts'
import { drawEdit, manyNotes, wholeNote } from '../app.ts'
import { type Edit, lacksInput } from '../oracle/history.ts'
import type { Page } from '../page.ts'
import { addedBy, type Change, changeInSteps, needsVersion, type Release, retiredBy, versionsOf } from '../releases.ts'
import { grant } from './grants.ts'
import { type Events, occupy, type Scene } from './scene.ts'

const pageOf = ({ device, random }: Scene): Page | undefined =>
  device.state === 'frozen' || device.pages.length === 0 ? undefined : random.pick(device.pages)

export async function type(scene: Scene): Promise<void> {
  const { context, device, random } = scene
  if (context.traits.includes('typists') && random.chance(0.4)) return typeWords(scene)
  for (let left = random.pick([1, 1, 2, 5]); left > 0; left--) {
    const page = pageOf(scene)
    if (page === undefined) return
    const { release, isGuest } = page.viewer
    page.browse(random)
    // Large photos make a run slow, and matter only where they take long.
    const photoBytes = device.line.shape.bytesPerMs < 100 ? 600_000 : 20_000
    if (photoBytes > 20_000) context.largePhotosSinceMs = Math.min(context.largePhotosSinceMs, context.nowMs)
    // A merge reports a conflict for anything else that two sides have written.
    page.type((edit, view) => {
      if (page.isApart) return wholeNote('insert', release, edit)
      const { ids, items, tags } = view
      const cards = view.cards?.board.current?.length ? { isGuest } : undefined
      return drawEdit({ release, random, ids, items, tags, cards, traits: context.traits, photoBytes }, edit)
    })
    await context.sleep(random.pick([0, 5, 100]))
  }
}

async function typeWords(scene: Scene): Promise<void> {
  const { context, device, random } = scene
  const page = pageOf(scene)
  for (let left = random.pick([1, 2, 4, 12]); left > 0 && device.state !== 'frozen'; left--) {
    page?.pressKey(random)
    await context.sleep(random.pick([0, 30, 200]))
  }
}

/** Pages and hosts get the release in either order. Some devices keep their old pages. */
async function publish(scene: Scene, release: Release): Promise<void> {
  const { context, devices, server, random, forMs } = scene
  context.published = release
  const [pagesMs, hostMs] = random.shuffle([0, forMs]) as [number, number]
  const reloads = devices
    .filter(() => random.chance(0.5))
    .map(async device => {
      await context.sleep(pagesMs + random.below(3000))
      await occupy({ context, device }, 'gets the published release', () => {
        device.release = context.published
        device.kill()
      })
    })
  await context.sleep(hostMs)
  await server?.inTurn('the host gets the published release', () => server.deploy(context.published))
  await Promise.all(reloads)
}

const sets = ({ writes }: Edit, fields: readonly (string | undefined)[] = []): boolean =>
  Object.entries(writes).some(([register, value]) => value !== undefined && fields.includes(register.split('.')[1]))

const writesAddition = (change: Change) => (edit: Edit) => sets(edit, [addedBy[change]])

/**
 * `convertDocument` refuses each change of a stored document. Steps for fields refuse only one that
 * lacks an input.
 */
function expectRefusals(scene: Scene, change: Change): void {
  const { newest, traits, history } = scene.context
  const versions = versionsOf(newest, traits)
  if (versions.latest < versions.stepsFrom) {
    history.conversions.push(change)
    return
  }
  history.derivations.push({ change, inputs: retiredBy(change) })
  const dropped = changeInSteps(newest, versions, versions.latest - 1)
  if (dropped !== undefined)
    grant(scene, 'migrated update', edit => lacksInput(edit, { change: dropped, inputs: retiredBy(dropped) }))
}

function rollBack(scene: Scene): Promise<void> | undefined {
  const { context } = scene
  const last = context.published.at(-1)
  if (last === undefined || needsVersion(last)) return undefined
  context.tell(`the release that ${last} is rolled back`)
  context.rolledBack.add(last)
  grant(scene, 'older schema', writesAddition(last))
  return publish(scene, context.published.slice(0, -1))
}

export const appEvents = {
  type,
  paste(scene) {
    const page = pageOf(scene)
    if (page === undefined || page.isApart) return
    page.type(edit => manyNotes(page.viewer.release, scene.random, edit))
  },
  withdraw(scene) {
    const page = pageOf(scene)
    const edits = page?.waiting.filter(({ id }) => scene.context.drafts.has(id)) ?? []
    if (edits.length > 0) page!.withdraw(scene.random.pick(edits))
  },
  'weeks-pass'(scene) {
    const { context, server, random } = scene
    const days = random.between(7, 60)
    context.tell(`${days} days pass`)
    context.skippedMs += days * dayMs
    context.timeTrustedSinceMs = context.nowMs
    for (const { time } of context.cluster.world.processes) time.jumpWall(days * dayMs)
    if (server !== undefined && context.skippedMs >= 30 * dayMs)
      grant(scene, 'forgotten answer', ({ exposedMs }) => exposedMs <= context.nowMs)()
  },
  async release(scene) {
    const { context, server } = scene
    const change = context.plan.changes[context.newest.length]
    if (change === undefined) return
    context.newest = [...context.newest, change]
    context.tell(`release ${context.newest.length} ${change}`)
    if (needsVersion(change)) expectRefusals(scene, change)
    const onDeployed = server && grant(scene, 'older schema', writesAddition(change))
    await publish(scene, context.newest)
    onDeployed?.()
  },
  // `run.ts` does that in the end, if the plan has this event.
  'release-rolled-back': rollBack,
  'version-rolled-back': ({ server }) =>
    server?.inTurn('the operator tries an older schema', () => server.tryOlderSchema()),
} satisfies Events
