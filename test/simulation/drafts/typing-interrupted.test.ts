/** A guest's field meets a lost connection or a refusal while its keys wait (D42 to D46). */
import { expect, test } from 'vitest'
import type { FieldDraft } from '../../../src/app/drafts/lifecycle/field-draft.ts'
import { play, prefixesOf } from './typing-scene.ts'

const sentence = 'The ferry leaves at nine from gate B, and returns at five.'

test('D44 rules judge each plain key that the window held when the connection was lost', () =>
  play(
    async ({ open, stored, disconnect, reconnect }) => {
      const drafts = await (await open()).type(prefixesOf(sentence.slice(0, 16)), { keyMs: 1 })
      await drafts.at(-1)!.kept
      await disconnect()
      await reconnect()
      expect(await stored()).toBe(sentence.slice(0, 14))
      expect(drafts.map(({ code }) => code)).toEqual([...Array(14).fill(undefined), 'FORBIDDEN', 'FORBIDDEN'])
    },
    text => text.length <= 14,
  ))

test('D46 skipped drafts commit if the answer for the newest one is lost', () =>
  play(async ({ open, stored, judged, sleep, disconnect, reconnect }) => {
    const drafts = await (await open()).type(prefixesOf(sentence), { keyMs: 1 })
    while (!judged.has(sentence)) await sleep(5)
    await disconnect()
    await reconnect()
    expect(judged.size).toBeLessThan(sentence.length)
    expect([await stored(), drafts.filter(({ state }) => state !== 'committed')]).toEqual([sentence, []])
  }))

test('D44 folds drafts that the app has wrapped', () =>
  play(async ({ open, sleep, disconnect }) => {
    const tab = await open()
    await disconnect()
    const run = {}
    for (const text of prefixesOf('Rye')) {
      const wrapped: FieldDraft = Object.create(tab.db.draft.notes.update(1, { text }))
      wrapped.joinField(run, () => {})
      await sleep(500)
    }
    expect(tab.pending()).toEqual(['Rye'])
  }))

test('D42 after a refused key, edits are pipelined again', () =>
  play(
    async ({ open, sleep, stored, judged }) => {
      const tab = await open()
      const drafts = prefixesOf('Rye bun').map(to => tab.edit(to.slice(0, -1), to))
      while (!judged.has('Rye ')) await sleep(5)
      expect(drafts.at(-1)!.state).not.toBe('kept')
      await drafts.at(-1)!.committed
      expect(await stored()).toBe('Rye bun')
    },
    text => text !== 'Ry',
  ))

test('D42 a preview that still runs a dismissed draft doubles no text', () =>
  play(
    async ({ open, sleep, stored }) => {
      const { db, edit, outbox, shown } = await open()
      await edit('', 'Ry').committed
      const refused = edit('Ry', 'Rye')
      await edit('Rye', 'Rye bun').kept
      // A guest's preview waits until its last draft is stored.
      const { add } = outbox
      outbox.add = (...given) => refused.committed.catch(refused.dismiss).then(() => add(...given))
      db.draft.notes.insert({ id: 2, text: 'Tea' })
      await sleep()
      expect([await stored(), shown.filter(text => !'Rye bun'.startsWith(text ?? ''))]).toEqual(['Rye bun', []])
    },
    text => text !== 'Rye',
  ))

test('D47 a field hears that a key was typed while connected, even if its preview comes later', () =>
  play(async ({ open, disconnect }) => {
    const tab = await open()
    await tab.type(['R'], { keyMs: 20 })
    await disconnect()
    expect(tab.previews.map(({ isCutOff }) => isCutOff)).toEqual([false, true])
  }))

test('D44 a later key does not replace one that an export waits for', () =>
  play(async ({ open, disconnect, reconnect }) => {
    const tab = await open()
    await disconnect()
    await tab.type(['R'], { keyMs: 500 })
    const exporting = new Response(tab.db.export()).blob().catch((error: unknown) => error)
    await tab.type(['Ry', 'Rye'], { keyMs: 500 })
    expect(tab.pending()).toEqual(['R', 'Rye'])
    await reconnect()
    await exporting
  }))
