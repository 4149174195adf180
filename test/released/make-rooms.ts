/**
 * Lets a released build write a room of `openRoom`, with a witness and the data of `board.ts`. The
 * room has moved once, so the databases of the first two devices are not named after it, and are
 * found only by what they have noted.
 *
 *   witness   its files
 *   laptop    has created the room, and moved it. It has all commits
 *   phone     has followed the move. It lacks the last commit, and has waiting drafts
 *   tablet    knows only the new link, and has left the room
 */
import { decideEdits, fillBoard, leaveEdits } from './board-content.ts'
import { type RoomBuild, Site, storedPorts, untilWitnessIs, type WitnessBuild } from './board-site.ts'
import { type Files, filesIn } from './fixture.ts'

export interface StoredRooms {
  readonly files: Files
  readonly link: string
  /** Of each device's database. */
  readonly names: Readonly<Record<'laptop' | 'phone' | 'tablet', string>>
}

export async function makeRooms(build: RoomBuild & WitnessBuild, folder: string): Promise<StoredRooms> {
  const site = new Site(folder)
  const facts = await makeRoom(build, site).finally(() => site.close())
  return { ...facts, files: filesIn(folder) }
}

async function makeRoom(build: RoomBuild & WitnessBuild, site: Site) {
  const server = await site.witness(build, 'witness', storedPorts.rooms)
  const laptop = await site.room(build, 'laptop', { via: server.url, witness: true, create: tx => tx.put('seats', 40) })
  await fillBoard(laptop)
  const phone = await site.room(build, 'phone', { link: await laptop.cluster.share() })
  await phone.transaction(tx => tx.get('seats'), { timeoutMs: Infinity })
  const link = await laptop.cluster.move()
  await phone.cluster.join(link)
  await untilWitnessIs(phone, 'ok')
  await decideEdits(phone, 'phone')
  await phone.close()
  const tablet = await site.room(build, 'tablet', { link })
  await tablet.transaction(tx => tx.get('seats'), { timeoutMs: Infinity })
  await tablet.cluster.leave()
  await tablet.close()
  await laptop.transaction(tx => tx.put('missed', true), { timeoutMs: Infinity })
  await laptop.close()
  await server.close()
  await leaveEdits(await site.room(build, 'phone', { link }), 'phone')
  return { link, names: { laptop: laptop.name, phone: phone.name, tablet: tablet.name } }
}
