/** The drafts of a field are folded when it is behind, and continue each other (D42 to D47). */
import { describe, expect, test, vi } from 'vitest'
import type { Draft } from '../../../src/api/types.ts'
import { Call } from '../../../src/app/drafts/lifecycle/call.ts'
import type { FieldDraft } from '../../../src/app/drafts/lifecycle/field-draft.ts'
import { PreviewRun } from '../../../src/app/drafts/preview/preview-run.ts'
import { Loader } from '../../../src/app/drafts/screen/loader.ts'
import { editText, patch } from '../../../src/index.ts'
import { play, prefixesOf } from './typing-scene.ts'

const long = 'The ferry leaves at nine from gate B. '.repeat(3)
const outcomesOf = (drafts: readonly Draft[]) =>
  Promise.all(
    drafts.map(({ committed }) =>
      committed.then(
        () => 'committed',
        ({ cause }) => cause.code,
      ),
    ),
  )

describe.each([{ merge: false }, { merge: true }])('a field with merge: $merge', ({ merge }) => {
  test('D44 sends each key while it keeps up', () =>
    play(
      async ({ open, sleep, stored, judged }) => {
        await (await open()).type(prefixesOf('abcdefgh'), { merge })
        await sleep()
        expect([await stored(), [...judged]]).toEqual(['abcdef', prefixesOf('abcdefgh')])
      },
      text => text.length <= 6,
    ))

  test('D44 leaves one draft while it is cut off, and no tab shows a doubled text', () =>
    play(async ({ open, sleep, stored, disconnect, reconnect }) => {
      const [tab, other] = [await open(), await open()]
      await disconnect()
      const drafts = await tab.type(prefixesOf('Rye bun'), { merge, keyMs: 5 })
      await sleep()
      expect([tab.pending(), other.pending(), other.shown.at(-1)]).toEqual([['Rye bun'], ['Rye bun'], 'Rye bun'])
      await reconnect()
      expect(await outcomesOf(drafts)).toEqual([...Array(6).fill('ABORTED'), 'committed'])
      expect(await stored()).toBe('Rye bun')
      expect([...tab.shown, ...other.shown].filter(text => !'Rye bun'.startsWith(text ?? ''))).toEqual([])
    }))

  test('D44 leaves one draft on a page that was cut off before its first live result', () =>
    play(async ({ open, sleep, stored, disconnect, reconnect }) => {
      const tab = await open({ showsNote: false })
      await disconnect()
      await tab.type(prefixesOf('Rye bun'), { merge })
      await sleep()
      expect(tab.pending()).toHaveLength(1)
      await reconnect()
      expect([await stored(), tab.pending()]).toEqual(['Rye bun', []])
    }))

  test('D8 is folded and withdrawn without a look at the drafts of other documents', () =>
    play(async ({ open, sleep, disconnect }) => {
      const tab = await open()
      await disconnect()
      const backlog = [2, 3, 4].map(id => tab.db.draft.notes.insert({ id, text: `${id}` }))
      await sleep()
      const looks = vi.spyOn(Call.prototype, 'creators', 'get')
      const drafts = await tab.type(prefixesOf('Rye'), { merge, keyMs: 500 })
      await drafts.at(-1)!.withdraw()
      await sleep()
      const seen = new Set<unknown>(looks.mock.contexts)
      looks.mockRestore()
      expect([tab.db.drafts.current!.length, tab.shown.at(-1)]).toEqual([3, ''])
      expect([...backlog, drafts[0]].map(draft => seen.has(draft))).toEqual([false, false, false, true])
    }))

  test('D44 D47 keeps its last valid text, and hears why the next ones fail', () =>
    play(async ({ open, stored, disconnect, reconnect }) => {
      const tab = await open()
      await disconnect()
      await tab.type(prefixesOf('Hi!!!'), { merge, keyMs: 500 })
      expect(tab.pending()).toEqual(['Hi', 'Hi!!!'])
      expect(tab.previews[1]).toEqual({ text: 'Hi', shown: 'Hi', error: undefined, isCutOff: true })
      expect(tab.previews.at(-1)!.error).toMatchObject({ code: 'VALIDATION', issues: [expect.anything()] })
      await tab.type(['Hi!!! Bo'], { merge, keyMs: 500 })
      expect([tab.pending(), tab.shown.at(-1)]).toEqual([['Hi!!! Bo'], 'Hi!!! Bo'])
      await reconnect()
      expect(await stored()).toBe('Hi!!! Bo')
    }))

  test("D44 does not fold across another tab's draft, and reads no earlier one", () =>
    play(async ({ open, disconnect }) => {
      const [tab, other] = [await open(), await open()]
      await disconnect()
      await tab.type(['a', 'ab'], { merge, keyMs: 500 })
      await other.db.draft.notes.update(2, { text: 'between' }).kept
      const { drafts } = tab.outbox
      const counts: number[] = []
      tab.outbox.drafts = async (after = 0) => {
        const found = (await drafts()).filter(({ serial }) => serial > after)
        counts.push(found.length)
        return found
      }
      await tab.type(['abc', 'abcd', 'abcde'], { merge, keyMs: 500 })
      expect([tab.pending(), counts]).toEqual([
        ['ab', 'between', 'abcde'],
        [2, 2],
      ])
    }))

  test.each(['its own', 'another'])('D45 catches up if %s tab sends, and each key commits in both', sender =>
    play(async ({ open, sleep, stored, judged }) => {
      const [tab, other] = [await open(), await open()]
      const heard = new Map<string, Draft>()
      other.db.drafts.subscribe(list => list!.map(draft => heard.set(draft.id, draft)))
      if (sender === 'its own') other.outbox.exclusively = () => new Promise(() => {})
      else {
        const { exclusively } = tab.outbox
        tab.outbox.exclusively = (...given) => sleep(50).then(() => exclusively(...given))
      }
      const drafts = await tab.type(prefixesOf(long), { merge })
      await sleep(3000)
      expect([await stored(), await tab.outbox.drafts()]).toEqual([long, []])
      expect(judged.size).toBeLessThan(long.length / 2)
      expect(await outcomesOf([...drafts, ...heard.values()])).toEqual(Array(2 * long.length).fill('committed'))
      expect(drafts.filter(({ state }) => state !== 'committed')).toEqual([])
      expect([...tab.shown, ...other.shown].filter(text => !long.startsWith(text ?? ''))).toEqual([])
      await sleep(5000)
      expect([tab.pending(), tab.shown.at(-1)]).toEqual([[], long])
      judged.clear()
      await outcomesOf(await tab.type(['x', 'xy', 'xyz'], { merge, keyMs: 1 }))
      expect([...judged]).toEqual(['x', 'xy', 'xyz'])
    }),
  )

  test.each(['an open', 'a new'])('D43 crashes amid a fold, and %s tab stores its text once', next =>
    play(async ({ open, sleep, stored, judged, disconnect, reconnect }) => {
      const tab = await open()
      if (next === 'an open') await open()
      await disconnect()
      tab.outbox.remove = tab.crash
      await tab.type(['Ry', 'Rye'], { merge, keyMs: 500 })
      expect(await tab.outbox.drafts()).toHaveLength(2)
      await reconnect()
      if (next === 'a new') await open()
      await sleep()
      expect([await stored(), [...judged]]).toEqual(['Rye', merge ? ['Rye'] : ['Ry', 'Rye']])
    }),
  )
})

test('D46 if the newest draft is refused, the last text that the rule allows is stored', () =>
  play(
    async ({ open, stored, judged }) => {
      const outcomes = await outcomesOf(await (await open()).type(prefixesOf(long.slice(0, 70)), { keyMs: 5 }))
      expect([...judged]).not.toEqual(prefixesOf(long.slice(0, 70)))
      expect(await stored()).toBe(long.slice(0, 60))
      expect(outcomes).toEqual([...Array(60).fill('committed'), ...Array(10).fill('FORBIDDEN')])
    },
    text => text.length <= 60,
  ))

test('D46 after a crash, the drafts that a commit has skipped do not run', () =>
  play(async ({ open, sleep, stored, judged }) => {
    const tab = await open()
    const { remove } = tab.outbox
    const hasSkipped = () => [...judged].at(-1)!.length > judged.size
    tab.outbox.remove = (...given) => (hasSkipped() ? tab.crash() : remove(...given))
    await tab.type(prefixesOf(long), { keyMs: 1 })
    await sleep(10_000)
    const [before, newest] = [judged.size, await stored()]
    expect(newest.length - before).toBe(63)
    const next = await open()
    await sleep(20_000)
    expect([await stored(), next.pending(), judged.size]).toEqual([long, [], long.length - 63])
  }))

test('D44 folded edits are refused with their heir', () =>
  play(
    async ({ open, stored }) => {
      const outcomes = await outcomesOf(await (await open()).type(prefixesOf(long), { merge: true, keyMs: 1 }))
      const { length } = await stored()
      expect(length).toBeLessThan(long.length - 1)
      expect(outcomes).toEqual([...Array(length).fill('committed'), ...Array(long.length - length).fill('FORBIDDEN')])
    },
    text => text !== long,
  ))

test("D47 a field hears of a failure before a partner's write takes its text off the screen", () =>
  play(async ({ open, notes, sleep }) => {
    const tab = await open()
    tab.outbox.exclusively = () => new Promise(() => {})
    await sleep()
    await tab.type(['Rye'], { keyMs: 500 })
    await notes.update(1, { banned: 'e' })
    await sleep()
    expect(tab.previews).toMatchObject([{ error: undefined }, { error: { code: 'VALIDATION' }, shown: 'Rye' }])
    expect(tab.shown.at(-1)).toBe('')
  }))

test('D47 it hears of a refusal with EXISTS, for which committed waits for live results', () =>
  play(async ({ open }) => {
    const draft = (await open()).db.draft.notes.insert({ id: 1, text: 'Rye' }) as unknown as Draft & FieldDraft
    const heard: unknown[] = []
    draft.joinField({}, preview => heard.push(preview))
    expect(await outcomesOf([draft])).toEqual(['EXISTS'])
    expect(heard.at(-1)).toMatchObject({ error: { code: 'EXISTS' }, isCutOff: true })
  }))

describe('D42 an edit inherits the start of a predecessor', () => {
  const isFree = (text: string) => text !== 'Rye'

  test('that is refused while both are in flight, at each place', () =>
    play(async ({ open, notes }) => {
      const { db } = await open()
      const drafts = ['Ry', 'Rye', 'Rye bun'].map((to, i, all) => {
        const from = all[i - 1] ?? ''
        const title = editText(from.toUpperCase(), to.toUpperCase())
        return db.draft.notes.update(1, { text: editText(from, to), cover: patch({ title }) })
      })
      expect(await outcomesOf(drafts)).toEqual(['committed', 'FORBIDDEN', 'committed'])
      expect(await notes.get(1)).toMatchObject({ text: 'Rye bun', cover: { title: 'RYE BUN' } })
    }, isFree))

  test('that fails in a preview, in each tab', () =>
    play(async ({ open, sleep, disconnect }) => {
      const [tab, other] = [await open(), await open()]
      await disconnect()
      tab.edit('', 'Hi')
      tab.edit('Hi', 'Hi!')
      tab.edit('Hi!', 'Hi! Bo')
      await sleep()
      expect([tab.shown.at(-1), other.shown.at(-1)]).toEqual(['Hi! Bo', 'Hi! Bo'])
    }))

  test.each(['refused', 'withdrawn', 'dismissed', 'refused unheard'])('that another tab has %s', fate =>
    play(async ({ open, sleep, stored, disconnect, reconnect }) => {
      const [tab, other] = [await open(), await open()]
      await tab.edit('', 'Ry').committed
      await disconnect()
      tab.edit('Ry', 'Rye')
      tab.edit('Rye', 'Rye bun')
      await sleep()
      const [first] = await tab.outbox.drafts()
      // An outbox does not tell its own tab.
      if (fate === 'withdrawn') await other.db.drafts.current![0]!.withdraw()
      else await tab.outbox.refuse(first!, 'taken')
      if (fate !== 'refused unheard') void tab.crash()
      await sleep()
      if (fate === 'dismissed') await other.db.drafts.current![0]!.dismiss()
      void other.crash()
      await reconnect()
      if (fate !== 'refused unheard') await open()
      await sleep(10_000)
      expect(await stored()).toBe('Rye bun')
    }),
  )
})

test('D8 a guest that loads its unchanged rows again runs none of its drafts again', () =>
  play(async ({ open, sleep, stored, disconnect, reconnect, widenRights }) => {
    const tab = await open()
    await disconnect()
    for (const banned of 'abcdefgh') tab.db.draft.notes.update(1, { banned })
    await sleep()
    const sending = vi.spyOn(tab.outbox, 'noteAttempt').mockReturnValue(new Promise(() => {}))
    const [runs, loads] = [vi.spyOn(PreviewRun.prototype, 'begin'), vi.spyOn(Loader.prototype, 'forDrafts')]
    await widenRights()
    await reconnect()
    const counts = [runs.mock.calls.length, loads.mock.calls.length > 0]
    for (const spy of [sending, runs, loads]) spy.mockRestore()
    expect([...counts, tab.shown.at(-1)]).toEqual([0, true, await stored()])
  }))
