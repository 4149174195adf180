/**
 * Captures what a guest adds to its arguments for a host with a newer schema. Runs in real time.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { WebSocket } from 'ws'
import { decodeRequest } from '../../../src/hosting/sync/protocol/requests.ts'
import type { Build } from '../../released/app.ts'
import { rules } from '../../released/board.ts'
import { Site } from '../../released/board-site.ts'
import type { HostBuild } from '../../released/builds.ts'
import type { Handle } from '../../simulation/laws/paths.ts'
import type { Written } from './arguments.ts'
import { storedOf } from './cases.ts'
import { collectionsOf, upgrades } from './play.ts'

const optionsOf = (upgrade?: object) => ({
  rules: {
    strict: true as const,
    access: 'guest' as const,
    authenticate: rules.authenticate!,
    version: upgrade ? 2 : 1,
    collections: collectionsOf(undefined, upgrade) as never,
    read: () => ({ things: true as const }),
    write: { things: { collection: 'things', allow: () => true } },
  },
})

async function editOffline(build: Build & HostBuild, site: Site): Promise<void> {
  const listener = await site.listen()
  const host = await site.host(build, 'host', optionsOf(), listener)
  await host.rooms.create('home')
  await host.use('home', db => (db as unknown as Handle).collections.things.put(storedOf(undefined)))
  const db = await site.user<Handle>(build, 'guest', listener, { collections: collectionsOf(undefined) })
  const live = db.collections.things.live()
  live.subscribe(() => {})
  await live.ready
  await host.close()
  const drafts = []
  for (const change of [{ likes: 9 }, { cents: 2 }, { title: 'Walk' }, { likes: 4 }]) {
    drafts.push(db.draft.things.update('d0', change))
    await drafts.at(-1)!.kept
  }
  drafts.push(db.draft.things.put({ id: 'd0', title: 'Swim' }))
  await drafts.at(-1)!.kept
  await drafts[0]!.withdraw()
  await site.host(build, 'host', optionsOf(upgrades['a rename by a step']), listener)
  await Promise.allSettled(drafts.map(({ committed }) => committed))
}

/** Each distinct argument. A message has no id of its draft, so the serial stands in. */
export async function sentBy(build: Build & HostBuild): Promise<Written[]> {
  const site = new Site(mkdtempSync(join(tmpdir(), 'harmonydb-golden-')))
  const sent = new Map<string, Written>()
  const { send } = WebSocket.prototype
  WebSocket.prototype.send = function (this: WebSocket, data: unknown, ...rest: unknown[]) {
    // Only the socket of a client has an address.
    const message = this.url && data instanceof Uint8Array ? decodeRequest(new Uint8Array(data)) : undefined
    const request = message?.type === 'pipelined' ? message.write : message
    if (request?.type === 'call')
      sent.set(`${request.args}`, {
        id: `${request.serial}`.padStart(32, '0'),
        mutator: request.name,
        bytes: request.args,
      })
    Reflect.apply(send, this, [data, ...rest])
  }
  try {
    await editOffline(build, site)
    if (sent.size === 0) throw new Error('no message of the guest was recognised as a call')
    return [...sent.values()]
  } finally {
    WebSocket.prototype.send = send
    await site.close()
    rmSync(site.folder, { recursive: true })
  }
}
