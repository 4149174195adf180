/**
 * Lets a released build take a vote back. The only voter `a` closes, and promotes `b`, which has
 * just been cut off. So the log of `a` has a change of the voters on top of one that could not
 * commit. The log of `b` has neither.
 */
import type { Build } from './app.ts'
import { type Files, filesIn } from './fixture.ts'
import { ServerSite } from './make-servers.ts'

export async function makeVotes(build: Build, folder: string): Promise<Files> {
  const site = new ServerSite(build, folder)
  await takeVoteBack(site).finally(() => site.close())
  return filesIn(folder)
}

async function takeVoteBack(site: ServerSite): Promise<void> {
  const a = await site.start('a', { bootstrap: true })
  const b = await site.start('b', { bootstrap: false })
  await b.put('before', 1)
  const counts: number[] = []
  a.cluster.subscribe((_, members) => void counts.push(members.filter(({ role }) => role === 'voter').length))
  b.cluster.partition(true)
  await a.close()
  if (!counts.includes(2) || counts.at(-1) !== 1) throw new Error(`no vote was taken back; voters: ${counts.join()}`)
}
