/**
 * How long each test file takes, by which the soak sizes its jobs. `durations.json`
 * has the seconds of the slow files, and `npm test -- --record` writes it.
 */
// @ts-check
import { readFileSync, writeFileSync } from 'node:fs'
import { filesOf, projects } from './selection.mjs'

/** @import { Job, TestFile } from './plan.mjs' */

const place = new URL('durations.json', import.meta.url)

/** @type {Record<string, number>} */
const recorded = JSON.parse(readFileSync(place, 'utf8'))

/**
 * What a file without a record counts as. Few files of Vitest are slower, and only they get one.
 */
const quickSeconds = 3
const browserSeconds = 90

/** @param {string} name */
const isInBrowser = name => name.endsWith('.spec.ts')

/** @param {TestFile} file */
export const nameOf = ({ project, path }) => `${project} ${path}`

/** @param {readonly TestFile[]} files */
const secondsOf = files =>
  files
    .map(nameOf)
    .reduce((sum, name) => sum + (recorded[name] ?? (isInBrowser(name) ? browserSeconds : quickSeconds)), 0)

/** @param {readonly { name: string, ms: number }[]} measured Other files keep their records. */
export function recordDurations(measured) {
  const all = {
    ...recorded,
    ...Object.fromEntries(measured.map(({ name, ms }) => [name, Math.max(1, Math.round(ms / 1000))])),
  }
  const names = projects.flatMap(project => filesOf(project).map(path => nameOf({ project, path })))
  const slow = names.filter(name => isInBrowser(name) || (all[name] ?? 0) > quickSeconds)
  writeFileSync(place, `${JSON.stringify(all, slow, 2)}\n`)
}

/**
 * Puts files into jobs of their parts, which come in the order of their first files.
 * @param {readonly TestFile[]} files
 * @param {readonly Job[]} parts
 * @param {number} secondsMax Of a job's files together. A slower file is a job by itself.
 */
export function batchesOf(files, parts, secondsMax) {
  const batches = parts.flatMap(part => {
    /** @type {Job[]} */
    const own = []
    for (const file of files.filter(one => part.files.includes(one))) {
      const last = own.at(-1)
      if (last !== undefined && secondsOf([...last.files, file]) <= secondsMax) last.files.push(file)
      else own.push({ ...part, name: `${part.name}-${own.length + 1}`, files: [file] })
    }
    return own
  })
  return files.flatMap(file => batches.filter(batch => batch.files[0] === file))
}
