/**
 * Different builds in one simulated world: this one, the real code of a release, and this one as it
 * would be with a further level.
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type SimulatedCluster, simulate } from '../../../platform/simulation/entry.ts'
import type { SimulatedProcess } from '../../../platform/simulation/process.ts'
import type { Encryption } from '../../../src/base/encryption.ts'
import { buildLevel, oldestLevel } from '../../../src/base/levels.ts'
import type { DatabaseEvent, JoinOptions, LocalCore } from '../../../src/index.ts'
import { encryptedDirectory } from '../../../src/kv/database/encryption.ts'
import { type App, collections, mutators, room } from '../../released/app.ts'
import type { Bank } from '../../released/bank.ts'
import { type Files, putFiles, readFixture } from '../../released/fixture.ts'
import { bundle } from '../../support/mutated-bundle.ts'
import * as parts from './build-parts.ts'

export type Build = typeof parts

export const thisBuild: Build = parts
export const nextLevel = buildLevel + 1

const entry = 'test/simulation/releases/build-parts.ts'
const load = (path: string) => import(pathToFileURL(path).href)

/** This build as the next release, with one more row in the table of formats. */
export const nextBuild = async (): Promise<Build> =>
  load(
    await bundle(entry, {
      file: 'src/base/levels.ts',
      edits: [
        ['export const formatLevels = {', `export const formatLevels = { next: ${nextLevel},`],
        [`buildLevel: number = ${buildLevel}`, `buildLevel = ${nextLevel}`],
        [`oldestLevel: number = ${oldestLevel}`, `oldestLevel = ${buildLevel}`],
      ],
    }),
  )

/**
 * The package exports only `openDatabase`, which runs in real time. Its chunks export what is
 * below.
 * @param preload Runs while the build can still load more of its files.
 */
export async function releasedBuild(release: string, preload?: (build: Build) => Promise<void>): Promise<Build> {
  const cache = join(import.meta.dirname, '../../../node_modules/.cache')
  mkdirSync(cache, { recursive: true })
  const folder = mkdtempSync(join(cache, `${release}-`))
  try {
    const files = readFixture<Files>(release, 'package')
    putFiles(folder, files)
    writeFileSync(join(folder, 'package.json'), '{ "type": "module" }')
    const found: Record<string, unknown> = {}
    for (const name of Object.keys(parts)) {
      const exported = new RegExp(`export\\{[^}]*\\b${name}\\b[^}]*\\}`)
      const [file] = Object.entries(files).find(([, bytes]) => exported.test(Buffer.from(bytes).toString()))!
      found[name] = (await load(join(folder, file)))[name]
    }
    await preload?.(found as Build)
    return found as Build
  } finally {
    rmSync(folder, { recursive: true })
  }
}

export interface DeviceOptions extends Partial<JoinOptions> {
  /** As the option of `openDatabase`. */
  readonly openLevelMax?: number
  readonly checkpointBytes?: number
  readonly encryption?: Encryption
}

/** A machine on which one build after the other runs, on the same disk. */
export class Device {
  readonly name: string
  readonly process: SimulatedProcess
  /** Since the last start. */
  events: DatabaseEvent[] = []
  build: Build | undefined
  private readonly cluster: SimulatedCluster
  private options: DeviceOptions
  private running: { readonly core: LocalCore; readonly db: App } | undefined

  constructor(cluster: SimulatedCluster, name: string, options: DeviceOptions) {
    this.cluster = cluster
    this.name = name
    this.options = options
    this.process = cluster.world.process(name)
  }

  get isOpen(): boolean {
    return this.running !== undefined
  }
  get db(): App {
    return this.running!.db
  }
  get core(): LocalCore {
    return this.running!.core
  }
  get status() {
    return this.db.cluster.status()
  }
  get id(): string {
    return this.status.self
  }

  async open(build: Build, options: DeviceOptions = this.options): Promise<this> {
    const { process } = this
    if (!process.running) process.restart()
    const { platform, rendezvous } = process
    const { openLevelMax: levelMax, checkpointBytes, encryption } = options
    const directory = encryption ? encryptedDirectory(process.directory, encryption) : process.directory
    const events: DatabaseEvent[] = []
    const start = async () => {
      const core = await build.openLocalCore({
        ...{ platform, directory, storageKind: 'simulation', cacheBytes: 1024 * 1024, levelMax },
        ...(checkpointBytes && { checkpointBytes }),
        rendezvous: () => [rendezvous],
      })
      core.events(event => void events.push(event))
      const layer = build.collectionLayer(collections, undefined)
      const db: App = build.createDatabase(core, undefined, { collections: layer, live: build.createLivePage })
      const outbox = await build.openFileOutbox(directory, platform.random)
      await build.openDrafts(db, { core, outbox, mutators, random: platform.random })
      return { core, db }
    }
    try {
      this.running = await this.cluster.run(start)
    } catch (error) {
      process.crash('kept')
      throw error
    }
    Object.assign(this, { build, events, options })
    return this
  }

  /** Does not advance time. */
  enter(decision: { onConflict?: 'merge' | 'discard-local' } = {}): Promise<void> {
    const { openLevelMax, checkpointBytes, encryption, ...options } = this.options
    return this.db.cluster.join({ ...room, ...options, ...decision })
  }

  async start(build: Build, options?: DeviceOptions): Promise<this> {
    await this.open(build, options)
    await this.cluster.run(this.enter())
    return this
  }

  async close(): Promise<void> {
    const { db } = this
    this.running = undefined
    await this.cluster.run(db.close())
    this.process.crash('kept')
  }

  crash(): void {
    this.running = undefined
    this.process.crash('lost')
  }

  /** What a feature of that level does before its first write. Does not advance time. */
  require(level = nextLevel): Promise<void> {
    return this.core.requireLevel(level, 10_000)
  }
}

export class MixedRoom {
  readonly cluster: SimulatedCluster
  readonly devices: Device[] = []

  constructor(seed: number) {
    this.cluster = simulate(seed)
  }

  device(options: DeviceOptions = {}): Device {
    const device = new Device(this.cluster, `d${this.devices.length}`, options)
    this.devices.push(device)
    return device
  }

  /** The first one founds the room, and leads it. */
  async start<const B extends readonly Build[]>(builds: B, options: DeviceOptions = {}) {
    const started: Device[] = []
    for (const build of builds) started.push(await this.device(options).start(build))
    return started as { -readonly [At in keyof B]: Device }
  }

  async until(what: string, isSo: () => boolean, limitMs = 90_000): Promise<void> {
    for (const endMs = this.cluster.nowMs + limitMs; !isSo(); await this.cluster.advance(50))
      if (this.cluster.nowMs > endMs) throw new Error(`not within ${limitMs} ms: ${what}`)
  }

  /**
   * Gives the device a client that calls until its database ends. @returns Counts its successes.
   */
  bankOn(device: Device, bank: Bank, pauseMs: number): () => number {
    const { db } = device
    let successes = 0
    const call = async (): Promise<void> => {
      if (!device.isOpen || device.db !== db) return
      if (await bank.step(db)) successes++
      this.cluster.world.after(pauseMs, 'the next call', () => void call())
    }
    void call()
    return () => successes
  }
}
