/** The scenes of the page "Engine", without the page. `SEEDS=20` tries more orders of buttons. */
import { setImmediate as drain } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { readAddress, searchOf } from '../../../demo/engine/address.ts'
import { sceneIds } from '../../../demo/engine/catalog.ts'
import { Runner } from '../../../demo/engine/runner.ts'
import { World } from '../../../platform/simulation/world.ts'
import { lessons } from '../../support/engine-lessons.ts'

const seeds = Array.from({ length: Number(process.env.SEEDS ?? 1) }, (_, n) => n + 2)
const nonsense = /undefined|NaN|linearizable read gives x=\d+, which is stale|together (?!1000|loaded)|hand took \d/

describe.each(sceneIds)('%s', scene => {
  it('teaches its lesson, and runs the same without views', async () => {
    const runner = new Runner(drain)
    let last = await runner.record({ scene, seed: 1, actions: [] })
    for (const lesson of lessons[scene]) {
      last = await runner.record({ scene, seed: 1, actions: [...last.actions, last.next!] })
      expect(last.moments.at(-1)!.sentence).toMatch(lesson)
    }
    expect(last.next).toBeUndefined()
    // A replay looks only at its last action.
    const address = { scene, seed: 1, actions: [...last.actions, last.offers.find(offer => !offer.refusal)!.id] }
    expect(await new Runner(drain).record(address)).toEqual(await runner.record(address))
  })

  it.each(seeds)('answers buttons in the order of seed %i', async seed => {
    const random = new World(seed).random(scene)
    const runner = new Runner(drain)
    let last = await runner.record({ scene, seed, actions: [] })
    for (let n = 0; n < 5; n++) {
      const open = last.offers.filter(offer => !offer.refusal)
      const address = { scene, seed, actions: [...last.actions, open[random.below(open.length)]!.id] }
      last = await runner.record(address)
      for (const { sentence } of last.moments) expect(sentence, searchOf(address)).not.toMatch(nonsense)
    }
  })
})

it('tells a pre-vote from an election, which a peer that is cut off never begins', async () => {
  const { moments } = await new Runner(drain).record({ scene: 'partitions', seed: 1, actions: ['cut', 'write'] })
  expect(moments.map(({ sentence }) => sentence).join(' ')).toMatch(/stays in term 1.*begins term 2.*is elected/)
  expect(moments.map(({ view }) => view.peers![0]!.role)).not.toContain('candidate')
})

it('shows the answers of a majority of five before the joint configuration commits', async () => {
  const { moments } = await new Runner(drain).record({ scene: 'membership', seed: 1, actions: ['add'] })
  const [meanwhile] = /A appends “joint.*?A commits/.exec(moments.map(({ sentence }) => sentence).join(' '))!
  expect(new Set(meanwhile.match(/“stored” from \w/g)).size).toBeGreaterThanOrEqual(2)
})

it.each(['scene=constructor', 'seed=-1', 'seed=%ff', `seed=${'9'.repeat(400)}`, `do=${'cut.'.repeat(999)}`])(
  'refuses garbled address %#',
  search => {
    expect(readAddress(search)).toEqual({
      address: { scene: 'partitions', seed: 1, actions: [] },
      problem: expect.any(String),
    })
  },
)

it.each(['restart', 'toString'])('stops a replay before "%s"', async id => {
  const { actions, problem } = await new Runner(drain).record({ scene: 'wal', seed: 1, actions: ['write', id, 'cut'] })
  expect(actions).toEqual(['write'])
  expect(problem).toContain('before action 2')
})
