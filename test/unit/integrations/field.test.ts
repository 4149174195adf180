/**
 * `useField` through Vue, with a stand-in for the input. `test/other-browsers` types into real
 * ones.
 */
// @vitest-environment-options { "isolated": "integrations/field" }
import { createElement } from 'react'
import { renderToString } from 'react-dom/server'
import { afterEach, expect, it, onTestFinished, vi } from 'vitest'
import { createSSRApp, effectScope, h, nextTick, shallowRef } from 'vue'
import { renderToString as renderVue } from 'vue/server-renderer'
import { z } from 'zod'
import { replaceText, type TextElement } from '../../../integrations/bindings/caret.ts'
import * as react from '../../../integrations/bindings/react.ts'
import { withTypedBlanks } from '../../../integrations/bindings/text-positions.ts'
import { type SaveText, useField } from '../../../integrations/bindings/vue.ts'
import type { Key, Transaction } from '../../../src/api/types.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { offlineDevice } from '../drafts/device.ts'

afterEach(() => {
  vi.useRealTimers()
  vi.unstubAllGlobals()
  vi.restoreAllMocks()
})

function elementOf(value: string, start = 0, end = start) {
  const root = { activeElement: undefined as unknown }
  const element = {
    root,
    value,
    isConnected: true,
    selectionStart: start,
    selectionEnd: end,
    getRootNode: () => root,
    setSelectionRange: (selectionStart: number, selectionEnd: number): unknown =>
      Object.assign(element, { selectionStart, selectionEnd }),
  }
  root.activeElement = element
  return element
}

const pass = (ms = 0) => vi.advanceTimersByTimeAsync(ms)

function mounted(save: SaveText, hasOnLost = true) {
  const page = new EventTarget()
  vi.stubGlobal('addEventListener', page.addEventListener.bind(page))
  vi.stubGlobal('removeEventListener', page.removeEventListener.bind(page))
  const [key, value] = [shallowRef<Key>(['a']), shallowRef<string | undefined>('Tea')]
  const lost: string[] = []
  const scope = effectScope()
  onTestFinished(() => scope.stop())
  const options = hasOnLost ? { onLost: (text: string, { message }: Error) => lost.push(`${text}: ${message}`) } : {}
  const field = scope.run(() => useField(key, value, save, options))!
  const target = elementOf('Tea')
  return {
    ...{ key, value, lost, scope, field, target },
    type: (value: string) => field.input.onInput({ target: Object.assign(target, { value }) }),
    asks: () => !page.dispatchEvent(new Event('beforeunload', { cancelable: true })),
  }
}

/** Each save waits until the test ends it. */
function withPromises() {
  vi.useFakeTimers()
  const calls: { text: string; resolve(value: undefined): void; reject(error: unknown): void }[] = []
  return { calls, ...mounted(text => new Promise((resolve, reject) => calls.push({ text, resolve, reject }))) }
}

const refuse = (): never => {
  throw new Error('no')
}

it('keeps its text if the key passes through another one within one rendering', async () => {
  const { field, key, type, lost } = withPromises()
  type('Tea ')
  key.value = ['b']
  key.value = ['a']
  await pass()
  expect([field.input.value, lost]).toEqual(['Tea ', []])
})

it.each([
  [new Error('no answer'), ['Tea1', 'Tea12', 'Tea12']],
  [Object.assign(new Error('taken'), { maybeCommitted: false }), ['Tea1', 'Tea12']],
])('saves again if an older promise rejects last, and may have been stored: %s', async (error, saved) => {
  const { calls, type } = withPromises()
  type('Tea1')
  type('Tea12')
  calls[1]!.resolve(undefined)
  await pass()
  calls[0]!.reject(error)
  await pass()
  expect(calls.map(({ text }) => text)).toEqual(saved)
})

it('follows the value again after set has ended a composition', async () => {
  const { calls, field, target, value } = withPromises()
  field.input.onCompositionstart({ target })
  field.set('Milk')
  calls[0]!.resolve(undefined)
  value.value = 'Milk'
  await pass(1000)
  value.value = 'Oat milk'
  await pass()
  expect(field.input.value).toBe('Oat milk')
})

it('keeps the caret if the schema has trimmed the typed text', () => {
  const element = elementOf('Alpha ', 2)
  replaceText(element as unknown as TextElement, 'The Alpha')
  expect(element.selectionStart).toBe(6)
})

it('keeps the caret in a text whose line breaks a textarea has changed', () => {
  const element = elementOf('one\ntwo\nthree', 7)
  replaceText(element as unknown as TextElement, 'one\r\ntwo\r\nthree\r\nfour')
  expect([element.value, element.selectionStart]).toEqual(['one\ntwo\nthree\nfour', 7])
})

it('is read-only while the value is loading', async () => {
  const { field, value } = withPromises()
  value.value = undefined
  await pass()
  expect(field.input).toMatchObject({ value: '', readOnly: true })
  value.value = ''
  await pass()
  expect(field.input).toMatchObject({ value: '', readOnly: false, 'aria-invalid': false })
})

it('keeps a trailing space until the blur, but not for a switch of windows', async () => {
  const { field, calls, target, type, asks } = withPromises()
  type('Tea ')
  expect(asks()).toBe(true)
  calls[0]!.resolve(undefined)
  await pass(5000)
  field.input.onBlur()
  expect([field.input.value, asks()]).toEqual(['Tea ', false])
  target.root.activeElement = undefined
  field.input.onBlur()
  expect(field.input.value).toBe('Tea')
})

it("shows another user's edit a second after its own write", async () => {
  const { field, calls, value, type } = withPromises()
  type('Teas')
  calls[0]!.resolve(undefined)
  for (const text of ['Teas', 'Green Teas']) {
    value.value = text
    await pass(499)
  }
  expect(field.input.value).toBe('Teas')
  await pass(2)
  expect(field.input.value).toBe('Green Teas')
})

it('keeps the text of a composition until its last input, or until the element is removed', async () => {
  const { field, value, target } = withPromises()
  field.input.onCompositionstart({ target })
  value.value = 'Mint'
  field.input.onCompositionend()
  field.input.onCompositionstart({ target })
  await pass(5000)
  field.input.onCompositionend()
  expect(field.input.value).toBe('Tea')
  await pass()
  expect(field.input.value).toBe('Mint')

  field.input.onCompositionstart({ target })
  target.isConnected = false
  target.root.activeElement = undefined
  value.value = 'Sage'
  await pass()
  expect(field.input.value).toBe('Sage')
})

it('saves the newest text again if an older promise ends last, but never under another key', async () => {
  const { calls, key, lost, type } = withPromises()
  for (const text of ['1', '12', '123']) type(text)
  for (const at of [2, 1, 3]) {
    calls[at]!.resolve(undefined)
    await pass()
  }
  key.value = ['b']
  calls[0]!.resolve(undefined)
  await pass()
  expect(calls.map(({ text }) => text)).toEqual(['1', '12', '123', '123'])
  expect(lost).toEqual([expect.stringMatching(/^123: an earlier save/)])
})

it('shows a failure until a reset, whatever was thrown', async () => {
  const { field, calls, lost, scope, type, asks } = withPromises()
  for (const thrown of ['full', undefined, Object.create(null)]) {
    type('Teas')
    calls.at(-1)!.reject(thrown)
    await pass(5000)
    expect([field.input, field.error, asks()]).toMatchObject([
      { value: 'Teas', 'aria-invalid': true },
      expect.any(Error),
      true,
    ])
  }
  field.reset()
  scope.stop()
  expect([field.input.value, field.error, asks(), lost]).toEqual(['Tea', undefined, false, []])
})

it('reports failed text at another key, and a failure after unmounting', async () => {
  const { field, calls, key, lost, scope, type, asks } = withPromises()
  type('first')
  calls[0]!.reject(new Error('no'))
  await pass()
  key.value = ['b']
  await nextTick()
  expect([field.input.value, field.error]).toEqual(['Tea', undefined])
  type('second')
  scope.stop()
  expect([lost, asks()]).toEqual([['first: no'], true])
  calls[1]!.reject(new Error('late'))
  await pass()
  expect([lost, asks()]).toEqual([['first: no', 'second: late'], false])
})

it('reports lost text to the console by default', () => {
  const report = vi.spyOn(console, 'error').mockImplementation(() => {})
  const { scope, type } = mounted(refuse, false)
  type('Teas')
  scope.stop()
  expect(report.mock.calls).toEqual([[expect.stringContaining('useField'), new Error('no')]])
})

it('compares keys by their content and their types', async () => {
  const { key, lost, type } = mounted(refuse)
  const keys = (): Key[] => [[Uint8Array.of(1)], [1n], [1], ['1'], ['1', 2], ['1,2']]
  for (const [i, one] of keys().entries()) {
    key.value = one
    await nextTick()
    type('Teas')
    key.value = keys()[i]!
    await nextTick()
    expect(lost).toHaveLength(i)
  }
})

it("takes a mutator's abort for a failure, and leaves its text to the refused draft", async () => {
  const notes = collection({ schema: z.object({ id: z.string() }), key: 'id' })
  const start = await offlineDevice({ notes }, { stop: (tx: Transaction, _text: string) => tx.abort('too late') })
  const { db, connect } = await start()
  const { field, lost, scope, type, asks } = mounted(text => db.mutate.stop(text))
  for (const text of ['1', '12', '123']) type(text)
  connect()
  await expect.poll(() => db.drafts.current).toMatchObject([{ state: 'refused', args: '123' }])
  expect([field.input.value, field.error?.message, asks()]).toEqual(['123', expect.stringContaining('too late'), false])
  scope.stop()
  expect(lost).toEqual([])
})

it.each(['preview', 'refusal'])('starts afresh when a %s tells that a join has replaced the document', async news => {
  vi.useFakeTimers()
  const error = Object.assign(new Error('replaced'), { code: 'ABSENT' })
  const tell: Record<string, () => void> = {}
  const draft = {
    code: 'ABSENT',
    isOfOtherData: true,
    kept: Promise.resolve(),
    committed: new Promise((_, reject) => (tell.refusal = () => reject(error))),
    joinField: (_: object, hear: (preview: object) => void) => (tell.preview = () => hear({ error, isCutOff: true })),
    withdraw() {},
  }
  const { field, value, type } = mounted(() => draft as never)
  type('Teas')
  value.value = "The room's text"
  await pass()
  tell[news]!()
  await pass()
  expect([field.input.value, field.error]).toEqual(["The room's text", undefined])
})

/** A kept draft that stays undecided. The test gives its previews. */
function pendingDraft() {
  const draft = {
    kept: Promise.resolve(),
    committed: new Promise(() => {}),
    preview: (_: { isCutOff: boolean }): void => {},
    joinField: (_: object, preview: unknown): unknown => Object.assign(draft, { preview }),
    nextFromOf: (_: string, to: string) => to,
    withdraw() {},
  }
  return draft
}

it.each([
  { event: 'an earlier key commits before the connection is lost', isCutOff: false, values: ['Teas'] },
  { event: 'it is loaded again offline', isCutOff: true, values: [undefined, 'Tea'] },
])('FLD7 keeps its text over a value without drafts, if $event', async ({ isCutOff, values }) => {
  vi.useFakeTimers()
  const draft = pendingDraft()
  const { field, value } = mounted(() => draft as never)
  field.set('Teaspoon')
  await pass()
  draft.preview({ isCutOff })
  for (value.value of values) await pass()
  draft.preview({ isCutOff: true })
  await pass(2000)
  expect(field.input.value).toBe('Teaspoon')
})

it('FLD8 with merge, takes the old value for no echo of an added space', async () => {
  vi.useFakeTimers()
  const scope = effectScope()
  onTestFinished(() => scope.stop())
  const field = scope.run(() => useField(['a'], shallowRef('Tea'), pendingDraft as never, { merge: true }))!
  field.set('Tea ')
  await pass(2000)
  expect([field.input.value, field.error]).toEqual(['Tea ', undefined])
})

it('takes no failure from a database that closes with a kept draft', async () => {
  const notes = collection({ schema: z.object({ id: z.string(), text: z.string() }), key: 'id' })
  const { db } = await (await offlineDevice({ notes }, {}))()
  const { field, type, asks } = mounted(text => db.draft.notes.put({ id: 'a', text }))
  type('Teas')
  await db.drafts.current![0]!.kept
  await db.close()
  expect([field.input.value, field.error, asks()]).toEqual(['Teas', undefined, false])
  type('Teas!')
  expect(field.error).toMatchObject({ code: 'CLOSED' })
})

it.each([
  ['one |two', 'zero one two', 'zero one |two'],
  ['one |two', 'one two three', 'one |two three'],
  ['one [two] three', 'two three', '[two] three'],
  ['one tw|o three', 'one three', 'one t|hree'],
  ['a one |two b', 'A one two B!', 'A one |two B!'],
  ['one|', '', '|'],
  ['tea\nmi|lk\nrye', 'green tea\nmint\nmilk\nrye bun', 'green tea\nmint\nmi|lk\nrye bun'],
  ['tea\nmilk|', 'green tea\nmilk\nrye', 'green tea\nmilk|\nrye'],
  ['mi|lk', 'mint\nmilk', 'mint\nmi|lk'],
  ['buy oat mi|lk today', 'do buy oat milk on Monday', 'do buy oat mi|lk on Monday'],
  ['tea\nmi|lk\nrye', 'tea\nrye', 'tea\n|rye'],
  ['Alpha |', 'The Alpha', 'The Alpha|'],
])('the selection of "%s" stays in "%s"', (before, text, after) => {
  const parse = (marked: string) => {
    const start = marked.search(/[|[]/)
    return [marked.replace(/[|[\]]/g, ''), start, Math.max(start, marked.indexOf(']') - 1)] as const
  }
  const element = elementOf(...parse(before))
  replaceText(element as unknown as TextElement, text)
  expect([element.value, element.selectionStart, element.selectionEnd]).toEqual(parse(after))
})

it.each([
  ['oat ', 'tea\noat', 'tea\noat '],
  ['oat ', 'oat\nrye', 'oat \nrye'],
  [' oat\n', 'oat', ' oat\n'],
  ['oat ', 'oats', 'oats'],
  [' oat ', 'rye', 'rye'],
])('the blanks of %j make %j into %j', (typed, value, shown) => {
  expect(withTypedBlanks(typed, typed.trim(), value)).toBe(shown)
})

it('renders the value on a server', async () => {
  const InReact = () => createElement('textarea', react.useField('a', 'Tea', refuse).input)
  expect(renderToString(createElement(InReact))).toBe('<textarea aria-invalid="false">Tea</textarea>')
  const setup = () => {
    const field = useField('a', undefined, refuse)
    return () => h('input', field.input)
  }
  expect(await renderVue(createSSRApp({ setup }))).toMatch(/^<input value\S* readonly aria-invalid="false">$/)
})
