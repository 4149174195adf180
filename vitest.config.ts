import { defineConfig } from 'vitest/config'
import { IsolatedLast } from './test/runner/isolation.mjs'

// Select a project with `vitest run --project NAME`. Playwright runs the browser tests
// (test/browser). Tests run in processes (`forks`), because node-datachannel does not work in
// worker threads.

/**
 * The sources under test, which Node itself loads. In the modules that Vitest loads, each use of an
 * import is a call of a getter: simulations take a fifth more time in them.
 */
const sources = new RegExp(
  `^${import.meta.dirname.replace(/\W/g, '\\$&')}/(?:src|platform|tools|integrations)/.*\\.ts(?:\\?|$)`,
)

/**
 * Tests run much code, and most of it for a short time. V8 takes longer to optimise functions with
 * all that they call than they save, so it inlines less here (the default is 920 bytes).
 */
const lessInlining = '--max-inlined-bytecode-size-cumulative=100'

/**
 * Test files share a process, which loads and optimises the modules only once. So a test must leave
 * nothing behind in them, or be isolated (`isolation.mjs`). A test that computes for ever keeps the
 * timer of `hangMs` from running, too.
 */
const shared = {
  isolate: false,
  setupFiles: ['test/runner/hang-watch.ts'],
  execArgv: [lessInlining],
  server: { deps: { external: [sources] } },
}

/**
 * Ends a test that hangs. It is no limit for slow tests: beside other processes, one that computes
 * for three seconds has taken more than a minute.
 */
const hangMs = 300_000

/**
 * Simulations are bounded in virtual time. How long they take depends on the load of the machine.
 */
const virtualMs = 3_600_000

/**
 * Of the lines of two values that a failed test compares. The time grows with their square: for a
 * few hundred kilobytes it would be hours, in which the process runs nothing else.
 */
const comparedLinesMax = 4000

export default defineConfig({
  test: {
    pool: 'forks',
    // With a sequencer, Vitest would ignore the flag that shuffles files.
    sequence: process.argv.some(arg => arg.startsWith('--sequence.shuffle')) ? {} : { sequencer: IsolatedLast },
    environment: process.env.NODE_V8_COVERAGE ? './test/runner/coverage-environment.mjs' : 'node',
    diff: { truncateThreshold: comparedLinesMax },
    // The default leaves one core idle, but most tests wait more than they compute.
    maxWorkers: '100%',
    setupFiles: ['test/runner/property-setup.ts', 'test/runner/byte-equality.ts'],
    testTimeout: hangMs,
    hookTimeout: hangMs,
    expect: { poll: { timeout: 60_000 } },
    projects: [
      {
        extends: true,
        test: {
          name: 'tidy',
          include: ['test/tidy/**/*.test.ts'],
          ...shared,
          // They call TypeScript for each node of the tree, and Vitest would put a proxy before it.
          server: { deps: { external: [/\/test\/tidy\/(tree|language)\.ts/] } },
        },
      },
      {
        extends: true,
        test: { name: 'unit', include: ['test/{unit,golden,fuzz}/**/*.test.ts'], ...shared },
      },
      {
        extends: true,
        test: { name: 'conformance', include: ['test/conformance/**/*.test.ts'], ...shared },
      },
      {
        extends: true,
        test: { name: 'simulation', include: ['test/simulation/**/*.test.ts'], ...shared, testTimeout: virtualMs },
      },
      {
        extends: true,
        test: {
          name: 'node',
          include: ['test/node/**/*.test.ts'],
          globalSetup: 'test/node/bundles.ts',
          ...shared,
          // These tests wait for other processes more than they compute.
          execArgv: [],
        },
      },
      {
        extends: true,
        test: { name: 'package', include: ['test/package/**/*.test.ts'] },
      },
    ],
  },
})
