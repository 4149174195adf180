/** What the rules see of a guest's documents, and what is stored. */

import { afterEach, expect, it } from 'vitest'
import { z } from 'zod'
import { collection, defineRules } from '../../../platform/node/entry.ts'
import type { Database } from '../../../src/api/types.ts'
import { prefixOf } from '../../../src/app/collections/format/layout.ts'
import { concatBytes } from '../../../src/base/bytes.ts'
import type { Change, Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import { strict } from '../../support/open-rules.ts'
import { startHost, type TestHost } from '../guests/guest-kit.ts'
import { RawGuest } from '../guests/raw-guest.ts'

let host: TestHost
afterEach(() => host.close())

const guests = { limits: { writesPerSecond: 1000, requestsPerSecond: 1000 } }

it('U14 a document is stored as its rule has seen it, and the writes of one document keep their order', async () => {
  const shape = { id: z.number(), text: z.string() }
  const notes = collection({ schema: z.object({ ...shape, serial: z.number().default(Math.random) }), key: 'id' })
  const seen: Pick<Change, 'before' | 'value'>[] = []
  const allow = (_: unknown, { before, value }: Change) => seen.push({ before, value }) > 0
  const write = { notes: { collection: 'notes', allow } }
  host = await startHost({
    ...strict,
    version: 1,
    collections: { notes },
    read: () => [{ notes: true }],
    write,
    guests,
  })
  const member = (host.db as unknown as Database<{ notes: typeof notes }>).collections.notes
  const page = (await host.guest({}, { notes: collection({ schema: z.object(shape), key: 'id' }) })).collections.notes

  await Promise.all([
    page.put({ id: 1, text: 'h' }),
    page.put({ id: 1, text: 'he' }),
    page.delete(1),
    page.put({ id: 1, text: 'hello' }),
  ])
  expect(seen.map(({ value }) => (value as { text: string } | undefined)?.text).sort()).toEqual([
    'h',
    'he',
    'hello',
    undefined,
  ])
  expect(seen.at(-1)).toEqual({ before: undefined, value: await member.get(1) })
})

it('a transform does not run again on what a page has sent, and tells nothing of a closed document', async () => {
  const price = z.number().transform(euros => euros * 100)
  const offers = collection({ schema: z.object({ id: z.number(), price }), key: 'id' })
  const allow = (_: unknown, { before, value }: Change) => value !== undefined && before === undefined
  host = await startHost({
    ...strict,
    version: 1,
    collections: { offers },
    write: { offers: { collection: 'offers', allow } },
    guests,
  })
  const member = (host.db as unknown as Database<{ offers: typeof offers }>).collections.offers
  await member.insert({ id: 1, price: 12.5 })

  const guest = await RawGuest.in(host.address, 'admitted')
  const put = (number: number, id: number, cents: number) => {
    const key = concatBytes(prefixOf(16), encodeKey(id))
    const ops = [{ type: 'put', key, value: encodeValue({ id, price: cents }) }] as const
    return guest.ask({
      type: 'write',
      number,
      serial: number,
      startVersion: 1,
      idempotencyKey: undefined,
      ops,
      checks: [],
      ranges: [],
    })
  }
  expect(await put(1, 2, 1250)).toMatchObject({ code: 'VALIDATION' })
  expect(await put(2, 1, 1250)).toEqual(await put(3, 1, 999))
  expect(await member.find()).toEqual([{ id: 1, price: 1250 }])
  guest.end()
})

it('a rule refuses references to closed documents like those to absent ones', async () => {
  const projects = collection({
    schema: z.object({ id: z.string(), owner: z.string() }),
    key: 'id',
    indexes: { byOwner: ['owner'] },
  })
  const tasks = collection({
    schema: z.object({ id: z.number(), project: z.string(), done: z.boolean().optional() }),
    key: 'id',
    references: { project: 'projects' },
  })
  const collections = { projects, tasks }
  const rules: Rules = {
    ...strict,
    version: 1,
    collections,
    read: who => [{ projects: { byOwner: [who.id] }, tasks: true }],
    write: {
      projects: { collection: 'projects', allow: () => true },
      tasks: {
        collection: 'tasks',
        readableReferences: true,
        allow: () => true,
      },
    },
    guests,
  }
  host = await startHost(rules)
  const member = (host.db as unknown as Database<typeof collections>).collections
  const guest = await host.guest({}, collections)
  const owner = guest.cluster.status().guest!.id
  await member.projects.insert({ id: 'own', owner })
  await member.projects.insert({ id: 'closed', owner: 'bob' })
  await guest.collections.tasks.insert({ id: 1, project: 'own' })

  const refusal = {
    code: 'FORBIDDEN',
    message: 'rule "tasks": project refers to no document that this guest may read (tasks [2])',
  }
  for (const project of ['closed', 'absent'])
    await expect(guest.collections.tasks.insert({ id: 2, project })).rejects.toMatchObject(refusal)
  const withProject = (id: string, owner: string) =>
    guest.transaction(async ({ collections }) => {
      await collections.projects.insert({ id, owner })
      await collections.tasks.insert({ id: 2, project: id })
    })
  await expect(withProject('gift', 'bob')).rejects.toMatchObject(refusal)
  await withProject('new', owner)
  await member.projects.delete('closed')

  // A reference that is there already may stay.
  await member.projects.update('own', { owner: 'bob' })
  await guest.collections.tasks.update(1, { done: true })
  const misspelt = { collection: 'tasks', readableReferences: ['projects'], allow: () => true }
  expect(() => defineRules({ ...rules, collections, write: { misspelt } } as never)).toThrow(
    /fields with references.*: project$/,
  )
  expect(host.reports).toEqual([])
})
