/** Runs the guide's recipe for large deletions on tasks with a search index, and over a restart. */
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { collection, openDatabase } from '../../../platform/node/entry.ts'
import { commitKeysMax } from '../../../src/kv/options/limits.ts'
import { asJavaScript, readManual } from '../../manual/markdown.ts'
import { notesWith } from '../../released/notebooks.ts'
import { temporaryFolder } from '../cli-kit.ts'

const collections = {
  projects: collection({ schema: z.object({ id: z.string(), deleting: z.boolean().optional() }), key: 'id' }),
  tasks: collection({
    schema: z.object({ id: z.number(), project: z.string(), body: z.string() }),
    key: 'id',
    references: { project: 'projects' },
    indexes: { text: { words: ['body'] } },
  }),
}
const recipe = /of any size\n.*?```ts page\n(.*?)```/s.exec(readManual()['docs/documents/relations.md']!)![1]!
const startApp = new Function(`return async ({ db, projects, tasks }) => {
  ${asJavaScript(recipe)}
  return deleteProject
}`)()

test('the next start finishes the deletion of a project that fits no commit', async () => {
  const folder = temporaryFolder()
  const open = () => openDatabase({ name: 'planner', storage: { dir: folder.path }, collections })
  let db = await open()
  onTestFinished(() => db.close().then(() => folder.remove()))
  const { projects, tasks } = db.collections
  await projects.putMany([{ id: 'large' }, { id: 'other' }])
  await tasks.put({ id: -1, project: 'other', body: 'water' })
  const all = notesWith(commitKeysMax + 500).map(({ id, body }) => ({ id, body, project: 'large' }))
  while (all.length > 0) await tasks.putMany(all.splice(0, 30))
  await expect(tasks.deleteMany({ where: { project: 'large' } })).rejects.toMatchObject({ code: 'TOO_LARGE' })

  const deleteMany: typeof tasks.deleteMany = (query, options) =>
    tasks.deleteMany(query, { ...options, onProgress: () => void db.close() })
  const deleteProject = await startApp({ db, projects, tasks: { deleteMany } })
  await expect(deleteProject('large')).rejects.toMatchObject({ code: 'CLOSED', maybeCommitted: true })
  await db.close()

  db = await open()
  expect(await db.collections.tasks.count()).toBeGreaterThan(1)
  await startApp({ db, ...db.collections })
  expect(await db.collections.projects.find()).toEqual([{ id: 'other' }])
  expect(await db.collections.tasks.find({ index: 'text', match: 'w' })).toMatchObject([{ id: -1 }])
})
