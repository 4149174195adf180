/**
 * Reads the reports of the test runners: how many tests passed, failed and were skipped, and the
 * message of each failure.
 */
import { existsSync, readFileSync } from 'node:fs'
import { stripVTControlCharacters } from 'node:util'

export const none = { passed: 0, failed: 0, skipped: 0, failures: [] }

export const oneFailure = failure => ({ ...none, failed: 1, failures: [failure] })

export function readReport(path, count) {
  let why = 'no report was written'
  try {
    if (existsSync(path)) return count(JSON.parse(readFileSync(path, 'utf8')))
  } catch (error) {
    why = error.message
  }
  return oneFailure(`cannot read the report ${path}: ${why}`)
}

export function countVitest({ numPassedTests, numFailedTests, numPendingTests, numTodoTests, testResults }) {
  const unloaded = testResults.filter(file => file.status === 'failed' && file.assertionResults.length === 0)
  const failed = testResults.flatMap(file => file.assertionResults.filter(test => test.status === 'failed'))
  return {
    passed: numPassedTests,
    failed: numFailedTests + unloaded.length,
    skipped: numPendingTests + numTodoTests,
    failures: [
      ...unloaded.map(file => described(file.name, file.message)),
      ...failed.map(test => described(test.fullName, test.failureMessages.join('\n'))),
    ],
  }
}

export function countPlaywright({ stats, errors = [], suites }) {
  const { expected, unexpected, flaky, skipped } = stats
  const failed = suites.flatMap(specsOf).filter(spec => !spec.ok || spec.tests.some(test => test.status === 'flaky'))
  return {
    passed: expected,
    failed: unexpected + flaky + errors.length,
    skipped,
    failures: [...errors.map(error => described('outside any test', error.message)), ...failed.map(describedSpec)],
  }
}

const specsOf = suite => [...suite.specs, ...(suite.suites ?? []).flatMap(specsOf)]

/** With the end of each attached text, because CI may keep nothing but the last lines of output. */
function describedSpec({ file, title, tests }) {
  const projects = tests.map(test => test.projectName).join(', ')
  const results = tests.flatMap(test => test.results)
  const message = results.flatMap(result => result.errors.map(error => error.message)).join('\n')
  const attached = results
    .flatMap(result => result.attachments)
    .filter(({ contentType, body }) => contentType === 'text/plain' && body)
    .map(
      ({ name, body }) => `${name}: ${JSON.stringify(Buffer.from(body, 'base64').toString().slice(-attachedCharsMax))}`,
    )
  return [described(`${file} [${projects}]: ${title}`, message), ...attached].join('\n')
}

const messageCharsMax = 3_000
const attachedCharsMax = 800

const described = (name, message) => `${name}\n${stripVTControlCharacters(message ?? '').slice(0, messageCharsMax)}`
