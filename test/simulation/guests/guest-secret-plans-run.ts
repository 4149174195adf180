/**
 * U12 and U19 for the plans of a guest's queries. Two databases differ only in hidden documents,
 * some of which have entries among the guest's own in an alike index. The guest runs the same
 * queries in both, and has to receive the same bytes. Response times may differ, and with them the
 * order and the numbers of concurrent requests. So each step is compared without those.
 */
import { hexEncode } from '../../../src/base/hex.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { decodeHostMessage } from '../../../src/hosting/sync/protocol/answers.ts'
import { planScene, tooLong } from './guest-plans-scene.ts'

const indexes = { byRank: ['owner', 'rank'], byDue: ['owner', 'due'], byReader: ['readers'] }
const opens = { byRank: ['ada'], byReader: ['ada'] }
const named = { index: 'byDue', eq: ['ada'] } as object
const queries: readonly object[] = [
  named,
  { ...named, limit: 2, reverse: true },
  { where: { owner: 'ada' }, orderBy: 'due' },
  { where: { owner: 'ada' }, orderBy: 'due', limit: 2 },
  { where: { or: [{ owner: 'ada' }, { readers: 'ada' }] }, orderBy: 'due', limit: 3 },
]
const count = 12

async function received(seed: number, isOther: boolean): Promise<string[]> {
  const scene = await planScene({ indexes, opens, seed, hasDrafts: seed % 2 === 0 })
  const { db, tasks, former, run, pass, shown } = scene
  const random = seededRandom(`secret plans ${seed}`)
  const closed = seededRandom(`closed ${seed} ${isOther}`)
  const hidden = () => ({
    // The rule's index cannot hold a rank that is an object.
    ...closed.pick([{ owner: 'ada', rank: {} }, { owner: 'eve' }]),
    due: closed.pick(['a', 'b', 'c', tooLong]),
  })
  const taskOf = (): object =>
    random.chance(0.5)
      ? hidden()
      : { ...random.pick([{ owner: 'ada' }, { readers: ['ada'] }]), due: random.pick(['a', 'b']) }
  await scene.fill(count, taskOf)
  await shown(db.live(['named'], state => state.collections.tasks.find(named)))
  await shown(db.live(['planned'], state => state.collections.tasks.find(queries[2])))
  await shown(tasks.live(queries[4]))
  const told: string[] = []
  const endStep = async (): Promise<void> => {
    await pass(100)
    told.push(...scene.received.splice(0).map(textOf).sort())
  }
  for (let step = 0; step < 12; step++) {
    await endStep()
    await run(former.put({ id: random.below(count), ...taskOf() }))
    await pass(300)
    const query = random.pick(queries)
    await run<unknown>(random.chance(0.7) ? tasks.page(query) : tasks.count(query))
    if (step % 4 > 0) continue
    const note = db.transaction(async tx => tx.put(['note'], (await tx.collections.tasks.find(named)).length))
    await run(note.catch(() => {}))
  }
  await endStep()
  return told
}

function textOf(bytes: Uint8Array): string {
  const message = decodeHostMessage(bytes)
  const hex = (_: string, value: unknown) => (value instanceof Uint8Array ? hexEncode(value) : value)
  return message?.type === 'answer' ? JSON.stringify(message.answer, hex) : hexEncode(bytes)
}

export async function runSecretPlans(seed: number): Promise<readonly string[]> {
  const [one, other] = [await received(seed, false), await received(seed, true)]
  const at = [...one, undefined].findIndex((message, i) => message !== other[i])
  return at < 0 ? [] : [`a guest can tell two databases apart: message ${at}: ${one[at]} | ${other[at]}`]
}
