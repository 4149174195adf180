/**
 * Runs a correct program on the release that it was written for, and on this build. The first run
 * shows that the program did work, and the second that it still does.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import type { Manual } from '../../manual/markdown.ts'
import { type current, load, thisBuild } from '../../node/any-build.ts'
import { bundle } from '../../node/cli-kit.ts'
import { Site } from '../board-site.ts'
import { type Entries, entriesOf, type VueBuild, vueBuildOf } from '../builds.ts'
import { readFixture } from '../fixture.ts'

/** `harmonydb` and `harmonydb/host`. A program takes all that it calls from here. */
export type Package = typeof current

export interface Setting {
  readonly harmony: Package
  /** Has an empty folder, and closes its servers and devices after the test. */
  readonly site: Site
  /** For programs that start the command line. */
  entries(): Promise<Entries>
  /** `harmonydb/vue`, whose hooks also run without a page. */
  vue(): Promise<VueBuild>
}

type Program<Result> = (setting: Setting) => Promise<Result>

async function runOn<Result>(build: string, program: Program<Result>): Promise<Result> {
  const site = new Site(mkdtempSync(join(tmpdir(), 'harmonydb-program-')))
  onTestFinished(async () => {
    await site.close()
    rmSync(site.folder, { recursive: true })
  })
  const entries = async () => (build === thisBuild ? bundle() : entriesOf(build))
  const vue = () => (build === thisBuild ? import('../../../integrations/bindings/vue.ts') : vueBuildOf(build))
  return program({ harmony: await load(build), site, entries, vue })
}

export function testProgram(release: string, title: string, program: Program<void>): void {
  for (const build of [release, thisBuild]) test(`${title}, on ${build}`, () => runOn(build, program))
}

interface Correction<Result> {
  /** A page in the manual of the release. */
  readonly page: string
  /** The words of that page which the wrong result contradicts. */
  readonly promise: string
  readonly wrong: Result
  readonly right: Result
}

/** Correcting a wrong result is no break. The release's own manual must say that it was wrong. */
export function testCorrection<Result>(
  release: string,
  title: string,
  { page, promise, wrong, right }: Correction<Result>,
  program: Program<Result>,
): void {
  test(`${title}: ${release} contradicts ${page}`, async () => {
    const text = readFixture<Manual>(release, 'manual')[page]?.replace(/\s+/g, ' ')
    expect(promise.trim() !== '' && text?.includes(promise), `${page} of ${release} says "${promise}"`).toBe(true)
    expect(wrong).not.toEqual(right)
    expect(await runOn(release, program)).toEqual(wrong)
  })
  test(`${title}, on ${thisBuild}`, async () => expect(await runOn(thisBuild, program)).toEqual(right))
}
