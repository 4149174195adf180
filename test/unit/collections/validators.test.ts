/** Validators whose definitions cannot be read, and schemas that throw on a probe. */

import type { StandardSchemaV1 } from '@standard-schema/spec'
import { type } from 'arktype'
import { expect } from 'vitest'
import { z } from 'zod'
import { collection } from '../../../src/app/collections/define.ts'
import { increment } from '../../../src/index.ts'
import { onDevice } from './device.ts'

const schema = z.object({ id: z.number(), likes: z.number() })
const unreadable = (): never => {
  throw new TypeError('this release keeps its definitions in another way')
}

for (const vendor of ['zod', 'arktype']) {
  onDevice(`a release of ${vendor} with unknown internals works through Standard Schema`, async ({ open }) => {
    const standard = {
      version: 1,
      vendor,
      validate: schema['~standard'].validate,
      jsonSchema: { input: unreadable },
    } as const
    const opaque: StandardSchemaV1<z.output<typeof schema>> = { '~standard': standard }
    const { posts } = open({
      posts: collection({ schema: opaque, key: 'id', indexes: { likes: ['likes'] } }),
    }).collections
    const newer = open({ posts: collection({ schema: schema.extend({ title: z.string() }), key: 'id' }) }).collections
    await posts.insert({ id: 1, likes: 1 })
    await newer.posts.insert({ id: 2, likes: 2, title: 'Tea' })
    await posts.put({ id: 2, likes: 5 })
    await posts.updateMany({ where: { likes: { gt: 1 } } }, { likes: increment(1) })
    expect(await posts.find({ index: 'likes', gt: 0 })).toEqual([
      { id: 1, likes: 1 },
      { id: 2, likes: 6, title: 'Tea' },
    ])
  })
}

onDevice('a put with ArkType removes a Date that it declares, and keeps the field of newer code', async ({ open }) => {
  const older = type({ id: 'number', 'at?': 'Date' })
  const newer = open({ posts: collection({ schema: older.and({ title: 'string' }), key: 'id' }) }).collections.posts
  await newer.insert({ id: 1, at: new Date(0), title: 'Tea' })
  await open({ posts: collection({ schema: older, key: 'id' }) }).collections.posts.put({ id: 1 })
  expect(await newer.get(1)).toEqual({ id: 1, title: 'Tea' })
})

onDevice('an update replaces a field whose schema throws on its own output', async ({ open }) => {
  const tags = z.preprocess(text => (text as string).split(','), z.array(z.string()))
  const { posts } = open({ posts: collection({ schema: schema.extend({ tags }), key: 'id' }) }).collections
  await posts.insert({ id: 1, likes: 1, tags: 'a,b' })
  await posts.update(1, { tags: 'c,d' as never })
  expect(await posts.get(1)).toEqual({ id: 1, likes: 1, tags: ['c', 'd'] })
})
