/** Runs a case on a simulated device with any build. */
import { inspect } from 'node:util'
import { convertDocument, renameField } from '../../../src/index.ts'
import type { App } from '../../simulation/laws/model/app.ts'
import { type Page, Site } from '../../simulation/laws/site.ts'
import type { Build } from '../../simulation/releases/mixed-builds.ts'
import type { Written } from './arguments.ts'
import { type Case, schemaOf, storedOf } from './cases.ts'

/** Unlike `toEqual`, a comparison of these texts notices the order of keys. */
export const textOf = (value: unknown): string =>
  inspect(value, { depth: null, breakLength: Infinity, compact: true, maxArrayLength: null })

/** How the app that runs a draft differs from its author. */
export const upgrades = {
  'the same schema': undefined,
  'a rename by a step': { migrations: { 2: [renameField('title', 'name')] } },
}

/** The same rename, in a form that only a new document can pass. */
export const byFunction = { migrations: { 2: [convertDocument(({ title, ...rest }) => ({ ...rest, name: title }))] } }

export const collectionsOf = (form: Case['form'], upgrade?: object) => ({
  things: { key: 'id', schema: schemaOf(form, upgrade && 'name'), ...upgrade },
})

/** A build loads the code for steps in real time, which does not pass in a simulation. */
export async function preload(build: Build): Promise<void> {
  await build.collectionLayer(collectionsOf(undefined, upgrades['a rename by a step']) as never).load?.(true)
}

/** Takes declared collections in place of a drawn app. */
class CaseSite extends Site {
  protected override collectionsOf(app: App): never {
    return app as never
  }
}

function onPage<T>(build: Build, { form }: Case, work: (page: Page, site: Site) => Promise<T>): Promise<T> {
  const [site, app] = [new CaseSite('alone', build), collectionsOf(form) as never]
  const run = async () => {
    await site.start(app)
    await site.other.collections.things.put(storedOf(form))
    return work(await site.open(app, 'held'), site)
  }
  return site.run(run())
}

const draftsIn = async ({ outbox }: Page): Promise<Written[]> =>
  (await outbox.drafts()).map(({ id, mutator, args }) => ({ id, mutator, bytes: args }))

export const writtenBy = (build: Build, one: Case): Promise<Written[]> =>
  onPage(build, one, async (page, site) => {
    if (!one.isBlind) page.db.collections.things.live().subscribe(() => {})
    await site.settle()
    for (const write of one.writes) {
      write(page.db)
      await site.settle()
    }
    return draftsIn(page)
  })

/** What a page shows and stores if it finds these drafts in its outbox. */
export const outcomeOf = (build: Build, one: Case, drafts: readonly Written[], upgrade?: object) =>
  onPage(build, one, async (first, site) => {
    for (const { id, mutator, bytes } of drafts) await first.outbox.add({ id, mutator, args: bytes })
    await first.close()
    const app = collectionsOf(one.form, upgrade) as never
    await site.deploy(app)
    const { db, send } = await site.open(app, 'held')
    db.drafts.subscribe(() => {})
    await site.settle()
    const found = db.drafts.current!
    const args = found.map(draft => textOf(draft.args))
    send()
    const ends = await Promise.all(found.map(({ committed }) => committed.then(() => 'committed', String)))
    return { args, ends, documents: textOf(await site.other.collections.things.find()) }
  })
