/**
 * The last release and this build keep one index with words, and this build finds all spellings in
 * it.
 */

import { expect, onTestFinished, test } from 'vitest'
import { spellingSamples } from '../../conformance/spelling-samples.ts'
import { type Board, rules } from '../../released/board.ts'
import { Site } from '../../released/board-site.ts'
import { lastRelease } from '../../released/fixture.ts'
import { current, load } from '../any-build.ts'
import { temporaryFolder } from '../cli-kit.ts'

const cardOf = (title: string) => ({ id: title, title, list: title, price: 1 })
const titlesOf = (cards: readonly { title: string }[] | undefined) => cards?.map(({ title }) => title)
const found = async (db: Board, match: string) => titlesOf(await db.collections.cards.find({ index: 'text', match }))

async function expectOneIndex(old: Board, ours: Board): Promise<void> {
  const live = ours.collections.cards.live({ index: 'text', match: 'obrien' })
  const stop = live.subscribe(() => {})
  for (const [writer, deleter] of [
    [old, ours],
    [ours, old],
  ] as const) {
    await Promise.all(spellingSamples.map(([text]) => writer.collections.cards.put(cardOf(text))))
    await expect.poll(() => titlesOf(live.current)).toEqual(['Obrien', 'Pat O’Brien'])
    for (const [text, hits, misses] of spellingSamples) {
      await expect.poll(() => found(ours, text)).toContain(text)
      await expect.poll(() => found(old, text)).toContain(text)
      for (const match of hits) expect(await found(ours, match), match).toContain(text)
      for (const match of misses) expect(await found(ours, match), match).not.toContain(text)
    }
    await Promise.all(spellingSamples.map(([text]) => deleter.collections.cards.delete(text)))
    await expect.poll(() => live.current).toEqual([])
    // A count with one term reads entries alone, so it would show those that stay behind.
    for (const match of ['', 'o', 'brien', '과', 'ك', '4'])
      await expect.poll(() => old.collections.cards.count({ index: 'text', match })).toBe(0)
  }
  stop()
}

const setUps = ['link', 'guest of a released host', 'member of a released host', 'released guest']

test.each(setUps)('%s', async setUp => {
  const old = await load(lastRelease)
  const folder = temporaryFolder()
  const site = new Site(folder.path)
  onTestFinished(() => site.close().then(() => folder.remove()))
  const listener = await site.listen()
  if (setUp === 'link') {
    const [laptop, phone] = [await site.peer(old, 'laptop'), await site.peer(current, 'phone')]
    await phone.cluster.join(await laptop.cluster.share({ via: site.signal(listener) }), { role: 'learner' })
    return expectOneIndex(laptop, phone)
  }
  const isOurHost = setUp === 'released guest'
  const guests = { limits: { requestsBurst: 5000, writesBurst: 200 } }
  const host = await site.host(isOurHost ? current : old, 'host', { rules: { ...rules, guests } }, listener)
  await host.rooms.create('home')
  await expectOneIndex(
    await site.user(old, isOurHost ? 'guest' : 'ada', listener),
    await site.user(current, setUp.startsWith('guest') ? 'guest' : 'bob', listener),
  )
})
