/**
 * Runs a correct program on the release that it was written for, and on this build. The first run
 * shows that the program did work, and the second that it still does.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished, test } from 'vitest'
import * as node from '../../../platform/node/entry.ts'
import * as hosting from '../../../platform/node/hosting/entry.ts'
import { bundle } from '../../node/cli-kit.ts'
import { Site } from '../board-site.ts'
import { buildOf, type Entries, entriesOf, hostBuildOf } from '../builds.ts'

/** `harmonydb` and `harmonydb/host`. A program takes all that it calls from here. */
export type Package = typeof node & typeof hosting

export interface Setting {
  readonly harmony: Package
  /** Has an empty folder, and closes its servers and devices after the test. */
  readonly site: Site
  /** For programs that start the command line. */
  entries(): Promise<Entries>
}

const thisBuild = 'this build'

async function packageOf(build: string): Promise<Package> {
  if (build === thisBuild) return { ...node, ...hosting }
  return { ...(await buildOf(build)), ...(await hostBuildOf(build)) } as Package
}

export function testProgram(release: string, title: string, program: (setting: Setting) => Promise<void>): void {
  for (const build of [release, thisBuild])
    test(`${title}, on ${build}`, async () => {
      const site = new Site(mkdtempSync(join(tmpdir(), 'harmonydb-program-')))
      onTestFinished(async () => {
        await site.close()
        rmSync(site.folder, { recursive: true })
      })
      const entries = async () => (build === thisBuild ? bundle() : entriesOf(build))
      await program({ harmony: await packageOf(build), site, entries })
    })
}
