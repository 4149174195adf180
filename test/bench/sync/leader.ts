/**
 * The leader of a room by link. A worker thread has no direct links, so all of its traffic passes
 * the signalling server, and with it the proxy of the devices.
 */
import { parentPort, workerData } from 'node:worker_threads'
import type * as harmonydb from '../../../platform/node/entry.ts'
import { collections, fill } from './schema.ts'

const { build, dir, via } = workerData
const { openDatabase }: typeof harmonydb = await import(build)
const db = await openDatabase({ name: 'leader', storage: { dir }, collections })
await fill(db)
parentPort!.postMessage(await db.cluster.share({ via }))
parentPort!.on('message', async (request: 'report' | 'close') => {
  if (request === 'close') return parentPort!.postMessage(await db.close())
  const isDirect = db.cluster.members().some(({ link }) => link === 'tcp' || link === 'webrtc')
  parentPort!.postMessage({ isDirect, cards: (await db.collections.cards.find()).length })
})
