/** The scopes of a platform without async contexts, such as a browser. */
import { pathToFileURL } from 'node:url'
import { afterAll, expect, it } from 'vitest'
import { bundle, removeBundles } from '../../support/mutated-bundle.ts'

type Contexts = typeof import('../../../src/base/async-context.ts')

afterAll(removeBundles)

it('a scope lasts until the first await, and ends with a throw', async () => {
  // A new instance, to which no platform has provided its port.
  const { href } = pathToFileURL(await bundle('src/base/async-context.ts'))
  const { currentScope, inScope, outsideScope } = (await import(href)) as Contexts
  const scope = {}
  const seen = inScope(scope, async () => [outsideScope(currentScope), await currentScope(), currentScope()])
  expect(currentScope()).toBeUndefined()
  expect(await seen).toEqual([undefined, scope, undefined])
  expect(() => inScope(scope, () => JSON.parse(''))).toThrow()
  expect(currentScope()).toBeUndefined()
})
