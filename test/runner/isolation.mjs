/**
 * Test files share a process, but one that fakes timers or globals needs its own. Work that earlier
 * files have left would use its fakes, and its modules could keep a fake for later files.
 *
 * Vitest starts another process for other options of the environment. So such a file has a comment
 * with options that name it, and `test/tidy/fakes.ts` asks for that comment.
 */
// @ts-check
import { readFileSync } from 'node:fs'
import { BaseSequencer } from 'vitest/node'

/** @param {string} path Of a test file, with forward slashes. */
export const isolatingComment = path =>
  `// @vitest-environment-options { "isolated": "${path.split('/').slice(-2).join('/').replace('.test.ts', '')}" }`

/** Each isolated file ends a shared process, whose successor would load all modules again. */
export class IsolatedLast extends BaseSequencer {
  /**
   * @override
   * @param {import('vitest/node').TestSpecification[]} files
   */
  async sort(files) {
    const sorted = await super.sort(files)
    const last = sorted.filter(({ moduleId }) => readFileSync(moduleId, 'utf8').includes(isolatingComment(moduleId)))
    return [...sorted.filter(file => !last.includes(file)), ...last]
  }
}
