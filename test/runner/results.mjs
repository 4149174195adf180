/** Prints the results of jobs. */
// @ts-check

/**
 * @typedef {{ passed: number, failed: number, skipped?: number }} Counts
 * @typedef {Required<Counts> & { name: string, ms: number, failures: string[] }} Result
 */

/** @param {Counts} counts */
export const summary = ({ passed, failed, skipped = 0 }) =>
  `${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`

/** @param {number} ms */
export const seconds = ms => `${(ms / 1000).toFixed(1)} s`

/** @param {{ name: string, ms: number }} job */
const timeOf = ({ name, ms }) => `${name.padEnd(24)} ${seconds(ms).padStart(9)}`

/** @param {Result} result */
export const lineOf = result => `${timeOf(result)}  ${summary(result)}`

/**
 * Repeats all failures at the end, where a truncated log still has them, and sets the exit status.
 * The last line is the total.
 * @param {readonly Result[]} results
 * @param {readonly string[]} notes
 */
export function conclude(results, notes) {
  /** @param {keyof Counts} key */
  const sum = key => results.reduce((all, result) => all + result[key], 0)
  const total = { passed: sum('passed'), failed: sum('failed'), skipped: sum('skipped') }
  for (const { name, failures } of results)
    for (const failure of failures) console.log(`\nfailed in ${name}: ${failure}`)
  console.log(`\n${results.map(lineOf).join('\n')}\n${timeOf({ name: 'this run', ms: performance.now() })}\n`)
  if (notes.length > 0) console.log(`${notes.join('\n')}\n`)
  console.log(summary(total))
  process.exitCode = total.failed === 0 && total.passed > 0 ? 0 : 1
}
