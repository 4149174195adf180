/**
 * Finds the test files of each project of Vitest and Playwright, and selects them by tier
 * (`tiers.mjs`) and by area (`areas.mjs`).
 */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { areasOf } from './areas.mjs'
import { basic, gated } from './tiers.mjs'

export const root = join(import.meta.dirname, '../..')

/**
 * The paths below `test/` that each project runs. The group is the file's name in `tiers.mjs`.
 * @type {Record<string, RegExp>}
 */
const paths = {
  tidy: /^tidy\/(.+)\.test\.ts$/,
  unit: /^(?:unit\/|(?=golden\/|fuzz\/))(.+)\.test\.ts$/,
  conformance: /^conformance\/(.+)\.test\.ts$/,
  simulation: /^simulation\/(.+)\.test\.ts$/,
  node: /^node\/(.+)\.test\.ts$/,
  package: /^package\/(.+)\.test\.ts$/,
  browser: /^browser\/(?!demo\/)(.+)\.spec\.ts$/,
  demo: /^browser\/(demo\/.+)\.spec\.ts$/,
  firefox: /^other-browsers\/(.+)\.spec\.ts$/,
  // `room.spec.ts` starts the other engines itself.
  webkit: /^other-browsers\/(?!rooms\/room\.)(.+)\.spec\.ts$/,
  chromium: /^other-browsers\/(?!rooms\/room\.)(.+)\.spec\.ts$/,
  'apps-firefox': /^apps\/(.+)\.spec\.ts$/,
  'apps-chromium': /^apps\/(.+)\.spec\.ts$/,
}

export const projects = Object.keys(paths)

export const tiers = ['basic', 'extended']

/**
 * It enters no `node_modules`, which is large, and which another test may be installing.
 * @returns {string[]}
 */
const filesBelow = folder =>
  readdirSync(join(root, 'test', folder), { withFileTypes: true })
    .filter(({ name }) => name !== 'node_modules')
    .flatMap(entry => (entry.isDirectory() ? filesBelow(`${folder}${entry.name}/`) : `${folder}${entry.name}`))

/** Every test file, as a path below `test/`. */
export const testFiles = filesBelow('')
  .filter(path => /\.(test|spec)\.[cm]?[jt]sx?$/.test(path))
  .sort()

/** @param {string} list */
export const wordsOf = list => list.match(/\S+/g) ?? []

/** Whether a pattern of `tiers.mjs` names this file of the project. */
export const isNamedBy = (pattern, project, path) =>
  new RegExp(`^${pattern.replaceAll('*', '.*')}$`).test(paths[project].exec(path)[1])

const isListed = (list, project, path) => wordsOf(list).some(pattern => isNamedBy(pattern, project, path))

const tierOf = (project, path) => (isListed(basic[project] ?? '', project, path) ? 'basic' : 'extended')

/** Whether the gate runs this file. */
export function isGated({ project, path }) {
  const { only = '*', without = '' } = gated[project] ?? {}
  return isListed(only, project, path) && !isListed(without, project, path)
}

/**
 * The files of a project that are in one of the wanted tiers and in one of the wanted areas.
 * @param {string} project
 * @param {{ tiers?: readonly string[], areas?: readonly string[], gate?: boolean | undefined }} wanted
 *   Without areas: any file.
 */
export function filesOf(project, wanted = {}, among = testFiles) {
  const { areas = [] } = wanted
  return among
    .filter(path => paths[project].test(path) && (wanted.tiers ?? tiers).includes(tierOf(project, path)))
    .filter(path => !wanted.gate || isGated({ project, path }))
    .filter(path => areas.length === 0 || areasOf(`test/${path}`).some(area => areas.includes(area)))
}
