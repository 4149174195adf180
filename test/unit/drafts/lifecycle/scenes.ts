/** The scenes of the exploration. */
import type { Plan, Scene, Trouble } from './world.ts'

export { explore } from './explore.ts'

const edit: Plan = { id: 'b', tab: 1, write: 'update', needs: 'a' }
const updates: Plan[] = [
  { id: 'a', tab: 0, write: 'update' },
  { id: 'b', tab: 1, write: 'update' },
]
const calls: Plan[] = [
  { id: 'a', tab: 0 },
  { id: 'b', tab: 1, isPrivate: true },
]
const created: Plan[] = [{ id: 'a', tab: 0, write: 'insert' }, edit]
const refused: Plan[] = [{ id: 'a', tab: 0, write: 'insert', fate: 'refuses' }, edit]
const displaced: Plan[] = [{ id: 'a', tab: 0, fate: 'takes another id' }, edit]
const lostId: Plan[] = [
  { id: 'a', tab: 0, fate: 'draws the id again' },
  { id: 'b', tab: 1, needs: 'a' },
]
const inOneTab = (plans: Plan[]): Plan[] => plans.map(plan => ({ ...plan, tab: 0 }))

const usual: Trouble[] = ['crash', 'silent crash', 'sleep', 'lost answer', 'withdrawal', 'dismissal']

/** Both drafts wait when the device connects. */
const waiting = (plans: Plan[], more?: Partial<Scene>): Scene => ({
  plans,
  kind: 'guest',
  prepared: 2,
  troubles: usual,
  ...more,
})
/** The second draft is made at any time, also while the first one is decided. */
const late = (plans: Plan[], more?: Partial<Scene>): Scene => waiting(plans, { prepared: 1, troubles: [], ...more })

export const scenes = {
  'two updates': waiting(updates),
  'a withdrawal beside a sleeping tab': waiting(updates, { troubles: ['sleep', 'withdrawal'], troublesMax: 2 }),
  'mutators of two authors': waiting(calls, { kind: 'peer', troubles: ['crash', 'close', 'nowhere', 'away'] }),
  'a committed creator': waiting(created, { kind: 'peer' }),
  'a refused creator': waiting(refused),
  'a displaced document': waiting(displaced),
  'a lost id': waiting(lostId),
  'a late edit of a refused document': late(refused, { kind: 'member of an old host' }),
  'a late edit of a refused document, and a crash': late(refused, { troubles: ['crash'] }),
  'a late edit of a displaced document': late(displaced),
  'a late edit behind a write by query': late(updates, { troubles: ['write by query'] }),
  'a late call with a lost id': late(lostId),
  'a lost id that one tab knows': late(inOneTab(lostId), { hasOneScreen: true, troubles: ['full disk'] }),
} satisfies Record<string, Scene>

/** For scenes in which a tab may be idle when the other one ends: see `knownGaps`. */
const announced = usual.filter(trouble => trouble !== 'silent crash')
const twice = { troublesMax: 2 }

export const deepScenes = {
  'two updates, and two troubles': waiting(updates, twice),
  'a committed creator, and two troubles': waiting(created, { kind: 'peer', ...twice }),
  'a refused creator of two edits, and two troubles': waiting([...refused, { ...edit, id: 'c', tab: 0 }], {
    prepared: 3,
    troubles: announced,
    ...twice,
  }),
  'a displaced document, and two troubles': waiting(displaced, twice),
  'a lost id, and two troubles': waiting(lostId, twice),
  'mutators of two authors, and other troubles': waiting(calls, { kind: 'peer', troubles: announced }),
  'a late update': late(updates, { troubles: ['crash', 'full disk'] }),
  'a late edit of a withdrawn document': late(created, { troubles: ['withdrawal'] }),
  'a late edit of a refused document, and any trouble': late(refused, { troubles: usual }),
  'an insert and its edit while online': late(inOneTab(refused), { prepared: 0 }),
} satisfies Record<string, Scene>

/**
 * Here the product breaks a rule. The outbox stores neither what a commit has inserted nor that a
 * draft could not be added. So a sender that has not seen that cannot refuse a later dependent.
 * And nothing is polled, so an idle tab notices a lost message only when it next sends.
 */
export const knownGaps: readonly (readonly [rule: string, when: string, scene: Scene])[] = [
  ['Rest', 'an idle tab misses a message', waiting(calls, { kind: 'peer', troubles: ['silent crash'] })],
  ['D23', 'the sender of a late draft was opened after the commit', late(lostId, { troubles: ['crash'] })],
  ['D30', 'the sender of a late draft was opened after the commit', late(displaced, { troubles: ['crash'] })],
  ['D24', 'another tab could not store the creator', late(inOneTab(created), { prepared: 0, troubles: ['full disk'] })],
]
