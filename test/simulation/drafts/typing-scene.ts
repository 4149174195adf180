/** The tabs of a guest who types into a note, and their host. */
import { z } from 'zod'
import { type SimulatedPeer, simulate } from '../../../platform/simulation/cluster.ts'
import type { Database, Draft } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import type { FieldDraft, FieldPreview } from '../../../src/app/drafts/lifecycle/field-draft.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import type { Outbox } from '../../../src/app/drafts/outbox/outbox.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { type GuestCoreOptions, openGuestCore } from '../../../src/hosting/sync/client/guest-core.ts'
import { draftsOf, type Note } from '../../../src/hosting/sync/client/guest-drafts.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { collection, editText } from '../../../src/index.ts'
import { pause } from '../../../src/kv/clocks/pause.ts'
import { Profile } from '../../../tools/runs/lifetime/profile.ts'
import { strict } from '../../support/open-rules.ts'
import { GuestWorld } from '../guests/guest-world.ts'

const schema = z
  .object({
    id: z.number(),
    text: z.string(),
    banned: z.string().default('?'),
    cover: z.object({ title: z.string() }).default({ title: '' }),
  })
  // Only a preview or the host can tell, because it takes the stored document.
  .refine(({ text, banned }) => !text.endsWith(banned))
/** With this index, the preview of each key asks the host for a row. */
const indexes = { byText: { on: ['text'], unique: true } } as const
const collections = { notes: collection({ key: 'id', schema, indexes }) }
type App = Database<typeof collections>
export type Scene = Awaited<ReturnType<typeof sceneOf>>

export const prefixesOf = (text: string): string[] => [...text].map((_, i) => text.slice(0, i + 1))

async function sceneOf(allows: (text: string) => boolean) {
  const cluster = simulate('typing')
  const [host] = (await cluster.peers(1, { collections })) as unknown as [SimulatedPeer]
  const { notes } = (host.db as unknown as App).collections
  const world = new GuestWorld(cluster, 'typing')
  world.latencyMs = 50
  /** The texts that the rule has seen. */
  const judged = new Set<string>()
  const allow = (_: unknown, { value: { text } }: { value: { text: string } }) => judged.add(text) && allows(text)
  const write = { notes: { collection: 'notes', allow } }
  const rules = { ...strict, version: 1, collections, read: () => [{ notes: true }], write }
  await cluster.run(world.serve(host, rules as unknown as Rules))
  await cluster.run(notes.put({ id: 1, text: '', banned: '!' }))
  const process = cluster.world.process('page')
  const profile = new Profile(process)
  const { clock } = process.platform
  const random = seededRandom('page')
  const sleep = (ms = 2000) => pause(clock, ms)
  const note: Note = {
    read: () => profile.texts.get('sent') ?? null,
    write: text => void profile.texts.set('sent', text),
  }
  let isOffline = false
  const openSocket: GuestCoreOptions['openSocket'] = (_, events) => {
    const socket = world.connect('page', events)
    if (isOffline) world.cut()
    return socket
  }
  let holder: { outbox: Outbox; onInterrupt: ((serial: number) => void) | undefined } | undefined

  async function open({ showsNote = true } = {}) {
    const core = await openGuestCore(world.address, new Uint8Array(32), { clock, random, openSocket })
    const layers = { collections: collectionLayer(collections, () => {}, false), live: createLivePage }
    const db = createDatabase(core, undefined, layers) as unknown as App
    let end = (): void => {}
    const outbox = await profile.openOutbox('outbox', { clock, ended: new Promise(resolve => (end = resolve)) })
    const { exclusively } = outbox
    outbox.exclusively = (work, onInterrupt) =>
      exclusively(() => {
        holder = { outbox, onInterrupt }
        return work()
      })
    outbox.interruptHolder = serial => void (holder?.outbox !== outbox && holder?.onInterrupt?.(serial))
    await openDrafts(db as never, { core, outbox, mutators: {}, random, elsewhere: draftsOf(core, note) })
    /** Each text that live results have had. */
    const shown: (string | undefined)[] = []
    const live = showsNote ? db.collections.notes.liveOne(1) : undefined
    live?.subscribe(found => shown.push(found?.text))
    await (live?.ready ?? db.collections.notes.get(1))
    const run = {}
    const previews: (FieldPreview & { text: string; shown: string | undefined })[] = []
    let nextFrom = () => ''
    return {
      db,
      outbox,
      shown,
      previews,
      edit: (from: string, to: string) => db.draft.notes.update(1, { text: editText(from, to) }),
      pending: () => db.drafts.current!.map(({ args }) => (args as { change: { text: string } }).change.text),
      /** Does what `useField` does, for each of these texts. */
      async type(texts: readonly string[], { merge = false, keyMs = 33 } = {}): Promise<Draft[]> {
        const drafts: Draft[] = []
        for (const text of texts) {
          const from = nextFrom()
          const change = { text: merge ? editText(from, text) : text }
          const last = db.draft.notes.update(1, change) as Draft & FieldDraft
          last.joinField(run, preview => previews.push({ ...preview, text, shown: live?.current?.text }))
          nextFrom = () => last.nextFromOf(from, text) ?? ''
          drafts.push(last)
          await sleep(keyMs)
        }
        return drafts
      },
      /** The tab loses its lock, and its outbox answers no more. */
      crash(): Promise<never> {
        const never = () => new Promise<never>(() => {})
        Object.assign(outbox, { onChange() {}, exclusively: never, keepDefaults: never, remove: never })
        end()
        return never()
      },
    }
  }

  return {
    cluster,
    world,
    notes,
    judged,
    sleep,
    open,
    stored: async () => (await notes.get(1))!.text,
    /** With other rights, a guest has to load its rows again. */
    widenRights: () =>
      world.serve(host, { ...rules, version: 2, read: () => [{ notes: true }, ['more']] } as unknown as Rules),
    async disconnect(): Promise<void> {
      isOffline = true
      world.cut()
      await sleep(5000)
    },
    async reconnect(): Promise<void> {
      isOffline = false
      await sleep(30_000)
    },
  }
}

/** @param allows The host's rule. */
export async function play(script: (scene: Scene) => Promise<void>, allows = (_text: string) => true): Promise<void> {
  const scene = await sceneOf(allows)
  await scene.cluster.run(script(scene), 300_000)
}
