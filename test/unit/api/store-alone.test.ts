/** LOCAL3: what a database answers and refuses without the code of rooms. */
import { expect, it, onTestFinished } from 'vitest'
import type { Cluster, OpenOptions } from '../../../src/api/types.ts'
import { assemble } from '../../../src/app/assembly/assemble.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { closeDeleted, deletionWarning } from '../../../src/kv/database/core-database.ts'
import { openOptions } from '../../../src/kv/database/options/open-options.ts'
import { MemoryCore } from '../../conformance/memory-core.ts'

const refusal = expect.objectContaining({
  code: 'VALIDATION',
  message: expect.stringContaining("import from 'harmonydb' instead of 'harmonydb/local'"),
})

async function opened(core = new MemoryCore()) {
  const db = await assemble(core, { layers: {}, rooms: undefined, onEvent: undefined })
  onTestFinished(() => db.close())
  return db
}

it('observes its cluster as a database with rooms does', async () => {
  const core = new MemoryCore()
  const { cluster } = await opened(core)
  const whole = createDatabase(core).cluster
  const heard: unknown[] = []
  cluster.subscribe((...state) => heard.push(state))()
  expect([cluster.status(), cluster.members()]).toEqual([whole.status(), whole.members()])
  expect(heard).toEqual([[whole.status(), whole.members()]])
})

it('refuses every other call of the cluster, as that call reports errors', async () => {
  const db = await opened()
  const { cluster } = db
  const names = Object.getOwnPropertyNames(Object.getPrototypeOf(createDatabase(new MemoryCore()).cluster))
  const others = ['constructor', 'links', 'admin', 'order', 'guests', 'partition', 'conflicts']
  const promising = names.filter(name => !others.includes(name)) as (keyof Cluster)[]
  expect(promising).toEqual(expect.arrayContaining(['join', 'share', 'leave']))
  for (const name of promising) await expect(Reflect.apply(cluster[name], cluster, []), name).rejects.toEqual(refusal)
  expect(() => cluster.guests()).toThrow(refusal)
  expect(() => cluster.partition(true)).toThrow(refusal)
  await expect(cluster.conflicts().next()).rejects.toEqual(refusal)
  expect(() => db.call).toThrow(refusal)
})

it.each<Partial<OpenOptions>>([
  { cluster: { room: 'hall', secret: 'a long pass phrase' } },
  { cluster: { host: '/db', room: 'hall' } },
  { cluster: { guest: 'wss://example.com/hall' } },
  { tabs: 'separate' },
])('refuses the options %j', options => {
  expect(() => openOptions({ name: 'a', ...options }, undefined)).toThrow(refusal)
})

it('takes the options of one device', () => {
  const options = { name: 'a', tabs: 'shared', storage: 'memory', cluster: undefined } as const
  expect(openOptions(options, undefined)).toEqual(options)
})

it('closes for a deletion, with no room to leave', async () => {
  const db = await opened()
  expect(deletionWarning(db)).toBeUndefined()
  await closeDeleted(db, 'it was deleted')
  await expect(db.get('a')).rejects.toMatchObject({ code: 'CLOSED' })
})
