/**
 * The environment of Vitest under `npm run coverage`. Node writes its counters when a process
 * exits, but Vitest ends its processes by a signal. So they are written before.
 */
import { takeCoverage } from 'node:v8'

export default {
  name: 'coverage',
  viteEnvironment: 'ssr',
  setup() {
    // Child processes run bundles without source maps. Counting would only slow them.
    delete process.env.NODE_V8_COVERAGE
    return { teardown: () => takeCoverage() }
  },
}
