/** A field that comes back to a document while its direct writes are still on their way. */
// @vitest-environment-options { "isolated": "integrations/returning-field" }
import { Activity, createElement, useSyncExternalStore } from 'react'
import { describe, expect, it, onTestFinished } from 'vitest'
import { defineComponent, h, KeepAlive, shallowReactive, watch } from 'vue'
import * as react from '../../../integrations/bindings/react.ts'
import * as vue from '../../../integrations/bindings/vue.ts'
import { reactRoot, vueRoot } from './components.ts'

interface Form {
  readonly id: string
  /** With another one, the framework mounts another component. */
  readonly instance?: number
  readonly isHidden?: boolean
}

/** Two documents with two fields each. A write waits until the test answers it. */
function documents() {
  const stored = shallowReactive<Record<string, string>>({ 'a.title': 'x', 'a.body': 'y', 'b.title': '', 'b.body': '' })
  const writes: ((error?: Error) => void)[] = []
  const lost: string[] = []
  const save = (place: string, text: string) =>
    new Promise<void>((resolve, reject) =>
      writes.push(error => {
        if (error !== undefined) return reject(error)
        // As a schema that changes more than blanks and case.
        stored[place] = text.replaceAll('_', '-')
        resolve()
      }),
    )
  async function answer(count = writes.length, error?: Error): Promise<void> {
    for (const write of writes.splice(0, count)) write(error)
    await new Promise(setImmediate)
  }
  onTestFinished(() => answer())
  const fields: Record<string, react.Field | vue.Field> = {}
  return { stored, save, answer, lost, fields, options: { onLost: (text: string) => void lost.push(text) } }
}
type Documents = ReturnType<typeof documents>

const names = ['title', 'body']

function inReact({ stored, save, fields, options }: Documents) {
  const subscribe = (onChange: () => void) => watch(stored, onChange, { flush: 'sync' })
  function Input({ id, name }: { id: string; name: string }) {
    const value = useSyncExternalStore(subscribe, () => stored[`${id}.${name}`])
    fields[name] = react.useField([id], value, text => save(`${id}.${name}`, text), options)
    return null
  }
  const render = reactRoot()
  return ({ id, instance, isHidden }: Form) => {
    const children = names.map(name => createElement(Input, { key: name + instance, id, name }))
    return render(createElement(Activity, { mode: isHidden ? 'hidden' : 'visible', children }))
  }
}

function inVue({ stored, save, fields, options }: Documents) {
  const Inputs = defineComponent(
    (props: { id: string }) => {
      for (const name of names) {
        const [key, place] = [() => [props.id], () => `${props.id}.${name}`]
        const saveText = (text: string) => save(place(), text)
        fields[name] = vue.useField(key, () => stored[place()], saveText, options)
      }
      return () => null
    },
    { props: ['id'] },
  )
  const render = vueRoot()
  return ({ id, instance = 0, isHidden }: Form) =>
    render(h(KeepAlive, { key: instance }, () => !isHidden && h(Inputs, { id })))
}

describe.each([
  ['React', inReact],
  ['Vue', inVue],
])('in %s', (_, mount) => {
  async function start(keys: string) {
    const world = documents()
    const { fields, answer } = world
    const render = mount(world)
    async function show(form: Form): Promise<void> {
      await render(form)
      await answer(0)
    }
    async function type(keys: string): Promise<void> {
      for (const key of keys) {
        fields.title!.set(fields.title!.input.value + key)
        await answer(0)
      }
    }
    await show({ id: 'a' })
    await type(keys)
    const shown = () =>
      names.map(name => `${fields[name]!.input.value}${fields[name]!.input.readOnly ? ' (waits)' : ''}`)
    return { ...world, show, type, shown }
  }

  it.each([
    ['another key', { id: 'b' }],
    ['being hidden', { id: 'a', isHidden: true }],
  ])('FLD11: after %s, an input goes on with its typed text', async (_, away) => {
    const { show, type, shown, answer, stored } = await start('12')
    await show(away)
    await answer(1)
    await show({ id: 'a' })
    expect(shown()).toEqual(['x12', 'y'])
    await type('3')
    await answer()
    expect({ ...stored }).toEqual({ 'a.title': 'x123', 'a.body': 'y', 'b.title': '', 'b.body': '' })
  })

  it('FLD11: it shows the failure of a write from before it left', async () => {
    const { show, shown, answer, fields, lost } = await start('1')
    await show({ id: 'b' })
    expect(shown()).toEqual(['', ''])
    await show({ id: 'a' })
    await answer(1, new Error('refused'))
    expect([shown(), fields.title!.error?.message, lost]).toEqual([['x1', 'y'], 'refused', []])
  })

  it('an input starts afresh once the writes have been answered', async () => {
    const { show, shown, answer, stored } = await start('1')
    await show({ id: 'b' })
    await answer()
    stored['a.title'] = 'of a partner'
    await show({ id: 'a' })
    expect(shown()).toEqual(['of a partner', 'y'])
  })

  it.each([
    ['committed', undefined, 'x12', []],
    ['failed', new Error('refused'), 'x1', ['x12']],
  ])('FLD12: a new input is read-only until the newest write has %s', async (_, error, text, lostTexts) => {
    const { show, shown, answer, lost } = await start('12')
    await show({ id: 'b', instance: 1 })
    expect(shown()).toEqual(['', ''])
    await show({ id: 'a', instance: 2 })
    expect(shown()).toEqual(['x (waits)', 'y'])
    await answer(1)
    expect(shown()).toEqual(['x1 (waits)', 'y'])
    await answer(1, error)
    expect([shown(), lost]).toEqual([[text, 'y'], lostTexts])
  })

  it('FLD12: it also waits if the schema has changed an earlier text', async () => {
    const { show, shown, answer } = await start('_1')
    await show({ id: 'b', instance: 1 })
    await answer(1)
    await show({ id: 'a', instance: 2 })
    expect(shown()[0]).toBe('x- (waits)')
    await answer()
    expect(shown()).toEqual(['x-1', 'y'])
  })
})
