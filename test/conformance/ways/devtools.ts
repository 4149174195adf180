/** The source of the devtools over a way in: it shows and changes what the app itself may. */
import { expect } from 'vitest'
import { tracer } from '../../../integrations/devtools/source/live-queries.ts'
import { insideOf } from '../../../integrations/devtools/source/place.ts'
import { sourceOf } from '../../../integrations/devtools/source/source.ts'
import type { Database } from '../../../src/api/types.ts'
import { resultOrError } from '../../support/outcomes.ts'
import { mine, owner, taskOf } from './app.ts'
import { eventually, lacksOf, type Way } from './ways.ts'

export async function throughDevtools(way: Way): Promise<void> {
  const { db, elsewhere } = way
  const source = sourceOf(db as unknown as Database)
  for (const [i, id] of ['c', 'b', 'a'].entries()) await db.collections.tasks.insert(taskOf(id, i))
  const at = { space: '', collection: 'tasks' }

  const { tracing } = insideOf(db)
  tracing.tracer = tracer
  const live = db.collections.tasks.live(mine)
  const unsubscribe = live.subscribe(() => {})
  try {
    await live.ready
    const query = (await source.collections(at))[0]!.queries[0]!
    expect(JSON.parse(query)).toEqual(mine)
    const first = await source.documents({ ...at, query, rows: 2 })
    const second = await source.documents({ ...at, query, rows: 2, after: first.next })
    const ids = [first, second].map(({ rows }) => rows.map(({ id }) => id))
    expect([ids, second.next]).toEqual([[['"c"', '"b"'], ['"a"']], undefined])
    const ordered = JSON.stringify({ where: { owner }, orderBy: { rank: 'desc' }, offset: 1, limit: 2 })
    const top = await source.documents({ ...at, query: ordered, rows: 1 })
    expect(top).toMatchObject({ rows: [{ id: '"b"' }], plan: { index: 'byOwner', sorts: false } })
    const rest = await source.documents({ ...at, query: ordered, rows: 1, after: top.next })
    expect(rest).toMatchObject({ rows: [{ id: '"c"' }], next: undefined })
    const all = await resultOrError(source.countDocuments({ ...at, query: '' }))
    if ('all documents' in lacksOf(way)) expect(all).toMatchObject({ code: 'FORBIDDEN' })
    else expect(all).toBe(3)

    const opened = await source.openDocument({ ...at, id: '"a"' })
    const save = (rank: string) => source.saveDocument({ ...at, opened, text: opened.text.replace(': 2', `: ${rank}`) })
    expect(await resultOrError(save('"high"'))).toMatchObject({ code: 'VALIDATION', issues: [{ path: ['rank'] }] })
    await save('-1')
    expect((await elsewhere.collections.tasks.find(mine)).map(({ id }) => id)).toEqual(['a', 'c', 'b'])
    expect(await resultOrError(save('7'))).toMatchObject({ code: 'CONFLICT' })

    await source.saveDocument({ ...at, text: JSON.stringify(taskOf('d', 9)) })
    await eventually(way, () => expect(live.current?.length).toBe(4))
    const [traced] = await source.lives()
    expect(traced).toMatchObject({ rows: 4, listeners: 1 })
    expect(traced!.call).toContain('tasks.live({"index": "byOwner"')
    expect(traced!.woken?.by).toContain('put tasks')
    expect(traced!.runs + traced!.updates > 1).toBe(true)
  } finally {
    unsubscribe()
    delete tracing.tracer
  }

  for (const n of [1, 2]) await source.putKey({ space: '', key: `["k", {"$bigint": "${n}"}]`, text: '{"$date": 5}' })
  expect(await elsewhere.get(['k', 2n])).toEqual(new Date(5))
  const { next } = await source.keys({ space: '', filter: 'k', rows: 1 })
  const page = await source.keys({ space: '', filter: 'k', rows: 1, after: next })
  expect([page.rows.map(({ label }) => label), page.next]).toEqual([['["k", 2n]'], undefined])
}
