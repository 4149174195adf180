/**
 * Runs the test suite of abstract-level, which is written for the test runner tape, with the part
 * of tape's interface that it uses.
 */
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import type { HarmonyLevel } from '../../../integrations/level/entry.ts'

type Body = (t: Assertions) => unknown

const suite = createRequire(import.meta.url)('abstract-level/test') as (options: {
  readonly test: (name: string, body: Body) => void
  readonly factory: (options: object) => HarmonyLevel
}) => void

/**
 * The argument of each test. It is over when its body has returned and all that it waits for came.
 */
class Assertions {
  passed = 0
  readonly failed: string[] = []
  private made = 0
  private planned: number | undefined
  private ended = false
  private finish: () => void = () => {}

  plan(count: number): void {
    this.planned = count
    this.look()
  }

  end(error?: unknown): void {
    if (error) this.failed.push(String(error))
    this.ended = true
    this.look()
  }

  is = (a: unknown, b: unknown, message = ''): void => this.check(() => assert.strictEqual(a, b), message)
  isNot = (a: unknown, b: unknown, message = ''): void => this.check(() => assert.notStrictEqual(a, b), message)
  same = (a: unknown, b: unknown, message = ''): void => this.check(() => assert.deepStrictEqual(a, b), message)
  ok = (value: unknown, message = ''): void => this.check(() => assert(value), message)
  pass = (message = ''): void => this.check(() => {}, message)
  fail = (message: unknown = ''): void => this.check(() => assert.fail(String(message)), '')
  doesNotThrow = (run: () => unknown, message = ''): void => this.check(() => assert.doesNotThrow(run), message)
  throws = (run: () => unknown, expected: RegExp | ((error: unknown) => boolean), message = ''): void =>
    this.check(() => assert.throws(run, expected), message)

  /** Resolves when the test is over. */
  async run(body: Body): Promise<void> {
    const over = new Promise<void>(resolve => {
      this.finish = resolve
    })
    try {
      const returned = body(this)
      if (returned instanceof Promise) {
        await returned
        if (this.planned === undefined) this.end()
      }
      await over
      if (this.planned !== undefined && this.made !== this.planned)
        this.failed.push(`${this.made} assertions instead of ${this.planned}`)
    } catch (error) {
      this.failed.push(String(error))
    }
  }

  private check(run: () => void, message: string): void {
    this.made++
    try {
      run()
      this.passed++
    } catch (error) {
      this.failed.push(`${message} ${error}`)
    }
    this.look()
  }

  private look(): void {
    if (this.ended || (this.planned !== undefined && this.made >= this.planned)) this.finish()
  }
}

export async function runLevelSuite(
  factory: (options: object) => HarmonyLevel,
): Promise<{ readonly passed: number; readonly failed: readonly string[] }> {
  const tests: { readonly name: string; readonly body: Body }[] = []
  suite({ test: (name, body) => void tests.push({ name, body }), factory })
  let passed = 0
  const failed: string[] = []
  for (const { name, body } of tests) {
    const t = new Assertions()
    await t.run(body)
    passed += t.passed
    failed.push(...t.failed.map(text => `${name}: ${text}`))
  }
  return { passed, failed }
}
