/**
 * Appends to `arguments.txt` what it lacks: the cases of the last release in `test/released`.
 * It changes no recorded line.
 *
 *   node test/golden/drafts/record.mjs
 */
import { appendFileSync, rmSync } from 'node:fs'

const { decodeArgument } = await import('../../../src/app/drafts/format/arguments.ts')
const { bundlesOf } = await import('../../node/bundles.ts')
const { buildOf, hostBuildOf } = await import('../../released/builds.ts')
const { lastRelease: release } = await import('../../released/fixture.ts')
const { releasedBuild } = await import('../../simulation/releases/mixed-builds.ts')
const { goldenDrafts, goldenFile } = await import('./arguments.ts')
const { casesOf } = await import('./cases.ts')
const { sentBy } = await import('./guest.ts')
const { preload, textOf, writtenBy } = await import('./play.ts')

const recorded = goldenDrafts()

function append(title, drafts) {
  const lines = drafts.flatMap(({ id, mutator, bytes }) => [
    [release, title, id, mutator, Buffer.from(bytes).toString('hex')].join(' | '),
    `    ${textOf(decodeArgument(bytes))}`,
  ])
  appendFileSync(goldenFile, `\n${lines.join('\n')}\n`)
  console.log(release, title)
}

const has = title => recorded.some(one => one.release === release && one.title === title)
const build = await releasedBuild(release, preload)
for (const [title, one] of casesOf(release)) if (!has(title)) append(title, await writtenBy(build, one))
if (!has('message 1 of a guest')) {
  const sent = await sentBy({ ...(await buildOf(release)), ...(await hostBuildOf(release)) })
  for (const [at, one] of sent.entries()) append(`message ${at + 1} of a guest`, [one])
}
rmSync(bundlesOf(process.ppid), { recursive: true, force: true })
