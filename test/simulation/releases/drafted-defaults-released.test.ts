/** A draft stores the defaults that it has shown, also if a tab of 0.5 sends it (D9). */
import { beforeAll, expect, test } from 'vitest'
import { patch } from '../../../src/app/collections/operators.ts'
import type { App } from '../laws/model/app.ts'
import type { Field } from '../laws/model/schema.ts'
import { preload, Site } from '../laws/site.ts'
import { type Build, releasedBuild, thisBuild } from './mixed-builds.ts'

let released: Build

beforeAll(async () => {
  released = await releasedBuild('0.5', preload)
  await preload(thisBuild)
})

test.each(['text', 'date'] as const)('an object that a patch creates keeps its generated %s', async type => {
  const mark: Field = { name: 'mark', shape: { type }, presence: 'generated' }
  const fields: Field[] = [
    { name: 'id', shape: { type: 'text' }, presence: 'required' },
    { name: 'receipt', shape: { type: 'object', fields: [mark] }, presence: 'optional' },
  ]
  const app: App = { library: 'zod', shape: { type: 'object', fields }, indexes: {} }
  const site = new Site('alone', thisBuild)
  const day = async (): Promise<void> => {
    await site.start(app)
    const { db, hold, close } = await site.open(app)
    await db.collections.things.insert({ id: 'tea' })
    const list = db.collections.things.live()
    list.subscribe(() => {})
    hold()
    db.draft.things.update('tea', { receipt: patch({}) })
    await site.settle()
    const shown = list.current
    expect(shown).toEqual([{ id: 'tea', receipt: { mark: expect.anything() } }])
    await close()

    site.generator.tick()
    await site.deploy(app, released)
    await site.open(app)
    await site.settle()
    expect(await site.other.collections.things.find({})).toEqual(shown)
  }
  await site.run(day())
})
