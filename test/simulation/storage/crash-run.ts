/** One peer that runs a script on a simulated disk through crashes. */
import type { SimulatedProcess } from '../../../platform/simulation/process.ts'
import { World } from '../../../platform/simulation/world.ts'
import { keySuccessor } from '../../../src/base/bytes.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { decodeText, encodeText } from '../../../src/base/text.ts'
import { Lifecycle } from '../../../src/engine/cluster/lifecycle/driver.ts'
import type { Peer } from '../../../src/engine/cluster/peer.ts'
import type { WriteOp } from '../../../src/engine/raft-group/state-machine/command.ts'
import { payloadOf } from '../../../src/engine/raft-group/versioned.ts'
import { openStore } from '../../../src/engine/recovery/store.ts'
import { type StoreReport, verifyStore } from '../../../src/engine/recovery/verify.ts'
import type { EngineStatus, GroupEngine, View } from '../../../src/engine/storage/engine.ts'
import type { Directory, Result } from '../../../src/platform.ts'
import { writeOf } from '../../../tools/runs/client.ts'
import { fingerprint, inFlightMax, type Script, stateText, writesIn } from './crash-script.ts'

/** 16 frames: much less than the data. */
const cacheBytes = 16 * 1024
/** Chosen by the seed: frequent checkpoints, some, or only at closing. */
const checkpointBytes = [24 * 1024, 80 * 1024, 16 * 1024 * 1024] as const

export type Encrypt = (directory: Directory) => Directory

/**
 * A peer on a disk through several lives. Throws on every error except those that the test
 * injected.
 */
export class CrashRun {
  readonly world: World
  readonly process: SimulatedProcess
  readonly script: Script
  private readonly encrypt: Encrypt | undefined
  /** Writes that are known to have been executed, in any life. */
  acknowledged = 0
  /** Writes that were sent, in any life. */
  submitted = 0
  /** The first refusal of this life. */
  refusal: HarmonyError | undefined
  /** The store existed once. From then on it must be intact, whatever happens. */
  everOpened = false
  private readonly checkpointBytes: number
  /** Chosen by the seed: the page file is compacted now and then. */
  private readonly compacting: boolean
  private engine: GroupEngine | undefined
  private lifecycle: Lifecycle | undefined
  private peer: Peer | undefined

  /** @param encrypt For a store that is encrypted. */
  constructor(seed: number, script: Script, encrypt?: Encrypt) {
    this.encrypt = encrypt
    this.world = new World(seed)
    this.process = this.world.process('p')
    this.script = script
    this.compacting = seed % 2 === 0
    this.checkpointBytes = checkpointBytes[seed % checkpointBytes.length] as number
  }

  get operations(): number {
    return this.process.disk.operations
  }

  get powerLost(): boolean {
    return this.process.disk.powerLost
  }

  get isOpen(): boolean {
    return this.peer !== undefined
  }

  get status(): EngineStatus {
    if (this.engine === undefined) throw new Error('never opened')
    return this.engine.status()
  }

  private get directory(): Directory {
    const { directory } = this.process
    return this.encrypt?.(directory) ?? directory
  }

  /** False if the power failed, or opening was refused. */
  open(): boolean {
    const { platform } = this.process
    const { directory } = this
    const storeOptions = { directory, platform, cacheBytes }
    const opened = this.wait<Result<undefined>>('open', done =>
      openStore(storeOptions, store => {
        if (!store.ok) return done(store)
        this.everOpened = true
        this.engine = store.value.engine
        const { checkpointBytes } = this
        const onEvent = () => {}
        this.lifecycle = new Lifecycle(
          { network: undefined, platform, storeOptions, checkpointBytes, onChange: () => {}, onEvent },
          store.value,
        )
        this.peer = this.lifecycle.peer
        done({ ok: true, value: undefined })
      }),
    )
    if (opened === undefined) return false
    if (opened.ok) return true
    this.refuse(opened.error)
    return false
  }

  /**
   * Sends the writes after `submitted`, up to the end of the script or the next closing. False if
   * the power failed, or a write was refused.
   */
  write(): boolean {
    const { writes, closings } = this.script
    const { peer } = this
    if (peer === undefined) throw new Error('not open')
    let end = this.submitted + 1
    while (end < writes.length && !closings.has(end)) end++
    if (end > writes.length) return true
    let inFlight = 0
    const more = (): void => {
      while (inFlight < inFlightMax && this.submitted < end && this.refusal === undefined && !this.powerLost) {
        const n = this.submitted++
        inFlight++
        const ops = (writes[n] ?? []).map((op): WriteOp => ({ ...op, key: encodeText(op.key) }))
        peer.clients.write(writeOf(ops), 60_000, result => {
          if (this.powerLost || this.peer !== peer) return
          inFlight--
          if ('error' in result) this.refuse(result.error)
          else if (result.outcome.type !== 'committed') throw new Error(`write ${n}: ${result.outcome.type}`)
          else this.acknowledged = Math.max(this.acknowledged, n + 1)
          if (this.compacting && n % 12 === 11) this.compact(peer)
          more()
        })
      }
    }
    more()
    this.until('writes', () => inFlight === 0 || this.powerLost)
    return this.refusal === undefined && !this.powerLost
  }

  /** Closes the database cleanly, then ends the process. False if the power failed. */
  close(): boolean {
    const { lifecycle } = this
    if (lifecycle === undefined) throw new Error('not open')
    const closed = this.wait<{ error: HarmonyError | undefined }>('close', done =>
      lifecycle.close(error => done({ error })),
    )
    if (closed === undefined) return false
    if (closed.error !== undefined) this.refuse(closed.error)
    this.end('kept')
    return true
  }

  /** Ends the process in any state, and starts the next life. */
  end(cache: 'lost' | 'kept'): void {
    this.peer = undefined
    this.refusal = undefined
    this.process.crash(cache)
    this.process.disk.full = false
    this.process.restart()
  }

  /** Runs the whole script, in as many lives as it has. False as above. */
  finish(): boolean {
    for (;;) {
      if (!this.open() || !this.write() || !this.close()) return false
      if (this.submitted === this.script.writes.length) return true
    }
  }

  /** The offline check of what is on the disk. */
  check(): StoreReport {
    const report = this.wait<StoreReport>('check', done => verifyStore(this.directory, () => {}, done))
    if (report === undefined) throw new Error('the power went during a check')
    const damage = report.findings.filter(
      ({ severity, message }) => severity === 'damage' || message.includes('unreachable'),
    )
    if (damage.length > 0) throw new Error(`the check found: ${damage.map(({ message }) => message).join('; ')}`)
    return report
  }

  /**
   * The open database must hold the state after some prefix of the script that includes every
   * acknowledged write. The script continues from there. False if the power failed.
   */
  compare(): boolean {
    const state = this.readAll()
    if (state === undefined) return false
    const writes = writesIn(this.script, stateText(state), this.acknowledged, this.submitted)
    this.acknowledged = writes
    this.submitted = writes
    return true
  }

  /** One entry at a time, because the cache is small. */
  private readAll(): Map<string, string> | undefined {
    const { peer } = this
    if (peer === undefined) throw new Error('not open')
    const found = new Map<string, string>()
    let from: Uint8Array | undefined
    for (;;) {
      const at = from
      const entry = this.wait<{ key: Uint8Array; value: Uint8Array } | 'none' | HarmonyError>('a read', done =>
        peer.clients.read({ consistency: 'linearizable' }, 60_000, view => firstFrom(view, at), done),
      )
      if (entry === undefined) return undefined
      if (entry instanceof HarmonyError) throw new Error(`a read ended with ${entry.code}: ${entry.message}`)
      if (entry === 'none') return found
      found.set(decodeText(entry.key) ?? '?', fingerprint(payloadOf(entry.value)))
      from = keySuccessor(entry.key)
    }
  }

  /** Runs along with the writes. Whatever stops it stops them, too. */
  private compact(peer: Peer): void {
    peer.clients.compact(compacted => {
      if (this.powerLost || this.peer !== peer || !(compacted instanceof HarmonyError)) return
      if (compacted.code !== 'CLOSED') this.refuse(compacted)
    })
  }

  private refuse(error: HarmonyError): void {
    this.refusal ??= error
  }

  /** Undefined if the power failed. */
  private wait<T>(what: string, start: (done: (value: T) => void) => void): T | undefined {
    let answer: { value: T } | undefined
    start(value => {
      answer ??= { value }
    })
    this.until(what, () => answer !== undefined || this.powerLost)
    return this.powerLost ? undefined : answer?.value
  }

  private until(what: string, condition: () => boolean): void {
    if (!this.world.runUntil(condition, 120_000)) throw new Error(`did not end within two minutes: ${what}`)
  }
}

function firstFrom(view: View, from: Uint8Array | undefined): { key: Uint8Array; value: Uint8Array } | 'none' {
  let first: { key: Uint8Array; value: Uint8Array } | 'none' = 'none'
  view.scan(from, undefined, false, ({ key, keyBytes, value, valueFrom, valueTo }) => {
    first = { key: key.slice(0, keyBytes), value: value.slice(valueFrom, valueTo) }
    return false
  })
  return first
}
