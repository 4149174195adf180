/** The order in which a database is put together, and what a failure leaves. */
import { expect, it, vi } from 'vitest'
import { assemble } from '../../../src/app/assembly/assemble.ts'
import { rooms } from '../../../src/app/assembly/rooms.ts'
import { MemoryCore } from '../../conformance/memory-core.ts'

const steps = ['join', 'drafts', 'timers']

it.each(steps)('a failure of %s skips the later steps, and closes the backend first', async failing => {
  const core = new MemoryCore()
  const seen: string[] = []
  const step = (name: string) => async (): Promise<void> => {
    seen.push(name)
    if (name === failing || name === 'close') throw new Error(name)
  }
  vi.spyOn(core, 'join').mockImplementation(step('join'))
  vi.spyOn(core, 'close').mockImplementation(step('close'))
  const assembling = assemble(core, {
    rooms,
    layers: {},
    onEvent: undefined,
    cluster: { room: 'hall', secret: 'a long pass phrase' },
    openDrafts: step('drafts'),
    openTimers: step('timers'),
    onCreated: step('created'),
    onClosed: step('closed'),
  })
  expect(seen[0]).toBe('created')
  await expect(assembling).rejects.toThrow(failing)
  expect(seen).toEqual(['created', ...steps.slice(0, steps.indexOf(failing) + 1), 'close', 'closed'])
})
