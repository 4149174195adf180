/**
 * Crash recovery: opens a peer's files (its *store*), and rebuilds what the peer knew before it
 * stopped. A process may die at any instruction, so every start takes the same steps, whether the
 * last run ended cleanly or not.
 *
 *   file "pages"   superblock, twice   the peer's identity, the newest checkpoint, and an offset
 *                                      up to which the log is known to have been synced
 *                  checkpoint          the B-tree as it was after some entry, with metadata that
 *                                      says at which offset the log continues
 *   file "log"     write-ahead log     each group's Raft entries, term, vote and commit index
 *
 * A checkpoint never overwrites the pages of the one before, and has committed entries only. So
 * recovery only redoes; there is nothing to undo. `openStore` takes these steps:
 *
 * 1. Read the newest valid superblock, and open the checkpoint that it names (`openEngine`).
 * 2. Replay the log from the checkpoint's offset (`replayWal`). This applies nothing. It rebuilds
 *    each group's Raft state, and remembers where its entries are (`group-replay.ts`).
 * 3. Return that to the replicas (`raft-group/replica.ts`). They apply the committed entries after
 *    the checkpoint in the same way as new ones.
 *
 * For example, the power fails while entry 104 is being written:
 *
 *   checkpoint   state after entry 100
 *   log          ... | entry 101 | entry 102 | commit 102 | entry 103 | entry 1#%
 *
 * The start loads the state after 100, and applies 101 and 102. Entry 103 stays in the log until a
 * leader commits or replaces it. The last record fails its checksum, and nothing shows that it was
 * ever synced. So it is a *torn tail*, a write that this peer never acknowledged, and it is cut
 * off.
 *
 * A bad record is *damage* instead if the superblock or a later record proves that it had been
 * synced (`storage/wal/replay.ts`). Cutting there would forget acknowledged entries, or a vote. If
 * other peers have the data and can lead without it, this one keeps the damaged files, and rejoins
 * under a new id with an empty store (`replaceDamagedStore`). Otherwise opening fails with CORRUPT.
 *
 * A *torn page*, one that was half written at the crash, needs no repair. Pages are written only to
 * free space, which the last checkpoint does not refer to (`storage/page-file/page-store.ts`). If a
 * superblock is torn, its other copy counts. The start does not read the whole tree, so a page that
 * was damaged later fails its checksum only when it is read.
 *
 * An empty directory becomes a new peer in a cluster of one. See
 * docs/internals/storage.md#recovery.
 */

import { viewOf } from '../../base/bytes.ts'
import { HarmonyError } from '../../base/errors.ts'
import { hexEncode } from '../../base/hex.ts'
import { type ClusterId, clusterId, type Lsn, lsn, type PeerId } from '../../base/ids.ts'
import { randomBytes } from '../../base/random.ts'
import { damagedStorage } from '../../base/storage-errors.ts'
import type { Clock, Completion, Directory, Done, LogFile, OwnKey, PageFile, Platform, Random } from '../../platform.ts'
import { makeIdentity } from '../mesh/identity.ts'
import { membersOf } from '../raft/configuration.ts'
import type { Configuration } from '../raft/types.ts'
import { newGroup, type RestoredGroup } from '../raft-group/group-log.ts'
import { isIncoming } from '../raft-group/snapshot/incoming-file.ts'
import type { CacheBudget } from '../storage/buffer-pool/cache-budget.ts'
import type { SharedPool } from '../storage/buffer-pool/pool-memory.ts'
import { storesHistory } from '../storage/meta.ts'
import { openPagedEngine } from '../storage/open-paged-engine.ts'
import { createPageCodec } from '../storage/page-file/page-codec.ts'
import { PageStore } from '../storage/page-file/page-store.ts'
import { openSuperblock, type SuperblockStore } from '../storage/page-file/superblock.ts'
import type { PagedEngine } from '../storage/paged-engine.ts'
import type { ParallelWriter } from '../storage/threads/parallel-batch.ts'
import type { Position, WalRecord } from '../storage/wal/record.ts'
import { replayLog } from '../storage/wal/replay.ts'
import { Wal } from '../storage/wal/wal.ts'
import { probeFile } from './disk-space-probe.ts'
import { isPermanentFile, namesOutside, pairOf, pairsIn, type StorePair } from './files.ts'
import { group0, noMembers } from './group-replay.ts'
import { Groups, writeBootstrapRecord } from './groups.ts'
import { type HistoryLimit, settleHistoryLimit } from './history-limit.ts'
import { StoreReplay } from './store-replay.ts'
import { readStoredMetadata } from './stored-metadata.ts'

export interface Store {
  readonly directory: Directory
  readonly identity: OwnKey
  readonly wal: Wal
  readonly superblock: SuperblockStore
  readonly pages: PageFile
  /** The engine of group 0, in the state of the newest checkpoint. */
  readonly engine: PagedEngine
  readonly restored: RestoredGroup
  /** All groups besides group 0. */
  readonly groups: Groups
  /** Descriptions of what recovery repaired; empty if nothing was wrong. */
  readonly repairs: readonly string[]
  readonly history: HistoryLimit
  /** The number of the pair of files (`recovery/files.ts`). */
  readonly generation: number
  /** The files took the place of damaged ones, whose data the other members have. */
  readonly isReplacement: boolean
  /**
   * Names of the files that outlast every pair of files (`isPermanentFile`), as found at opening.
   */
  readonly permanentFiles?: readonly string[]
}

/** The configuration of a group whose only member is `id`. */
export const sole = (id: PeerId): Configuration => ({ voters: [id], outgoing: [], learners: [], learnersNext: [] })

export const randomId = (random: Random): string => hexEncode(randomBytes(random, 16))

export const randomUint32 = (random: Random): number => viewOf(randomBytes(random, 4)).getUint32(0)

export interface StoreOptions {
  readonly directory: Directory
  readonly platform: Pick<Platform, 'random' | 'webAssembly'> & {
    readonly clock: Pick<Clock, 'now' | 'after'>
  }
  /** Memory for pages, in bytes. */
  readonly cacheBytes: number
  /** A limit that the cache shares with those of other stores. */
  readonly cacheBudget?: CacheBudget | undefined
  /** Keep pages in memory that other threads can map. */
  readonly shared?: boolean
  /** Threads that help with large updates; they need `shared`. */
  readonly writeHelpers?: ((pool: SharedPool) => ParallelWriter) | undefined
  /**
   * Space for past versions. The store records the limit.
   * - 0 deletes them.
   * - Undefined keeps the recorded limit.
   * - Infinity is for commands that read past versions. It keeps the recorded limit too. But if
   *   that is 0, the versions that applying the log supersedes can be read until the store is
   *   closed.
   */
  readonly historyBytes?: number | undefined
  /** Fail with CORRUPT if the store is damaged, even if other members have its data. */
  readonly refuseDamaged?: boolean
  /** Asked before anything is written or removed. Opening fails with the error that it returns. */
  readonly refusalOf?: ((found: FoundStore) => HarmonyError | undefined) | undefined
}

/** What the names of the files and the superblock tell. */
export type FoundStore = Required<Pick<Store, 'permanentFiles' | 'generation' | 'superblock'>>

/**
 * Opens or creates a store. If it is damaged and the peer is a member of a cluster with others, the
 * damaged files are set aside, and the peer rejoins as a new member and receives everything from
 * the others (`repairs` says so). If opening fails, no file stays open. Errors: CORRUPT,
 * VERSION_MISMATCH, QUOTA, STORAGE_LOST; UNAUTHORIZED and VALIDATION if the key does not fit.
 */
export function openStore(options: StoreOptions, done: Completion<Store>): void {
  options.directory.list(names => {
    if (!names.ok) return done(names)
    const permanentFiles = names.value.filter(isPermanentFile)
    openNewest(options, pairsIn(names.value), names.value, opened =>
      done(opened.ok ? { ok: true, value: { ...opened.value, permanentFiles } } : opened),
    )
  })
}

/**
 * Opens a store, and gives it a new identity in one atomic write. No configuration lists the new
 * id, so no leader relies on what the old id has acknowledged. The log and the term stay. So does a
 * vote for the old id, which now counts as a vote for another peer.
 */
export function openWithNewId(options: StoreOptions, done: Completion<Store>): void {
  openStore(options, opened => {
    if (!opened.ok) return done(opened)
    const identity = makeIdentity(randomBytes(options.platform.random, 32))
    const repairs = [...opened.value.repairs, `this peer keeps its data, and rejoins as the new member ${identity.id}`]
    const store = { ...opened.value, identity, repairs }
    writeSuperblock(store, store.superblock.sharedWith, error => {
      if (error === undefined) done({ ok: true, value: store })
      else closeFiles(store, () => done({ ok: false, error }))
    })
  })
}

/**
 * Opens the first of these pairs of files (`files.ts`), or the next one if the first was never
 * finished. Reads the superblock, or writes the first one.
 */
function openNewest(
  options: StoreOptions,
  [pair, next, ...older]: readonly [StorePair, ...StorePair[]],
  names: readonly string[],
  done: Completion<Store>,
): void {
  const { directory, platform } = options
  // Files of an unfinished snapshot transfer or disk-space test: useless after a restart.
  const leftovers = names.filter(name => name === probeFile || isIncoming(name))
  directory.openPages(pair.pages, pages => {
    if (!pages.ok) return done(pages)
    const files: Closable[] = [pages.value]
    const finish = closingFailed(files, done)
    openSuperblock(pages.value, directory.encryption, opened => {
      if (!opened.ok) return finish(opened)
      const { current, store: superblock } = opened.value
      const found = { permanentFiles: names.filter(isPermanentFile), generation: pair.generation, superblock }
      const error = options.refusalOf?.(found)
      if (error !== undefined) return finish({ ok: false, error })
      const isNew = current === undefined || (current.durableLsn === 0 && current.root === undefined)
      // A crash interrupted the start of a new pair: the previous pair is the store.
      if (isNew && next !== undefined)
        return pages.value.close(() => openNewest(options, [next, ...older], names, done))
      const sharedWith = current?.sharedWith
      const end: Completion<Store> = result => {
        if (result.ok || result.error.code !== 'CORRUPT' || sharedWith === undefined || options.refuseDamaged === true)
          finish(result)
        else
          closeAll(files, () => replaceDamagedStore(options, { ...pair, superblock }, sharedWith, result.error, done))
      }
      // Opening would create an empty log, which would be in the way if the real one is put back.
      if (!isNew && !names.includes(pair.log)) return end(lost('the log is missing'))
      directory.openLog(pair.log, log => {
        if (!log.ok) return end(log)
        files.push(log.value)
        const proceed = (self: Self): void =>
          removeAll(directory, [...leftovers], error => {
            // LOCKED is harmless: an earlier peer of this process still has the file open, and
            // removes it when it closes.
            if (error !== undefined && error.code !== 'LOCKED') return finish({ ok: false, error })
            const { generation } = pair
            const isReplacement = next?.generation === generation - 1
            const store = { directory, superblock, pages: pages.value, log: log.value, generation, isReplacement }
            openEngine(options, store, self, end)
          })
        if (current !== undefined) {
          const { identitySeed, peerId, durableLsn } = current
          return proceed({ identity: { id: peerId, seed: identitySeed }, durableLsn, isNew })
        }
        createIdentity(superblock, log.value, platform.random, identity => {
          if (identity.ok) proceed({ identity: identity.value, durableLsn: lsn(0), isNew: true })
          else finish(identity)
        })
      })
    })
  })
}

interface FormerStore extends Pick<Store, 'generation' | 'superblock'> {
  readonly neverHadData?: boolean
}

/**
 * Creates an empty store in the next pair of files, with a new identity. The new peer waits for
 * admission to `cluster`; if that is undefined, it starts a cluster of its own. The damaged pair
 * stays for inspection. A pair that was set aside earlier is removed.
 * @param why The damage. Undefined: the old pair is intact, but the peer gives up its data. Then
 *   that pair is removed, and an earlier damaged pair stays, because it may be all that is left of
 *   its data.
 */
export function replaceDamagedStore(
  options: StoreOptions,
  { generation: damaged, superblock: { historyBytes }, neverHadData = false }: FormerStore,
  cluster: ClusterId | undefined,
  why: HarmonyError | undefined,
  done: Completion<Store>,
): void {
  const { directory, platform } = options
  const isReplacement = why !== undefined
  // A skipped number tells the next start that this pair does not replace a damaged one.
  const pair = pairOf(damaged + (isReplacement ? 1 : 2))
  const stays = (generation: number): boolean => (isReplacement ? generation === damaged : generation <= damaged)
  directory.list(names => {
    if (!names.ok) return done(names)
    removeAll(directory, [...namesOutside(names.value, stays)], removed => {
      if (removed !== undefined) return done({ ok: false, error: removed })
      // The log first: a pair counts once it has a page file, and a power failure may take only the
      // newer of two names (DIR2).
      directory.openLog(pair.log, log => {
        if (!log.ok) return done(log)
        const opening: Closable[] = [log.value]
        const finish = closingFailed(opening, done)
        directory.openPages(pair.pages, pages => {
          if (!pages.ok) return finish(pages)
          opening.push(pages.value)
          openSuperblock(pages.value, directory.encryption, opened => {
            if (!opened.ok) return finish(opened)
            const { store: superblock } = opened.value
            superblock.historyBytes = historyBytes
            // A damaged store may have had data even if none could be read.
            superblock.countsAsNew = neverHadData && !isReplacement
            createIdentity(superblock, log.value, platform.random, identity => {
              if (!identity.ok) return finish(identity)
              const self: Self = { identity: identity.value, durableLsn: lsn(0), isNew: true, waitsFor: cluster }
              const { generation } = pair
              const files = { directory, superblock, pages: pages.value, log: log.value, generation, isReplacement }
              const old = pairOf(damaged)
              openEngine(options, files, self, store => {
                if (!store.ok) return finish(store)
                // If the removal fails, the old files stay until this pair is found damaged.
                if (why === undefined) return removeAll(directory, [old.pages, old.log], () => finish(store), true)
                const message = `${why.message} This peer rejoins as the new member ${identity.value.id} and receives everything from the other members of its cluster; the damaged files are kept as "${old.pages}" and "${old.log}"`
                finish({ ok: true, value: { ...store.value, repairs: [message] } })
              })
            })
          })
        })
      })
    })
  })
}

type Closable = Pick<PageFile, 'close'>

/**
 * Wraps `done` so that a failure closes the files first, including those added to the list later.
 */
const closingFailed =
  (files: readonly Closable[], done: Completion<Store>): Completion<Store> =>
  result =>
    result.ok ? done(result) : closeAll(files, () => done(result))

function closeAll([file, ...others]: readonly Closable[], done: () => void): void {
  if (file === undefined) done()
  else file.close(() => closeAll(others, done))
}

function removeAll(directory: Directory, names: string[], done: Done, isReplaced = false): void {
  const name = names.pop()
  if (name === undefined) return done(undefined)
  const next: Done = error => (error === undefined ? removeAll(directory, names, done, isReplaced) : done(error))
  directory.remove(name, next, isReplaced)
}

interface Self {
  readonly identity: OwnKey
  /** The superblock records that the log was synced up to here. */
  readonly durableLsn: Lsn
  /** The log may not have its first record yet. */
  readonly isNew: boolean
  /** The cluster that a new store waits to join; undefined: it starts a cluster of its own. */
  readonly waitsFor?: ClusterId | undefined
}

interface Files extends Pick<Store, 'directory' | 'superblock' | 'pages' | 'generation' | 'isReplacement'> {
  readonly log: LogFile
}

/**
 * Generates the identity of a new store, and writes it before any log record. So a crash leaves a
 * store that is still new, and a log with records but no identity proves that the page file was
 * lost.
 */
function createIdentity(superblock: SuperblockStore, log: LogFile, random: Random, done: Completion<OwnKey>): void {
  let records = 0
  const visit = (): void => void records++
  const cipher = superblock.keys?.cipher('log')
  replayLog(log, { from: lsn(0), durableMark: lsn(0), cipher, visit }, replayed => {
    if (!replayed.ok) return done(replayed)
    if (records > 0) return done(lost('the page file is empty, but the log is not'))
    const seed = randomBytes(random, 32)
    const identity = makeIdentity(seed)
    superblock.write({ identitySeed: seed, peerId: identity.id, durableLsn: lsn(0), clean: false }, error => {
      done(error === undefined ? { ok: true, value: identity } : { ok: false, error })
    })
  })
}

function lost(what: string): { readonly ok: false; readonly error: HarmonyError } {
  return { ok: false, error: damagedStorage(`${what}: it was lost or replaced`) }
}

/**
 * Opens the newest checkpoint, which has the offset to replay the log from, then replays the log.
 */
function openEngine(options: StoreOptions, files: Files, self: Self, done: Completion<Store>): void {
  const { platform, cacheBytes, cacheBudget, shared = false, writeHelpers, historyBytes } = options
  const codec = createPageCodec(platform.webAssembly)
  PageStore.open(files.pages, files.superblock, { codec }, store => {
    if (!store.ok) return done(store)
    const { clock } = platform
    settleHistoryLimit(files.superblock, historyBytes, storesHistory(store.value.checkpoint?.meta), limit => {
      if (!limit.ok) return done(limit)
      const history = limit.value
      const engineOptions = {
        opened: store.value,
        cacheBytes,
        cacheBudget,
        shared,
        writeHelpers,
        historyBytes: history.bytes,
        clock,
      }
      openPagedEngine(engineOptions, engine => {
        if (!engine.ok) return done(engine)
        replayOn(engine.value, options, { ...files, history }, self, opened => {
          if (!opened.ok) engine.value.close()
          done(opened)
        })
      })
    })
  })
}

/**
 * Replays the log on top of the opened checkpoint, and opens the groups that it finds. A new store
 * gets its first record here.
 */
function replayOn(
  engine: PagedEngine,
  options: StoreOptions,
  files: Files & Pick<Store, 'history'>,
  self: Self,
  done: Completion<Store>,
): void {
  const { superblock, isReplacement } = files
  const hasGroups = superblock.current?.hasGroups === true
  readStoredMetadata(engine, hasGroups, metadataByGroup => {
    if (!metadataByGroup.ok) return done(metadataByGroup)
    const replay = new StoreReplay(metadataByGroup.value)
    replayWal(files, replay, self.durableLsn, replayed => {
      if (!replayed.ok) return done(replayed)
      const { identity } = self
      const { wal } = replayed.value
      const groups = new Groups({ engine, superblock, wal })
      const opened = { ...files, identity, engine, groups, ...replayed.value }
      const restored = replay.result()
      const finish = (): void => {
        if (restored !== undefined && isForgotten(restored, isReplacement, options)) {
          superblock.writeHome(0, error => {
            if (error === undefined) bootstrap(opened, undefined, options.platform.random, done)
            else done({ ok: false, error })
          })
        } else if (restored !== undefined) done({ ok: true, value: { ...opened, restored } })
        else if (self.isNew) bootstrap(opened, self.waitsFor, options.platform.random, done)
        else done(lost('the log is empty, but the superblock records one'))
      }
      const others = replay.otherResults()
      if (!hasGroups) {
        return others.length === 0 ? finish() : done(lost('the superblock does not know the spaces in the log'))
      }
      groups.open(others, metadataByGroup.value.parts, error =>
        error === undefined ? finish() : done({ ok: false, error }),
      )
    })
  })
}

interface ReplayedWal extends Pick<Store, 'wal' | 'repairs'> {}

/**
 * Passes every record to `replay`, and cuts off a torn tail. A record that has a valid checksum but
 * cannot follow the earlier ones is damage.
 */
function replayWal(
  { log, superblock }: Files,
  replay: StoreReplay,
  durableMark: Lsn,
  done: Completion<ReplayedWal>,
): void {
  let damage: HarmonyError | undefined
  const visit = (record: WalRecord, position: Position): void => {
    const wrong = damage === undefined ? replay.visit(record, position) : undefined
    if (wrong === undefined) return
    damage =
      typeof wrong !== 'string'
        ? wrong
        : new HarmonyError('CORRUPT', `the log record at ${position.lsn} is not what HarmonyDB writes: ${wrong}`)
  }
  const cipher = superblock.keys?.cipher('log')
  const beforeSync = superblock.makeDurable.bind(superblock)
  Wal.open(log, { from: replay.from, durableMark, cipher, visit, beforeSync }, opened => {
    if (!opened.ok) return done(opened)
    if (damage !== undefined) return done({ ok: false, error: damage })
    if (replay.problem !== undefined) return done(lost(replay.problem))
    const { wal, cutBytes, cutFrom } = opened.value
    const cut = `cut ${cutBytes} bytes of an unfinished write from the end of the log, at offset ${cutFrom}`
    done({ ok: true, value: { wal, repairs: cutBytes === 0 ? [] : [cut] } })
  })
}

/**
 * True for a peer that has waited to join a cluster without ever hearing from it. That cluster may
 * be gone, so the peer starts one of its own. The replacement of a damaged store keeps waiting,
 * because that cluster has the data that this peer once had.
 */
const isForgotten = ({ log }: RestoredGroup, isReplacement: boolean, { refuseDamaged }: StoreOptions): boolean =>
  refuseDamaged !== true &&
  !isReplacement &&
  log.lastIndex === 0 &&
  log.hardState.term === 0 &&
  membersOf(log.base.configuration).length === 0

/**
 * Writes the bootstrap record of group 0: for a cluster of one, or without members if the peer
 * waits to join `waitsFor`. Then records in the superblock that the log exists, so that a log that
 * is lost later is not mistaken for one that never existed.
 */
function bootstrap(
  opened: Omit<Store, 'restored'>,
  waitsFor: ClusterId | undefined,
  random: Random,
  done: Completion<Store>,
): void {
  const { identity, wal } = opened
  // The store follows an earlier one, but counts as new: a cluster of its own answers reads at
  // once, so its readers see that it is empty.
  if (waitsFor === undefined && opened.generation > 1) opened.superblock.countsAsNew = true
  const cluster = waitsFor ?? clusterId(randomId(random))
  const initialConfiguration = waitsFor === undefined ? sole(identity.id) : noMembers
  const { lsn: from } = writeBootstrapRecord(wal, group0, cluster, initialConfiguration)
  wal.flush(failed => {
    if (failed !== undefined) return done({ ok: false, error: failed })
    writeSuperblock(opened, undefined, unmarked => {
      if (unmarked !== undefined) done({ ok: false, error: unmarked })
      else
        done({ ok: true, value: { ...opened, restored: { ...newGroup(group0, cluster, initialConfiguration), from } } })
    })
  })
}

/**
 * Records for the next start: the peer's identity, how far its log is durable, and the cluster that
 * it shares with others.
 */
export function writeSuperblock(
  store: Omit<Store, 'restored'>,
  sharedWith: ClusterId | undefined,
  done: Done,
  clean = false,
): void {
  const { seed: identitySeed, id } = store.identity
  store.superblock.write({ identitySeed, peerId: id, durableLsn: store.wal.durableLsn, clean, sharedWith }, done)
}

/** Closes the files, whatever state they are in, but not the directory. */
export function closeFiles(store: Store, done: () => void): void {
  store.engine.close()
  store.wal.close(() => store.pages.close(() => done()))
}

/** Another process owns the store now: closes the files without a write. The peer has stopped. */
export function abandonStore(store: Store): void {
  store.engine.close()
  store.directory.close(() => {})
}

/**
 * Records how far the log must be intact, then closes everything in order. A store that was only
 * read stays as it was.
 */
export function closeStore(store: Store, done: Done): void {
  store.engine.close()
  store.wal.dropOptional()
  store.wal.flush(flushed => {
    const finish = (first: HarmonyError | undefined): void =>
      store.wal.close(() => store.pages.close(() => store.directory.close(last => done(first ?? last))))
    if (flushed !== undefined || store.superblock.isClosedAt(store.wal.durableLsn)) finish(flushed)
    else writeSuperblock(store, store.superblock.sharedWith, finish, true)
  })
}
