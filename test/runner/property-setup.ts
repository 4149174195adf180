/**
 * Vitest loads this before each test file. It gives the properties of fast-check the seeds of
 * `seeds.ts`, and adds the command that replays its seed to the error of a failed test.
 */
import { relative } from 'node:path'
import * as fc from 'fast-check'
import { afterEach, beforeEach } from 'vitest'
import { firstSeed, forgetSeedInUse, seedInUse } from '../support/seeds.ts'

fc.configureGlobal({ seed: firstSeed })

const depth = ['DEEP', 'DEEP_PERCENT'].filter(name => name in process.env).map(name => `${name}=${process.env[name]} `)

beforeEach(forgetSeedInUse)

afterEach(({ task }) => {
  for (const error of task.result?.errors ?? []) {
    // A property of fast-check, a test for each seed, or a test that runs several seeds.
    const named = /seed: (-?\d+)/.exec(error.message) ?? /\bseed (\d+)\b/.exec(task.name)
    const seed = named === null ? seedInUse() : named[1]
    if (seed === undefined) continue
    const file = relative(process.cwd(), task.file.filepath)
    const command = `${depth.join('')}SEED=${seed} npx vitest run ${file}`
    const before = error.message
    error.message = `${before}\nReplay with: ${command}`
    if (error.stack !== undefined) error.stack = error.stack.replace(before, () => error.message)
  }
})
