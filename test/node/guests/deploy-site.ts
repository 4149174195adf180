/** A hosted app whose second release renames `owner` to `user`. */
import { onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import { collection, keepMutators, renameField } from '../../../platform/node/entry.ts'
import type { Database, Transaction, Who } from '../../../src/api/types.ts'
import type { Site } from '../../released/board-site.ts'
import { current } from '../any-build.ts'

const base = z.object({ id: z.string(), text: z.string() })
/** Its type also fits the notes of both releases. */
const news = collection({
  schema: base.extend({ owner: z.string().optional(), user: z.string().optional() }),
  key: 'id',
})
type Collections = Record<'notes' | 'news', typeof news>
export type App = Database<Collections, { write: string; join: undefined }>

export const ada = 'token:ada'
const write = (tx: Transaction<Collections>, text: string) => tx.collections.notes.update('own', { text })

export async function deployed(site: Site, options: object = {}) {
  vi.spyOn(console, 'warn').mockReturnValue()
  onTestFinished(() => void vi.restoreAllMocks())
  let onFirstNote: (() => Promise<void>) | undefined
  async function fits({ id }: { id: string }): Promise<boolean> {
    if (id === 'first') await onFirstNote?.()
    return id !== 'misfit'
  }
  const collectionsOf = (version: number) => ({
    news,
    notes:
      version === 1
        ? collection({ schema: base.extend({ owner: z.string() }), key: 'id', indexes: { mine: ['owner'] } })
        : collection({
            schema: base.extend({ user: z.string() }).refine(fits),
            key: 'id',
            indexes: { mine: ['user'] },
            migrations: { 2: [renameField('owner', 'user'), keepMutators('kept')] },
          }),
  })
  const rulesOf = (version: number) => ({
    version,
    strict: true,
    access: 'guest',
    collections: collectionsOf(version),
    authenticate: (sub: string) => ({ sub, expiresMs: Date.now() + 3_600_000 }),
    read: (who: Who) => ({ news: true, notes: { mine: [who.id] } }),
    write: { notes: { collection: 'notes', allow: () => true } },
    calls: {
      write: { args: z.string(), run: write },
      kept: { args: z.string(), run: write },
      join: { args: null, run: (tx: Transaction) => tx.put('team', 'red') },
    },
    guests: { limits: { snapshots: 8, ruleMs: 60_000 } },
    ...options,
  })
  const listener = await site.listen()
  const start = (version: number) => site.host(current, 'host', { rules: rulesOf(version) } as never, listener)
  let host = await start(1)
  const use = <T>(work: (db: App) => Promise<T>) => host.use('home', db => work(db as unknown as App))
  await host.rooms.create('home')
  const owners = Object.entries({ first: 'bob', foreign: 'bob', own: ada })
  await use(db => db.collections.notes.putMany(owners.map(([id, owner]) => ({ id, owner, text: '' }))))

  async function deploy(): Promise<void> {
    await host.close()
    host = await start(2)
  }

  /** The host admits guests amid the migration, which stands still until the result is called. */
  async function deploySlowly(): Promise<() => void> {
    let finish = (): void => {}
    const finished = new Promise<void>(resolve => (finish = resolve))
    const begun = new Promise<void>(resolve => {
      onFirstNote = () => {
        resolve()
        return finished
      }
    })
    const methods = await use(async db => Object.getPrototypeOf(db.collections.notes))
    await deploy()
    const entering = page(2).then(db => db.collections.news.get('any'))
    await begun
    // A host keeps guests waiting for 30 seconds, or until one of its looks at the progress fails.
    vi.spyOn(methods, 'find').mockRejectedValueOnce(new Error('no more waiting'))
    await entering
    return finish
  }

  let pages = 0
  const events: string[] = []
  const page = (version: number, more: object = {}) =>
    site.user<App>(current, `page ${pages++}`, listener, {
      cluster: { host: listener.url, room: 'home', token: () => 'ada' },
      collections: collectionsOf(version),
      mutators: {},
      onEvent: ({ type }: { type: string }) => void events.push(type),
      ...more,
    })
  const text = async () => (await use(db => db.collections.notes.get('own')))?.text
  return { url: listener.url, events, use, page, text, deploy, deploySlowly, stop: () => host.close() }
}
