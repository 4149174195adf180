/** An app with the devtools, for `devtools.spec.ts`. The spec serves it under a strict policy. */
export const appText = `
import { collection, openDatabase } from '/dist/browser/index.js'
import { mountDevtools } from '/dist/devtools/index.js'
import { z } from 'zod'

z.config({ jitless: true })
const notes = collection({
  schema: z.object({
    id: z.string(),
    title: z.string().min(1),
    done: z.boolean().default(false),
    at: z.date().optional(),
    big: z.bigint().optional(),
    bytes: z.instanceof(Uint8Array).optional(),
    photo: z.instanceof(Blob).optional(),
  }),
  key: 'id',
  indexes: { byTitle: ['title'] },
})
const mutators = {
  refuse() {
    throw new Error('<b>not today</b>')
  },
}
const db = await openDatabase({ name: 'app', collections: { notes }, mutators, worker: false })
const heard = []
addEventListener('keydown', ({ key }) => heard.push(key))
Object.assign(globalThis, { db, heard, mountDevtools, unmount: mountDevtools(db) })
`

/** Would spoil the panel if it reached it. */
export const appStyle = `
html { font-size: 40px; direction: rtl }
* { color: rgb(255, 0, 255) !important; letter-spacing: 9px; --ink: red }
html > *, button, table { display: none !important }
`
