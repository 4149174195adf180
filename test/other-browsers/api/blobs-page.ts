/** Runs in the page: Blobs and Files of this engine, in keys, documents and drafts. */
import { z } from 'zod'
import { collection, openDatabase } from '../../../platform/browser/page/entry.ts'

const photos = collection({ schema: z.object({ id: z.string(), title: z.string(), file: z.file() }), key: 'id' })
const app = { name: 'album', collections: { photos }, offline: true }

const shown = async (blob: Blob | undefined) => {
  const { name, type, size, lastModified } = blob as File
  return { isFile: blob instanceof File, name, type, size, lastModified, end: await blob!.slice(-3).text() }
}

/** Returns how many different objects a live result has shown for the photo. */
export async function store(): Promise<number> {
  const db = await openDatabase(app)
  const seen = new Set<unknown>()
  const photo = db.collections.photos.liveOne('a')
  photo.subscribe(one => one && seen.add(one.file))
  await photo.ready
  const file = new File([new Uint8Array(1_000_000), 'end'], 'é.png', {
    type: 'image/png',
    lastModified: 1_700_000_000_000,
  })
  db.draft.photos.insert({ id: 'a', title: '', file })
  for (const title of ['a', 'ab']) await db.draft.photos.update('a', { title }).committed
  const frame = document.body.appendChild(document.createElement('iframe')).contentWindow as typeof window
  await db.put('of a frame', [new frame.Blob(['frame'], { type: 'text/plain' })])
  // It is stored by `close`, and sent after the next start.
  db.draft.photos.insert({ id: 'b', title: '', file: new File(['late'], 'b', { lastModified: 1000 }) })
  await db.close()
  return seen.size
}

export async function load() {
  const db = await openDatabase(app)
  await Promise.all(db.drafts.current!.map(({ committed }) => committed))
  const blobs = [
    ...(await db.collections.photos.find()).map(({ file }) => file),
    (await db.get<Blob[]>('of a frame'))?.[0],
  ]
  await db.close()
  return Promise.all(blobs.map(blob => shown(blob as Blob)))
}
