/** The scopes of a platform without async contexts, such as a browser. */
import { expect, it, vi } from 'vitest'

it('a scope lasts until the first await, and ends with a throw', async () => {
  // A new instance, to which no platform has provided its port.
  vi.resetModules()
  const { currentScope, inScope, outsideScope } = await import('../../../src/base/async-context.ts')
  const scope = {}
  const seen = inScope(scope, async () => [outsideScope(currentScope), await currentScope(), currentScope()])
  expect(currentScope()).toBeUndefined()
  expect(await seen).toEqual([undefined, scope, undefined])
  expect(() => inScope(scope, () => JSON.parse(''))).toThrow()
  expect(currentScope()).toBeUndefined()
})
