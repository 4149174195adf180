/** Documents in the pool give drafts the same bases as those with a buffer of their own. */
// @vitest-environment-options { "isolated": "collections/recent-documents" }
import { expect, test, vi } from 'vitest'
import { documentName, RecentDocuments } from '../../../src/app/collections/drafted/recent-documents.ts'
import { copyBytes } from '../../../src/base/bytes.ts'
import { keyText } from '../../../src/base/key-map.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { seedsOf } from '../../support/seeds.ts'

function started(): RecentDocuments {
  const recent = new RecentDocuments()
  recent.start({ mayWrite: () => true, mayCreate: name => name.endsWith('1') })
  return recent
}

const whole = (bytes: Uint8Array) => ({ bytes, valueFrom: 0, valueTo: bytes.length })

test('ids that look alike stay apart, and their names find them', () => {
  const recent = started()
  const ids = [1, -1.5, 1e21, '1', 1n, ' bigint 1', '', ' ', 'a b', Uint8Array.of(49), ' object 1']
  const documents = ['a', 'a string', '1 a'].flatMap(collection => ids.map(id => [collection, id] as const))
  for (const [i, one] of documents.entries()) recent.rememberRead(...one, whole(Uint8Array.of(i)))
  expect(documents.map(one => recent.sample(documentName(...one))?.[0])).toEqual([...documents.keys()])
})

test('scans keep their documents in a few buffers, and reuse those', () => {
  const recent = started()
  const stored = whole(new Uint8Array(200))
  const entries = vi.spyOn(recent, 'remember')
  let buffers = 0
  const counting = new Proxy(Uint8Array, { construct: (type, given) => ++buffers && Reflect.construct(type, given) })
  vi.stubGlobal('Uint8Array', counting)
  try {
    for (let id = 0; id < 60_000; id++) recent.rememberRead('notes', id, stored)
  } finally {
    vi.unstubAllGlobals()
  }
  expect(entries).not.toHaveBeenCalled()
  expect(buffers).toBeLessThan(20)
})

test.each(seedsOf(2, 50))('the pool changes no base and no eviction (seed %i)', seed => {
  const random = seededRandom(seed)
  const [pooled, plain] = [started(), started()]
  const bytes = Uint8Array.from({ length: 6000 }, () => random.below(256))
  const anyId = () => random.below(random.chance(0.5) ? 20 : 5000)
  const stateOf = (recent: RecentDocuments, id: number) => {
    const name = documentName('notes', id)
    const kept = [recent.recall('notes', id), recent.sample(name, 'commit'), recent.sample(name, 'screen')]
    return [recent.wasSeen(name), recent.isUnseen('notes', id), ...kept.map(one => one && keyText(one))]
  }
  pooled.rememberRead('notes', 0, whole(bytes.subarray(0, 300)))
  plain.remember('notes', 0, () => bytes.slice(0, 300), 'commit')
  const taken = pooled.recall('notes', 0)
  for (let step = 0; step < 20_000; step++) {
    const [id, valueFrom] = [anyId(), random.below(1000)]
    const valueTo = valueFrom + [3, 300, 4096, 4096, 4097][random.below(5)]!
    const copy = () => copyBytes(bytes, valueFrom, valueTo)
    const source = (['screen', 'draft', 'commit'] as const)[random.below(20)]
    plain.remember('notes', id, copy, source ?? 'commit')
    if (source === undefined) pooled.rememberRead('notes', id, { bytes, valueFrom, valueTo })
    else pooled.remember('notes', id, copy, source)
    const outcome = (['written', 'deleted', 'not created'] as const)[random.below(30)]
    if (outcome !== undefined) for (const one of [pooled, plain]) one.settle(documentName('notes', id), outcome)
    const asked = anyId()
    if (step % 20 === 0) expect(stateOf(pooled, asked)).toEqual(stateOf(plain, asked))
  }
  expect(taken).toEqual(bytes.slice(0, 300))
})
