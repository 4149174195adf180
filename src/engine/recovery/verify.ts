/**
 * Checks a peer's storage without changing it: both superblocks, every page, every record of the
 * log, and every committed entry of each group (`verify-group.ts`). It repairs nothing: opening the
 * store repairs what can be repaired.
 */
import { HarmonyError } from '../../base/errors.ts'
import { type ClusterId, type GroupId, type Lsn, lsn, type PeerId } from '../../base/ids.ts'
import type { Directory, LogFile, PageFile } from '../../platform.ts'
import { type DecodedSuperblock, inspectSuperblocks, type Superblock } from '../storage/page-file/superblock.ts'
import type { Position, WalRecord } from '../storage/wal/record.ts'
import { type Replayed, replayLog } from '../storage/wal/replay.ts'
import { pairsIn, type StorePair, stagedFileIn } from './files.ts'
import { group0 } from './group-replay.ts'
import { noMetadata, StoreReplay } from './store-replay.ts'
import { GroupCheck, type GroupState } from './verify-group.ts'
import { type CheckedPages, type CheckpointReport, checkPages } from './verify-pages.ts'

export interface Finding {
  /**
   * `damage`: the store cannot be trusted or opened as it is. `note`: a trace of a crash, which
   * opening repairs, or a file that was not checked.
   */
  readonly severity: 'damage' | 'note'
  readonly code: HarmonyError['code'] | undefined
  readonly message: string
}

export interface StoreReport {
  readonly findings: readonly Finding[]
  readonly peer: PeerId | undefined
  readonly cluster: ClusterId | undefined
  readonly log: {
    readonly bytes: number
    readonly records: number
    /** Offset from which the log is read. */
    readonly from: number
    readonly firstIndex: number
    readonly lastIndex: number
    readonly commit: number
  }
  /** The newest one; undefined if there is none, or if it cannot be read. */
  readonly checkpoint: CheckpointReport | undefined
  /**
   * The state after the last entry known to be committed, or that of the checkpoint if the log's
   * front was dropped.
   */
  readonly state: {
    readonly keys: number
    readonly bytes: number
    readonly fingerprint: number
    /** Transactions that wait for a decision. */
    readonly prepared: number
  }
  /** The same for every other space of the database, by the number of its group. */
  readonly spaces: readonly GroupState[]
}

/**
 * Called from time to time after the pages were read, with bytes of the log. `step` 1 of 2 reads
 * the log, 2 of 2 applies it.
 */
export type VerifyProgress = (step: 1 | 2, doneBytes: number, totalBytes: number) => void

const progressEveryBytes = 8 * 1024 * 1024
const nothing = { keys: 0, bytes: 0, fingerprint: 0, prepared: 0 }

/** Never fails: anything unreadable is a finding. The directory stays open. */
export function verifyStore(directory: Directory, progress: VerifyProgress, done: (report: StoreReport) => void): void {
  new Verification(directory, progress, done).run()
}

class Verification {
  private readonly directory: Directory
  private readonly progress: VerifyProgress
  private readonly done: (report: StoreReport) => void
  private readonly findings: Finding[] = []
  private superblock: Superblock | undefined
  private replay = new StoreReplay(noMetadata)
  private pages: CheckedPages | undefined
  private records = 0
  private logBytes = 0
  private readonly checks = new Map<GroupId, GroupCheck>()

  constructor(directory: Directory, progress: VerifyProgress, done: (report: StoreReport) => void) {
    this.directory = directory
    this.progress = progress
    this.done = done
  }

  run(): void {
    this.directory.list(names => {
      if (!names.ok) return this.end(names.error)
      const [pair] = pairsIn(names.value)
      for (const name of [pair.pages, pair.log]) {
        if (names.value.includes(name)) continue
        return this.end(new HarmonyError('CORRUPT', `the file "${name}" is missing: the store is incomplete`))
      }
      const staged = stagedFileIn(names.value)
      if (staged !== undefined)
        this.find(
          'note',
          undefined,
          `the file "${staged}" has data or conflicts of a merge, which are not counted or checked`,
        )
      this.directory.openPages(pair.pages, pages => {
        if (!pages.ok) return this.end(pages.error)
        this.superblocks(pages.value, pair)
      })
    })
  }

  private superblocks(pages: PageFile, pair: StorePair): void {
    inspectSuperblocks(pages, this.directory.encryption, blocks => {
      if (!blocks.ok) return pages.close(() => this.end(blocks.error))
      for (const block of blocks.value) if (block.state === 'refused') return pages.close(() => this.end(block.refusal))
      this.judge(blocks.value)
      const next = (): void =>
        pages.close(() => {
          this.directory.openLog(pair.log, log => {
            if (!log.ok) return this.end(log.error)
            this.log(log.value)
          })
        })
      if (this.superblock === undefined) return next()
      const damaged = (message: string, error?: HarmonyError): void =>
        this.find('damage', error?.code ?? 'CORRUPT', message)
      const noted = (message: string): void => this.find('note', undefined, message)
      checkPages(pages, this.superblock, damaged, noted, checked => {
        this.pages = checked
        this.replay = new StoreReplay(checked.metadataByGroup)
        next()
      })
    })
  }

  private judge(blocks: readonly [DecodedSuperblock, DecodedSuperblock]): void {
    const valid = blocks.flatMap(block => (block.state === 'valid' ? [block.block] : []))
    valid.sort((a, b) => b.epoch - a.epoch)
    this.superblock = valid[0]
    for (const [place, { state }] of blocks.entries()) {
      if (state === 'valid' || (state === 'empty' && valid.length > 0)) continue
      const message = `superblock ${place + 1} of 2 is ${state}`
      if (state === 'newer') this.find('damage', 'VERSION_MISMATCH', `${message} than this program`)
      else if (valid.length === 0) this.find('damage', 'CORRUPT', `${message}, and the other is not valid either`)
      else
        this.find(
          'note',
          undefined,
          `${message}: a crash in the middle of writing it, or damage; the other one is valid`,
        )
    }
  }

  private log(log: LogFile): void {
    this.logBytes = log.end - this.replay.from
    const end = (): void => log.close(() => this.end(undefined))
    let wrong = false
    const visit = (record: WalRecord, position: Position): void => {
      this.records++
      this.tell(1, position)
      const what = this.replay.visit(record, position)
      if (what === undefined || wrong) return
      wrong = true
      if (typeof what !== 'string') return this.find('damage', what.code, what.message)
      this.find('damage', 'CORRUPT', `the log record at byte ${position.lsn} is not what HarmonyDB writes: ${what}`)
    }
    this.pass(log, visit, replayed => {
      if (replayed === undefined || wrong) return end()
      const { problem } = this.replay
      if (problem !== undefined) this.find('damage', 'CORRUPT', problem)
      if (replayed.cutBytes > 0) {
        const message = `the log ends with ${replayed.cutBytes} bytes of an unfinished write, from byte ${replayed.end} on: opening cuts them`
        this.find('note', undefined, message)
      }
      this.logBytes = replayed.end - this.replay.from
      this.apply(log, end)
    })
  }

  /**
   * Reads the log again, now that it is known which entries are committed and which were replaced.
   */
  private apply(log: LogFile, end: () => void): void {
    const own = this.replay.result()
    if (own === undefined) {
      if (this.records > 0 || (this.superblock?.durableLsn ?? 0) > 0) {
        this.find('damage', 'CORRUPT', 'the log does not say which cluster it belongs to: its beginning was lost')
      }
      return end()
    }
    for (const restored of [own, ...this.replay.otherResults()]) {
      const { group } = restored
      const space = group === group0 ? '' : `space ${group}: `
      const damaged = (code: Finding['code'], message: string): void => this.find('damage', code, space + message)
      this.checks.set(group, new GroupCheck(restored, this.pages?.states.get(group), damaged))
    }
    const visit = (record: WalRecord, position: Position): void => {
      this.tell(2, position)
      if (record.type === 'entry') this.checks.get(record.group)?.visit(record, position)
    }
    this.pass(log, visit, end)
  }

  private pass(
    log: LogFile,
    visit: (record: WalRecord, position: Position) => void,
    then: (replayed: Replayed | undefined) => void,
  ): void {
    const durableMark = this.superblock?.durableLsn ?? lsn(0)
    const cipher = this.superblock?.keys?.cipher('log')
    replayLog(log, { from: this.replay.from, durableMark, cipher, visit }, replayed => {
      if (!replayed.ok) this.find('damage', replayed.error.code, replayed.error.message)
      then(replayed.ok ? replayed.value : undefined)
    })
  }

  private reportedLsn: Lsn = lsn(0)
  private tell(step: 1 | 2, { lsn: at }: Position): void {
    if (at >= this.reportedLsn && at - this.reportedLsn < progressEveryBytes) return
    this.reportedLsn = at
    this.progress(step, at - this.replay.from, this.logBytes)
  }

  private find(severity: Finding['severity'], code: Finding['code'], message: string): void {
    this.findings.push({ severity, code, message })
  }

  private end(error: HarmonyError | undefined): void {
    if (error !== undefined) this.find('damage', error.code, error.message)
    const group = this.replay.result()
    const { pages } = this
    const [own, ...spaces] = [...this.checks.values()].map(({ state }) => state)
    const { keys, bytes, fingerprint, prepared } = own ?? { ...nothing, ...pages?.checkpoint }
    this.done({
      findings: this.findings,
      peer: this.superblock?.peerId,
      cluster: group?.cluster,
      log: {
        bytes: this.logBytes,
        records: this.records,
        from: this.replay.from,
        firstIndex: (group?.log.base.index ?? 0) + 1,
        lastIndex: group?.log.lastIndex ?? 0,
        commit: group?.log.hardState.commit ?? 0,
      },
      checkpoint: pages?.checkpoint,
      state: { keys, bytes, fingerprint, prepared },
      spaces,
    })
  }
}
