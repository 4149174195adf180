/**
 * Takes the place of Vitest in a mutated bundle of a test file, so that another test can run it.
 */
export { expect, vi } from 'vitest'

type Body = (...args: unknown[]) => unknown

/** The placeholders in the titles stay as they are written. */
export const collected: { readonly title: string; readonly run: Body }[] = []

export const describe = (_title: string, body: Body): unknown => body()

export function test(title: string, ...rest: readonly unknown[]): void {
  collected.push({ title, run: rest.find(one => typeof one === 'function') as Body })
}

test.each = (rows: readonly unknown[]) => (title: string, body: Body) => {
  for (const row of rows) test(title, () => body(...[row].flat()))
}

export { test as it }
