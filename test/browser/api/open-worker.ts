/** An application's own worker, which opens a database as pages do. */
import { openDatabase } from '../../../platform/browser/page/entry.ts'

addEventListener('message', async ({ data }) => {
  try {
    const db = await openDatabase({ tabs: 'separate', name: data, persist: false })
    await db.put('lamp', 1)
    const found = await db.get('lamp')
    await db.close()
    postMessage(found)
  } catch (error) {
    postMessage(String(error))
  }
})
