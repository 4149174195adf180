/** The fixtures of `test/apps`, for tests of the examples that need only Chromium. */
import { join } from 'node:path'
import { packInto } from '../../apps/app.ts'
import { test as base } from '../../apps/fixtures.ts'

export const test = base.extend({
  engine: ['chromium', { scope: 'worker' }],
  // This project may have two workers, which must not write the same file.
  tarball: [
    // biome-ignore lint/correctness/noEmptyPattern: Playwright demands a pattern
    ({}, use, { project, workerIndex }) => use(packInto(join(project.outputDir, `package-${workerIndex}`))),
    { scope: 'worker' },
  ],
})
