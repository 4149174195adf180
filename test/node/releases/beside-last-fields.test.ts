/**
 * Pages and hosts compare the fields that their schemas declare. If two builds found different ones
 * in one schema, the host would take its page for a newer or an older one.
 */
import { type } from 'arktype'
import * as v from 'valibot'
import { beforeAll, expect, test } from 'vitest'
import { z } from 'zod'
import { z as z3 } from 'zod/v3'
import type { CollectionDefinitions } from '../../../src/api/types.ts'
import { lastRelease } from '../../released/fixture.ts'
import { type Build, releasedBuild, thisBuild } from '../../simulation/releases/mixed-builds.ts'

const copied = (input: unknown) => ({ ...(input as object) })
const zPart = z.object({ a: z.number(), b: z.string().optional() })
const zod = z.object({ id: z.string(), part: zPart, parts: z.array(zPart), map: z.record(z.string(), zPart) })
const zTree: z.ZodType = z.lazy(() => zod.extend({ left: zTree.optional(), right: z.array(zTree).optional() }))
const vPart = v.object({ a: v.number(), b: v.optional(v.string()) })
const valibot = v.object({ id: v.string(), part: vPart, parts: v.array(vPart), map: v.record(v.string(), vPart) })
const aPart = type({ a: 'number', 'b?': 'string' })
const arktype = type({ id: 'string', part: aPart, parts: aPart.array(), map: { '[string]': aPart } })

const schemas = {
  zod,
  'zod, loose': zod.loose(),
  'zod, recursive': zTree,
  'zod, preprocessed': z.preprocess(copied, zod),
  'zod, a union': zod.extend({ part: z.union([zPart, z.object({ c: z.number() })]) }),
  'zod 3': z3.object({
    id: z3.string(),
    part: z3.preprocess(copied, z3.object({ b: z3.string().optional() })),
    parts: z3.array(z3.object({ a: z3.number() })),
    map: z3.record(z3.object({ a: z3.number() })),
  }),
  valibot,
  'valibot, preprocessed': v.pipe(v.unknown(), v.transform(copied as never), valibot as never),
  'valibot, a preprocessed part': v.object({
    ...valibot.entries,
    part: v.pipe(v.unknown(), v.transform(copied as never), vPart as never),
  }),
  arktype,
  'arktype, stripping': arktype.onDeepUndeclaredKey('delete'),
  'arktype, a union': arktype.merge({ part: aPart.or({ c: 'number' }) }),
}

const change = { part: { a: 1, other: 1 }, parts: [{ a: 2 }], map: { one: { a: 3 } } }

function findings({ collectionLayer }: Build, schema: unknown) {
  const layer = collectionLayer({ rows: { schema, key: 'id' } } as CollectionDefinitions)
  const put = layer.draftedArgument('rows', 'put', [{ id: 'a', ...change }])
  const update = layer.draftedArgument('rows', 'update', ['a', { ...change, part: { a: 1 } }])
  // No release looks for the checksums after the pair of zeros.
  return {
    fields: layer
      .fields()
      .join()
      .split(/(?:^|,)0,0,/)[0],
    put: Reflect.get(put, 'names'),
    update: Reflect.get(update, 'names'),
  }
}

let released: Build
beforeAll(async () => {
  released = await releasedBuild(lastRelease)
})

test.each(Object.entries(schemas))('the last release finds the same fields: %s', (_, schema) => {
  const found = findings(thisBuild, schema)
  expect(found.put).toMatchObject({ '[]': expect.arrayContaining(['id', 'part']) })
  expect(found).toEqual(findings(released, schema))
})
