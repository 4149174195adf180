/**
 * Runs builds of HarmonyDB beside each other: unpacks the code of a release, and starts `serve`
 * with the application's rules in a project that has one of the builds installed.
 */
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type * as locks from '../../integrations/locks/entry.ts'
import type * as hosting from '../../platform/node/hosting/entry.ts'
import type * as simulation from '../../platform/simulation/entry.ts'
import { bundlesOf } from '../node/bundles.ts'
import { eventOf, type Listening, run, startServe, type Watched } from '../node/cli-kit.ts'
import { type Build, room } from './app.ts'
import { type Files, putFiles, readFixture } from './fixture.ts'

/** The paths of a build's entries for Node. */
export interface Entries {
  readonly index: string
  readonly cli: string
}

const modules = join(import.meta.dirname, '../../node_modules')
const unpacked = new Map<string, Entries>()

/** The code of a release takes its dependencies from this checkout. */
export function entriesOf(release: string): Entries {
  if (!unpacked.has(release)) {
    const bundles = bundlesOf(process.ppid)
    mkdirSync(bundles, { recursive: true })
    const folder = mkdtempSync(join(bundles, `${release}-`))
    // The simulator finds these files in `../node`, as it does in `dist/`.
    putFiles(join(folder, 'node'), readFixture<Files>(release, 'package'))
    writeFileSync(join(folder, 'package.json'), '{ "type": "module" }')
    unpacked.set(release, { index: join(folder, 'node/index.js'), cli: join(folder, 'node/cli.js') })
  }
  return unpacked.get(release)!
}

export const buildOf = (release: string): Promise<Build> => import(pathToFileURL(entriesOf(release).index).href)

export type HostBuild = Pick<typeof hosting, 'createHost'>

/** `harmonydb/host`, from 0.3 on. */
export const hostBuildOf = (release: string): Promise<HostBuild> =>
  import(pathToFileURL(join(dirname(entriesOf(release).index), 'host.js')).href)

export type LocksBuild = typeof locks

export const locksBuildOf = (release: string): Promise<LocksBuild> => importFrom(release, 'locks', 'index.js')

export type SimulationBuild = typeof simulation

/** `harmonydb/simulation`, from 0.8 on. */
export const simulationOf = (release: string): Promise<SimulationBuild> => importFrom(release, 'simulation', 'index.js')

/** The path of `harmonydb/cloudflare`. */
export const workerOf = (release: string): string => unpack(release, 'cloudflare', 'index.js')

const importFrom = <Module>(release: string, fixture: string, file: string): Promise<Module> =>
  import(pathToFileURL(unpack(release, fixture, file)).href)

/** Returns the file's path. The fixture has the files of the folder of that name in `dist/`. */
function unpack(release: string, fixture: string, file: string): string {
  const folder = join(dirname(entriesOf(release).index), '..', fixture)
  if (!existsSync(folder)) putFiles(folder, readFixture<Files>(release, fixture))
  return join(folder, file)
}

export type Host = Watched & Listening & { readonly guest: string }

const roomArgs = ['--dir', 'data', '--room', room.room]
const inProject = (project: string) => ({ cwd: project, env: { HARMONYDB_SECRET: room.secret } })

/** Creates the room in the project's database. */
export async function createRoom(cli: string, project: string): Promise<void> {
  const { status, err } = await run(cli, ['init', ...roomArgs], inProject(project))
  if (status !== 0) throw new Error(err)
}

/**
 * Resolves once the host is in its room. A new one creates it, unless it has `--no-bootstrap`.
 * @param project A folder with `rules.js` and `app.js`. The database is in its folder `data`.
 */
export async function startHost({ index, cli }: Entries, project: string, ...args: string[]): Promise<Host> {
  const installed = join(project, 'node_modules/harmonydb')
  rmSync(join(project, 'node_modules'), { recursive: true, force: true })
  mkdirSync(installed, { recursive: true })
  writeFileSync(join(installed, 'package.json'), '{ "type": "module", "exports": "./index.js" }')
  writeFileSync(join(installed, 'index.js'), `export * from ${JSON.stringify(pathToFileURL(index).href)}`)
  symlinkSync(join(modules, 'zod'), join(project, 'node_modules/zod'), 'junction')
  if (!existsSync(join(project, 'data')) && !args.includes('--no-bootstrap')) await createRoom(cli, project)
  const host = await startServe(cli, [...roomArgs, '--rules', 'rules.js', ...args], inProject(project))
  try {
    await host.line(line => eventOf(line, 'joined'), 'the join')
    return host as Host
  } catch (error) {
    await host.stop()
    throw error
  }
}
