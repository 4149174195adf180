/**
 * Takes the place of Vitest in a mutated bundle of a test file, so that another test can run it.
 */
export { expect, vi } from 'vitest'

type Body = (...args: unknown[]) => unknown

/** The placeholders in the titles stay as they are written. */
export const collected: { readonly title: string; readonly run: Body }[] = []

export const describe = (_title: string, body: Body): unknown => body()

const hooks: Body[] = []

/** It counts for all tests of the file. */
export const beforeEach = (hook: Body): void => void hooks.push(hook)

export function test(title: string, ...rest: readonly unknown[]): void {
  const body = rest.find(one => typeof one === 'function') as Body
  const run = async (): Promise<void> => {
    for (const step of [...hooks, body]) await step()
  }
  collected.push({ title, run })
}

test.each = (rows: readonly unknown[]) => (title: string, body: Body) => {
  for (const row of rows) test(title, () => body(...[row].flat()))
}

export { test as it }
