/** Blobs and Files over every way in. The BLOB rules are in `src/kv/database/`. */
import { expect } from 'vitest'
import { mine, taskOf } from './app.ts'
import { eventually, type Way } from './ways.ts'

const about = { type: 'image/png', lastModified: 1_700_000_000_000 }
const fileOf = (text: string): File => new File([text], 'é.png', about)
const shown = (text: string) => ({ ...about, name: 'é.png', text })

async function read(file: unknown) {
  expect(file).toBeInstanceOf(File)
  const { name, type, lastModified } = file as File
  return { name, type, lastModified, text: await (file as File).text() }
}

/** It takes a while to read, as a file on a disk does. */
export function slowFile(text: string, wait: () => Promise<unknown>): File {
  const arrayBuffer = () => wait().then(() => new TextEncoder().encode(text).buffer)
  return Object.assign(fileOf(text), { arrayBuffer })
}

export async function blobsInKeys(way: Way): Promise<void> {
  const { db, elsewhere } = way
  const slow = (text: string): File => slowFile(text, () => way.pause(20))
  const [one, two] = [1, 2].map(n => ['k', n]) as [[string, number], [string, number]]
  const value = { files: [slow('first')], plain: new Blob(['plain'], { type: 'text/plain' }) }
  const writes = [db.put(one, value), db.batch([{ type: 'put', key: two, value: slow('second') }]), db.put(two, 'last')]
  value.files.length = 0
  const versions = (await Promise.all(writes)).map(({ version }) => version)
  expect(versions).toEqual([...versions].sort())
  const [stored, last] = (await elsewhere.getMany([one, two])) as [typeof value, string]
  expect([await read(stored.files[0]), last]).toEqual([shown('first'), 'last'])
  const { plain } = stored
  expect([plain instanceof File, plain.type, await plain.text()]).toEqual([false, 'text/plain', 'plain'])
  // Guests are shown no level.
  await eventually(way, () => expect(elsewhere.cluster.status().level ?? 2).toBe(2))

  const seen = await db.transaction(async tx => {
    tx.put(one, slow('own'))
    const reads = [tx.get(one), tx.scan({ prefix: 'k' }).toArray()] as const
    tx.put(one, slow('end'))
    return [await reads[0], (await reads[1])[0]!.value]
  })
  expect(await read(seen[0])).toEqual(shown('own'))
  expect(await read(seen[1])).toEqual(shown(expect.stringMatching(/own|end/)))
  expect(await read(await elsewhere.get(one))).toEqual(shown('end'))
}

export async function blobsInDocuments(way: Way): Promise<void> {
  const { db, elsewhere } = way
  const { tasks } = db.collections
  const list = tasks.live(mine)
  const stop = list.subscribe(() => {})
  await list.ready
  const file = slowFile('photo', () => way.pause(20))
  await Promise.all([tasks.insert({ ...taskOf('a'), file }), tasks.update('a', { rank: 1 })])
  const first = list.current![0]!.file
  await elsewhere.collections.tasks.update('a', { title: 'new' })
  await eventually(way, () => expect(list.current).toMatchObject([{ rank: 1, title: 'new' }]))
  expect(list.current![0]!.file).toBe(first)
  expect(await read(first)).toEqual(shown('photo'))
  await tasks.update('a', { file: fileOf('other') })
  expect(await read(list.current![0]!.file)).toEqual(shown('other'))
  stop()
}

export async function blobsInDrafts(way: Way): Promise<void> {
  const { db, elsewhere } = way
  const list = db.collections.tasks.live(mine)
  const files = new Set<unknown>()
  const stop = list.subscribe(tasks => tasks?.[0] && files.add(tasks[0].file))
  await list.ready
  const file = slowFile('photo', () => way.pause(20))
  const drafts = [db.mutate.add({ ...taskOf('a'), file }), db.draft.tasks.update('a', { rank: 1 })]
  await way.holdingDrafts?.(() => eventually(way, () => expect(list.current).toMatchObject([{ rank: 1 }])))
  await Promise.all(drafts.map(({ committed }) => committed))
  const stored = await elsewhere.collections.tasks.get('a')
  expect([stored?.rank, await read(stored?.file)]).toEqual([1, shown('photo')])
  expect(await Promise.all([...files].map(read))).toEqual([shown('photo')])
  stop()
}
