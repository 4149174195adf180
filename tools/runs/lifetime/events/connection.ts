/** What happens to the line and to the login of a device. */
import { attachPhoto, sharedNotes } from '../app.ts'
import type { Login } from '../login.ts'
import type { Edit } from '../oracle/history.ts'
import { type } from './app.ts'
import { typeAndMerge } from './device.ts'
import { grant } from './grants.ts'
import { type Events, ifFree, occupy, type Scene, seconds } from './scene.ts'

export async function interrupt({ context, device, forMs }: Scene, state: 'offline' | 'silent'): Promise<void> {
  if (device.line.state !== 'up') return
  context.tell(`the line of ${device.name} is ${state} for ${seconds(forMs)}`)
  device.line.become(state)
  await context.sleep(forMs)
  device.line.become('up')
}

async function failLogin({ context, device, forMs }: Scene, state: Login['state']): Promise<void> {
  context.tell(`the token of ${device.name}, for ${seconds(forMs)}: ${state}`)
  device.login.state = state
  await context.sleep(forMs)
  device.login.state = 'well'
}

const isAtHome = ({ device: { place, name, state } }: Scene): boolean =>
  state === 'free' && place.type === 'host' && place.user === name

/** No spell is long enough for the photo. */
const spells = { photoBytes: 600_000, bytesPerMs: 100, ms: 4500, max: 6 } as const

/** The lines of all devices break again and again while one of them sends a photo. */
async function shortSpells(scene: Scene): Promise<void> {
  const { context, device, devices, random } = scene
  const [page] = device.pages
  if (page?.state.type !== 'open' || device.state !== 'free' || page.isApart) return
  // As with all edits, the user has the note on the screen.
  const id = random.pick(sharedNotes)
  if (!page.state.view.ids.includes(id)) return
  const { edits } = context.history
  const before = edits.length
  for (const { line } of devices) line.reshape({ bytesPerMs: Math.min(line.shape.bytesPerMs, spells.bytesPerMs) })
  context.largePhotosSinceMs = Math.min(context.largePhotosSinceMs, context.nowMs)
  page.type(edit => attachPhoto(page.viewer.release, id, edit, spells.photoBytes))
  if (edits.length === before) return
  for (let spell = 1; spell <= spells.max; spell++) {
    await context.sleep(spells.ms)
    const isSent = device.pages.some(one => one.db?.drafts.current?.length === 0)
    context.tell(`spell ${spell} ends, and ${device.name} has ${isSent ? 'no drafts' : 'drafts'}`)
    for (const { line } of devices) line.cut()
    if (isSent) return
    if (random.chance(0.5)) await ifFree(scene, 'reloads', () => device.kill())
  }
}

export const connectionEvents = {
  offline: scene => interrupt(scene, 'offline'),
  'silent-line': scene => interrupt(scene, 'silent'),
  // These two do not end: every queue has to drain on such a line, too.
  'slow-line'({ context, device, random }) {
    // The round trip between two peers is the sum of their lines.
    const roundTripMs = random.pick([20, 100, 300, 600, 2000]) / (context.hasPeers ? 2 : 1)
    context.tell(`the line of ${device.name} has a round trip of ${roundTripMs} ms`)
    device.line.reshape({ roundTripMs })
  },
  'narrow-line'({ context, device, random }) {
    const bytesPerMs = random.pick([30, 30, 300])
    context.tell(`the line of ${device.name} carries ${bytesPerMs} kB/s`)
    device.line.reshape({ bytesPerMs })
  },
  'line-cut'({ context, device }) {
    context.tell(`the connections of ${device.name} are cut`)
    device.line.cut()
  },
  /** The network comes and goes, and the user types on. */
  async tunnels(scene) {
    const { context, random } = scene
    for (let left = random.between(1, 3); left > 0; left--) {
      const typing = type({ ...scene, random: random.fork() })
      await context.sleep(random.below(random.pick([60, 300, 1500])))
      await Promise.all([typing, interrupt({ ...scene, forMs: random.below(scene.forMs + 1) }, 'offline')])
    }
  },
  'short-spells': shortSpells,
  'token-slow': scene => failLogin(scene, 'slow'),
  'token-hangs': scene => failLogin(scene, 'hangs'),
  'token-throws': scene => failLogin(scene, 'throws'),
  'token-null': scene => failLogin(scene, 'null once'),
  'token-expires'({ context, device, random }) {
    device.login.validMs = random.pick([20_000, 60_000])
    context.tell(`the tokens of ${device.name} expire after ${seconds(device.login.validMs)}`)
    device.line.cut()
  },
  async 'sign-out'(scene) {
    if (!isAtHome(scene) || scene.device.isGuest) return
    await occupy(scene, 'signs out', async () => {
      await scene.device.close()
      scene.device.moveTo({ type: 'apart' })
    })
    await typeAndMerge(scene)
  },
  async 'other-user'(scene) {
    const { context, device, placeOf, forMs } = scene
    if (!isAtHome(scene)) return
    const signIn = async (user: string) => {
      await occupy(scene, `is signed in as ${user}`, async () => {
        await device.close()
        device.moveTo(placeOf(user))
      })
      if (!context.traits.includes('shared devices')) return
      await context.until(() => device.db !== undefined, forMs)
      await type(scene)
    }
    await signIn('dee')
    await context.sleep(forMs)
    await signIn(device.name)
  },
  async removal(scene) {
    const { context, device, server, forMs } = scene
    const key = ['removed', `token:${device.name}`]
    context.removed.add(device.name)
    let invitedMs = Number.POSITIVE_INFINITY
    const isOwn = (edit: Edit) => edit.device === device.name
    // A page may hear of the invitation much later.
    const isBack = () =>
      device.pages.every(({ db }) => db?.cluster.status().access !== false) &&
      context.history.edits.some(one => isOwn(one) && one.madeMs > invitedMs && one.outcome?.type === 'committed')
    grant(scene, 'removed user', edit => isOwn(edit) && !isBack())
    await server!.inTurn(`${device.name} is removed`, () => server!.use(db => db.put(key, true)))
    await context.sleep(forMs)
    await server!.inTurn(`${device.name} is invited again`, () => server!.use(db => db.delete(key)))
    invitedMs = context.nowMs
  },
} satisfies Events
