/**
 * Lets a released build write a room of `board.ts` with a witness. It has level 3 in release 0.4,
 * and level 4 from 0.5 on.
 *
 *   witness, running   the witness after it was closed, and its files as a kill leaves them. It has
 *                      a snapshot, and entries after it
 *   outdated           a copy of it that lacks the laptop's last commit
 *   laptop             has all commits
 *   encrypted-phone    lacks the last commit, and has waiting drafts
 */
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import type { Build } from './app.ts'
import { decideEdits, fillBoard, leaveEdits } from './board-content.ts'
import { Site, storedPorts, untilWitnessIs, type WitnessBuild } from './board-site.ts'
import { type Files, filesIn } from './fixture.ts'

export interface StoredWitness {
  readonly files: Files
  readonly link: string
}

export async function makeWitness(build: Build & WitnessBuild, folder: string): Promise<StoredWitness> {
  const site = new Site(folder)
  const link = await makeRoom(build, site).finally(() => site.close())
  return { files: filesIn(folder), link }
}

async function makeRoom(build: Build & WitnessBuild, site: Site): Promise<string> {
  const copyTo = (name: string) => cpSync(join(site.folder, 'witness'), join(site.folder, name), { recursive: true })
  const server = await site.witness(build, 'witness', storedPorts.node)
  const laptop = await site.peer(build, 'laptop')
  await fillBoard(laptop)
  const link = await laptop.cluster.share({ via: server.url, witness: true })
  await untilWitnessIs(laptop, 'ok')
  const phone = await site.peer(build, 'encrypted-phone')
  await phone.cluster.join(link)
  await decideEdits(phone, 'phone')
  await phone.close()
  copyTo('outdated')
  await laptop.put('missed', true)
  copyTo('running')
  await server.close()
  await laptop.close()
  await leaveEdits(await site.peer(build, 'encrypted-phone'), 'phone')
  return link
}
