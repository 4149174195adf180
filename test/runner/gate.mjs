/**
 * The jobs of `npm test -- --gate`, which CI runs. Some files always run (`tiers.mjs`). The time
 * that is left goes to the areas of the newest commits, so a slower machine runs fewer files.
 */
// @ts-check
import { spawnSync } from 'node:child_process'
import { areasOf } from './areas.mjs'
import { batchesOf, secondsOf } from './durations.mjs'
import { isGated, root, wordsOf } from './selection.mjs'

/** @import { Job, TestFile } from './plan.mjs' */

/** The rest of the 30 minutes is for installing browsers, and for a job that overruns. */
const endMs = 26 * 60_000
const commitsMax = 30
/** Smaller jobs would fill the time better, but each loads and optimises all code again. */
const batchSecondsMax = 200

/**
 * @param {readonly Job[]} parts With the files of both tiers.
 * @param {readonly (readonly string[])[]} commits The changed paths of each, the newest first.
 * @returns {Job[]}
 */
export function gateJobs(parts, commits = newestCommits()) {
  const always = parts.map(part => ({ ...part, files: part.files.filter(isGated) }))
  const others = parts.flatMap(({ files }) => files.filter(file => !isGated(file)))
  const batches = batchesOf(touchedBy(commits, others), parts, batchSecondsMax)
  return [
    ...always.filter(({ command, files }) => command !== undefined || files.length > 0),
    ...batches.map(job => ({ ...job, startByMs: endMs - 1000 * secondsOf(job.files) })),
  ]
}

/**
 * Changed test files come first. The others follow by the weight of the commits in their areas, per
 * second that they take. A commit weighs less if it is older, and if it touches more areas.
 * @param {readonly (readonly string[])[]} commits
 * @param {readonly TestFile[]} files
 */
function touchedBy(commits, files) {
  const changed = new Set(commits.flat())
  const touched = commits.map(paths => new Set(paths.flatMap(areasOf)))
  const ranked = files.map(file => {
    const path = `test/${file.path}`
    const own = areasOf(path)
    let weight = 0
    for (const [age, all] of touched.entries())
      if (own.some(area => all.has(area))) weight += (commits.length - age) / all.size
    return { file, isChanged: changed.has(path), worth: weight / secondsOf([file]) }
  })
  return ranked
    .filter(({ worth }) => worth > 0)
    .sort((a, b) => Number(b.isChanged) - Number(a.isChanged) || b.worth - a.worth)
    .map(({ file }) => file)
}

/** Moved files do not count: hundreds of them would hide the tests that have changed. */
export function newestCommits(cwd = root) {
  const withoutMoves = ['--find-renames', '-l0', '--diff-filter=r']
  const args = ['log', `-${commitsMax}`, '--no-merges', ...withoutMoves, '--name-only', '--format=%x00']
  const { status, stdout, stderr, error } = spawnSync('git', args, { cwd, encoding: 'utf8' })
  if (status !== 0)
    throw new Error(`--gate needs the newest commits, but git failed: ${error?.message ?? stderr.trim()}`)
  return stdout.split('\0').slice(1).map(wordsOf)
}
