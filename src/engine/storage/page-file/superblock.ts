/**
 * The superblock: the fixed place at the start of the page file from which everything else is
 * found. It has the peer's identity, the root of the newest checkpoint, and how far the log was
 * durable.
 *
 * There are two copies, which are written in turn, so a crash during one write leaves the other
 * intact. The valid one with the higher epoch counts. They are 4096 bytes apart, or one sector if
 * sectors are larger; nothing else is stored in the space that they take.
 *
 * Format: 256 bytes, the rest of the sector zeros; integers little-endian:
 *    0   8  magic "Harmony\n"
 *    8   2  format version: 3, or 4 once the store has had rows or records of other groups than
 *           group 0, which version 3 would not expect (1 had zeros from byte 88, 2 from byte 108)
 *   10   2  the highest level that the log has had (`base/levels.ts`), less one. Builds without
 *           levels read it as a part of the version, and so refuse the store
 *   12   4  CRC-32C of the 256 bytes with zeros here
 *   16   8  epoch: 1 for the first ever written, one more each time
 *   24   4  page size in bytes, chosen when the file was made
 *   28   1  1: the peer closed in order and wrote nothing since; else 0
 *   29   1  1: the peer's history has forked from that of its room; releases up to 0.3 write 0
 *   30   1  1: the store has replaced another one, but counts as new; releases up to 0.4 write 0
 *   31   1  zero
 *   32  32  seed of the peer's Ed25519 key
 *   64  16  peer id
 *   80   8  the write-ahead log had been durable up to here
 *   88   8  number of checkpoints that the page store has finished;
 *           0: it has no pages yet, then the next three fields are zeros
 *   96   4  root of the page store: its first sector,
 * 100   4  its length in sectors,
 * 104   4  its CRC-32C
 * 108   4  sector size in bytes, for the two fields above and everywhere in the page store
 * 112  16  cluster of which this peer is a member with others;
 *           zeros: none, or written before this field existed
 * 128   4  the room of the peer's cluster (`cluster/lifecycle/home.ts`);
 *           0: none, or last written by a version that does not know this field
 * 132   1  1: the next field is set; 0: last written by a version that does not know it
 * 133   8  space for past versions in bytes, as f64 (`recovery/history-limit.ts`)
 * 141 115  zeros
 *
 * Format 5 is that of an encrypted store: see `encrypted-superblock.ts`.
 *
 * A later version must keep bytes 0…15 and the length that the checksum covers, so that this one
 * can tell "newer" from "damaged".
 */
import * as advice from '../../../base/advice.ts'
import { assert } from '../../../base/assert.ts'
import { ByteReader, ByteWriter } from '../../../base/byte-codec.ts'
import { copyBytes, equalBytes, viewOf } from '../../../base/bytes.ts'
import { crc32c } from '../../../base/checksum.ts'
import { type Encryption, encryptedFormat, type StoreKeys } from '../../../base/encryption.ts'
import { HarmonyError } from '../../../base/errors.ts'
import { type ClusterId, clusterId, type Lsn, lsn, type PeerId, peerId } from '../../../base/ids.ts'
import { buildLevel } from '../../../base/levels.ts'
import { damagedStorage } from '../../../base/storage-errors.ts'
import type { Completion, Done, PageFile } from '../../../platform.ts'

export interface SuperblockFields {
  /** 32 bytes. */
  readonly identitySeed: Uint8Array
  readonly peerId: PeerId
  readonly durableLsn: Lsn
  readonly clean: boolean
  /** The other members of this cluster have this store's data too, should it be damaged. */
  readonly sharedWith?: ClusterId | undefined
}

/** Location of the page store's newest finished checkpoint (`storage/page-file/page-store.ts`). */
export interface PageRoot {
  /** 1 for the first checkpoint, one more each time. */
  readonly checkpoint: number
  readonly sector: number
  readonly sectors: number
  readonly crc: number
}

export interface Superblock extends SuperblockFields {
  readonly epoch: number
  readonly pageBytes: number
  /** Undefined: not recorded (formats 1 and 2). */
  readonly sectorBytes: number | undefined
  /** Undefined: no checkpoint was ever finished. */
  readonly root?: PageRoot
  /** The store has, or had, other groups than group 0. */
  readonly hasGroups?: boolean
  /** See `SuperblockStore.markForked`. */
  readonly isForked?: true
  /** See `SuperblockStore.countsAsNew`. */
  readonly countsAsNew?: true
  /** Undefined: 1. */
  readonly level?: number
  /** The room of the peer's cluster (`cluster/lifecycle/home.ts`). Undefined: not known. */
  readonly home?: number
  /** Space for past versions. Undefined: not recorded. */
  readonly historyBytes?: number
  /** Undefined: the store is not encrypted. */
  readonly keys?: StoreKeys
}

export interface OpenedSuperblock {
  /** Undefined: the file is new. */
  readonly current: Superblock | undefined
  readonly store: SuperblockStore
}

const magic = new Uint8Array([0x48, 0x61, 0x72, 0x6d, 0x6f, 0x6e, 0x79, 0x0a])
const version = 4
/** Written while there is only group 0. */
const versionSingle = 3
const blockBytes = 256
const levelAt = 10
/** Extents store the checkpoint's number in 32 bits. */
export const checkpointMax = 0xffff_ffff

const strideBytes = (pages: PageFile): number => Math.max(4096, pages.sectorBytes)
/** Everything before this offset belongs to the superblocks. */
export const superblocksBytes = (pages: PageFile): number => 2 * strideBytes(pages)
/** One superblock is written and read in whole sectors. */
const extentBytes = (pages: PageFile): number => Math.ceil(blockBytes / pages.sectorBytes) * pages.sectorBytes

/**
 * Errors: CORRUPT, VERSION_MISMATCH, UNAUTHORIZED and VALIDATION if the key does not fit, and those
 * of the page file, which then stays open.
 * @param encryption That of the directory. A new store will be encrypted if there is one.
 */
export function openSuperblock(
  pages: PageFile,
  encryption: Encryption | undefined,
  done: Completion<OpenedSuperblock>,
): void {
  pages.read(0, extentBytes(pages), first => {
    if (!first.ok) return done(first)
    pages.read(strideBytes(pages), extentBytes(pages), second => {
      if (!second.ok) return done(second)
      const slots = [decodeSuperblock(first.value, encryption), decodeSuperblock(second.value, encryption)] as const
      const chosen = choose(slots, pages)
      if (chosen.error !== undefined) return done({ ok: false, error: chosen.error })
      const { slot, current } = chosen
      const keys = current === undefined ? encryption?.keys() : current.keys
      const store = new SuperblockStore(pages, slot, current, keys, pages.bytes === 0)
      const finish: Done = error =>
        done(error === undefined ? { ok: true, value: { current, store } } : { ok: false, error })
      if (current?.clean === true && agree(slots)) finish(undefined)
      else store.makeDurable(finish)
    })
  })
}

/**
 * Whether both blocks are valid and say the same, apart from the epoch, `clean` and the end of the
 * log. The older one is durable, so nothing depends on the newer one until the next write.
 */
function agree(slots: readonly [DecodedSuperblock, DecodedSuperblock]): boolean {
  const [a, b] = slots.map(slot => {
    if (slot.state !== 'valid' || slot.block.durableLsn === 0) return undefined
    const { keys: _, ...fields } = slot.block
    return encodeSuperblock({ ...fields, epoch: 1, clean: false, durableLsn: lsn(0) })
  })
  return a !== undefined && b !== undefined && equalBytes(a, b)
}

/**
 * Decodes both places without changing anything, for a check of the file. Errors: those of the page
 * file.
 */
export function inspectSuperblocks(
  pages: PageFile,
  encryption: Encryption | undefined,
  done: Completion<readonly [DecodedSuperblock, DecodedSuperblock]>,
): void {
  pages.read(0, extentBytes(pages), first => {
    if (!first.ok) return done(first)
    pages.read(strideBytes(pages), extentBytes(pages), second => {
      if (!second.ok) return done(second)
      done({ ok: true, value: [decodeSuperblock(first.value, encryption), decodeSuperblock(second.value, encryption)] })
    })
  })
}

export type DecodedSuperblock =
  | { readonly state: 'valid'; readonly block: Superblock }
  /**
   * `empty`: zeros. `foreign`: another magic. `damaged`: the magic is right, but the checksum or a
   * value is wrong.
   */
  | { readonly state: 'empty' | 'foreign' | 'damaged' | 'newer' }
  /** The key that was given, or its absence, does not fit. */
  | { readonly state: 'refused'; readonly refusal: HarmonyError }

/** Never throws. Ignores `bytes` after the first 256. */
export function decodeSuperblock(bytes: Uint8Array, encryption?: Encryption): DecodedSuperblock {
  if (bytes.length < blockBytes) return { state: 'foreign' }
  const block = bytes.subarray(0, blockBytes)
  if (block.every(byte => byte === 0)) return { state: 'empty' }
  if (!magic.every((byte, i) => block[i] === byte)) return { state: 'foreign' }
  const reader = new ByteReader(block, magic.length)
  reader.u16()
  const level = reader.u16() + 1
  if (reader.u32() !== blockCrc(block)) return { state: 'damaged' }
  if (level > buildLevel) return { state: 'newer' }
  const found = decodeContent(copyBytes(block).fill(0, levelAt, levelAt + 2), encryption)
  return found.state === 'valid' && level > 1 ? { state: 'valid', block: { ...found.block, level } } : found
}

/** @param block With zeros for the level, as it was sealed. */
function decodeContent(block: Uint8Array, encryption: Encryption | undefined): DecodedSuperblock {
  const reader = new ByteReader(block, magic.length)
  const writtenVersion = reader.u32()
  reader.u32()
  if (writtenVersion === encryptedFormat) return decrypted(block, encryption)
  if (writtenVersion < 1 || writtenVersion > version) {
    return { state: writtenVersion > version ? 'newer' : 'damaged' }
  }
  if (encryption !== undefined) return { state: 'refused', refusal: encryption.notEncrypted() }
  return decodeFields(reader, writtenVersion)
}

function decrypted(block: Uint8Array, encryption: Encryption | undefined): DecodedSuperblock {
  const opened = encryption?.openBlock(block)
  if (opened === undefined) {
    if (encryption !== undefined) return { state: 'damaged' }
    const message = `this database is encrypted: ${advice.needsKey}`
    return { state: 'refused', refusal: new HarmonyError('UNAUTHORIZED', message) }
  }
  if ('refusal' in opened) return { state: 'refused', refusal: opened.refusal }
  const reader = new ByteReader(opened.content)
  const found = decodeFields(reader, reader.u32())
  return found.state === 'valid' ? { state: 'valid', block: { ...found.block, keys: opened.keys } } : found
}

function decodeFields(reader: ByteReader, writtenVersion: number): DecodedSuperblock {
  const epoch = reader.u64()
  const pageBytes = reader.u32()
  const clean = reader.bool()
  const fork = reader.u8() === 1 ? ({ isForked: true } as const) : undefined
  const asNew = reader.u8() === 1 ? ({ countsAsNew: true } as const) : undefined
  reader.raw(1)
  const identitySeed = copyBytes(reader.raw(32))
  const id = peerId(reader.id128())
  const durableLsn = lsn(reader.u64())
  const root = writtenVersion === 1 ? undefined : decodeRoot(reader)
  const sectorBytes = writtenVersion < 3 ? undefined : reader.u32()
  const sharedWith = writtenVersion < 3 ? noCluster : reader.id128()
  const home = writtenVersion < 3 ? 0 : reader.u32()
  const history = writtenVersion >= 3 && reader.bool() ? { historyBytes: reader.f64() } : undefined
  if (history !== undefined && !(history.historyBytes >= 0)) reader.fail()
  if (reader.failed || epoch === 0 || pageBytes === 0 || sectorBytes === 0) return { state: 'damaged' }
  const optional = { ...history, ...fork, ...asNew }
  const known = { epoch, pageBytes, sectorBytes, clean, identitySeed, peerId: id, durableLsn, ...optional }
  const base = home === 0 ? known : { ...known, home }
  const single = sharedWith === noCluster ? base : { ...base, sharedWith: clusterId(sharedWith) }
  const found = writtenVersion === version ? { ...single, hasGroups: true } : single
  return { state: 'valid', block: root === undefined ? found : { ...found, root } }
}

function decodeRoot(reader: ByteReader): PageRoot | undefined {
  const checkpoint = reader.u64()
  const root = { checkpoint, sector: reader.u32(), sectors: reader.u32(), crc: reader.u32() }
  if (checkpoint === 0) return undefined
  if (checkpoint > checkpointMax || root.sector === 0 || root.sectors === 0) reader.fail()
  return root
}

const noCluster = '0'.repeat(32)
const noRoot: PageRoot = { checkpoint: 0, sector: 0, sectors: 0, crc: 0 }

export function encodeSuperblock(block: Superblock): Uint8Array {
  const writer = new ByteWriter(blockBytes)
  const written = block.hasGroups === true ? version : versionSingle
  writer.raw(magic).u32(written).u32(0).u64(block.epoch).u32(block.pageBytes).bool(block.clean)
  writer.bool(block.isForked === true)
  writer.bool(block.countsAsNew === true).u8(0)
  writer.raw(block.identitySeed).id128(block.peerId).u64(block.durableLsn)
  const { checkpoint, sector, sectors, crc } = block.root ?? noRoot
  writer
    .u64(checkpoint)
    .u32(sector)
    .u32(sectors)
    .u32(crc)
    .u32(block.sectorBytes ?? 0)
    .id128(block.sharedWith ?? noCluster)
    .u32(block.home ?? 0)
  if (block.historyBytes !== undefined) writer.bool(true).f64(block.historyBytes)
  writer.raw(new Uint8Array(blockBytes - writer.length))
  const bytes = writer.finish()
  block.keys?.sealBlock(bytes)
  viewOf(bytes).setUint16(levelAt, (block.level ?? 1) - 1, true)
  viewOf(bytes).setUint32(12, blockCrc(bytes), true)
  return bytes
}

interface Choice {
  readonly slot: 0 | 1
  readonly current: Superblock | undefined
  readonly error?: HarmonyError
}

function choose(slots: readonly [DecodedSuperblock, DecodedSuperblock], pages: PageFile): Choice {
  const [a, b] = slots
  if (a.state === 'refused') return refuse(a.refusal)
  if (b.state === 'refused') return refuse(b.refusal)
  if (a.state === 'newer' || b.state === 'newer') {
    return refuse(
      new HarmonyError('VERSION_MISMATCH', 'this store was written by a newer version of HarmonyDB: upgrade this one'),
    )
  }
  if (a.state === 'valid' && b.state === 'valid') {
    return a.block.epoch >= b.block.epoch ? { slot: 0, current: a.block } : { slot: 1, current: b.block }
  }
  if (a.state === 'valid') return { slot: 0, current: alone(a.block, b) }
  if (b.state === 'valid') return { slot: 1, current: alone(b.block, a) }
  if (a.state === 'empty' && b.state === 'empty') {
    // A crash before the first sync may leave zeros of some length; data further on is evidence of
    // a store.
    if (pages.bytes <= 2 * strideBytes(pages)) return { slot: 1, current: undefined }
    return refuse(damagedStorage('both superblocks are missing, but data follow them'))
  }
  if (a.state === 'foreign' && b.state !== 'damaged') return refuse(damagedStorage('this is not a HarmonyDB file'))
  return refuse(damagedStorage(`no superblock is valid: ${stateText(a)}, ${stateText(b)}`))
}

/** The only valid block. A damaged other one may have been newer, so `clean` cannot be trusted. */
function alone(block: Superblock, other: DecodedSuperblock): Superblock {
  return other.state === 'empty' ? block : { ...block, clean: false }
}

const refuse = (error: HarmonyError): Choice => ({ slot: 0, current: undefined, error })
const stateText = (slot: DecodedSuperblock): string => (slot.state === 'foreign' ? 'overwritten' : slot.state)

function blockCrc(block: Uint8Array): number {
  const before = crc32c(block, 0, 0, 12)
  return crc32c(block, crc32c(new Uint8Array(4), before), 16, blockBytes)
}

/** An undefined part stays as it is in the newest block. */
interface Write {
  readonly fields: SuperblockFields | undefined
  readonly root: PageRoot | undefined
  readonly dones: Done[]
}

/**
 * Writes one block at a time and merges the writes that wait, the newest of each kind. After a
 * failure every call completes with that error. The identity's fields and the page store's root
 * have different owners and do not affect each other.
 */
export class SuperblockStore {
  /** Undefined: the store is not encrypted. */
  readonly keys: StoreKeys | undefined
  /** Written with the next block. Undefined: not recorded. */
  historyBytes: number | undefined
  /**
   * The store has replaced another one, but its readers expect no data of that one, so it may serve
   * local reads as a new store does (SHOWN3 in `cluster/group.ts`). Written with the next block.
   */
  countsAsNew: boolean
  private readonly pages: PageFile
  private slot: 0 | 1
  private block: Superblock | undefined
  private active: Write | undefined
  private next: Write | undefined
  private failure: HarmonyError | undefined
  private newestSharedWith: ClusterId | undefined
  private newestHome: number
  private admitsGroups: boolean
  private level: number
  private forkedPeer: PeerId | undefined
  /** What was found in the file is known to be durable. */
  private isDurable: boolean

  constructor(pages: PageFile, slot: 0 | 1, current: Superblock | undefined, keys = current?.keys, isDurable = true) {
    this.isDurable = isDurable
    this.keys = keys
    this.pages = pages
    this.slot = slot
    this.block = current
    this.newestSharedWith = current?.sharedWith
    this.newestHome = current?.home ?? 0
    this.historyBytes = current?.historyBytes
    this.countsAsNew = current?.countsAsNew === true
    this.admitsGroups = current?.hasGroups === true
    this.level = current?.level ?? 1
    this.forkedPeer = current?.isForked && current.peerId
  }

  /**
   * Makes durable what was found in the file. The chosen block may be only in the system's cache,
   * and the next write replaces the other one. A store that was closed in order does this before
   * its first write, and any other when it is opened.
   */
  makeDurable(done: Done): void {
    if (this.isDurable) return done(undefined)
    const { pages } = this
    if (this.block !== undefined) pages.rewrite(this.slot * strideBytes(pages), extentBytes(pages))
    pages.sync(error => {
      if (error === undefined) this.isDurable = true
      else this.failure ??= error
      done(error)
    })
  }

  /** The newest block says that the peer closed in order with its log at this offset. */
  isClosedAt(durableLsn: Lsn): boolean {
    const { block, active, failure } = this
    return active === undefined && failure === undefined && block?.clean === true && block.durableLsn === durableLsn
  }

  /** Builds below this level refuse the store once this completes. The level never falls. */
  admitLevel(level: number, done: Done): void {
    if (level <= this.level) return done(undefined)
    this.level = level
    this.rewrite(done)
  }

  /**
   * Other groups than group 0 may write to the store once this completes. The superblock then
   * says so. Call it only after the first `write`.
   */
  admitGroups(done: Done): void {
    if (this.block?.hasGroups === true) return done(undefined)
    this.admitsGroups = true
    this.rewrite(done)
  }

  /** From the last call of `write`, whether durable or not. */
  get sharedWith(): ClusterId | undefined {
    return this.newestSharedWith
  }

  /** From the last call of `writeHome`, whether durable or not; 0: not known. */
  get home(): number {
    return this.newestHome
  }

  /** Keeps all other fields. Call it only after the first `write`. */
  writeHome(home: number, done: Done): void {
    this.newestHome = home
    this.rewrite(done)
  }

  /**
   * Records that this peer has data which its room lacks, so no other member could replace them.
   * The flag ends with the peer's identity.
   */
  markForked(done: Done): void {
    const { block } = this
    assert(block !== undefined, 'a superblock begins with an identity')
    this.forkedPeer = block.peerId
    this.write({ ...block, clean: false, sharedWith: undefined }, done)
  }

  /** Makes the values of this object durable. Call it only after the first `write`. */
  rewrite(done: Done): void {
    this.enqueue({ fields: undefined, root: undefined, dones: [done] })
  }

  /** The sector size in which the page store counts. */
  get sectorBytes(): number {
    const { block, pages } = this
    if (block === undefined) return pages.sectorBytes
    return block.sectorBytes ?? pages.sectorBytesOnce ?? pages.sectorBytes
  }

  /** The newest durable block. */
  get current(): Superblock | undefined {
    return this.block
  }

  /**
   * Completes when the block is durable; it is then the newest, whatever happens. Keeps the root.
   */
  write(fields: SuperblockFields, done: Done): void {
    this.newestSharedWith = fields.sharedWith
    this.enqueue({ fields, root: undefined, dones: [done] })
  }

  /**
   * Completes when the block is durable. Everything that `root` reaches must be durable already.
   * Keeps the other fields, except that `clean` becomes false unless a merged `write` says
   * otherwise: the peer has written something. Call it only after the first `write`.
   */
  writeRoot(root: PageRoot, done: Done): void {
    assert(this.block !== undefined || this.active !== undefined, 'a superblock begins with an identity')
    this.enqueue({ fields: undefined, root, dones: [done] })
  }

  private enqueue(write: Write): void {
    if (this.active === undefined) {
      this.active = write
      this.start(write)
    } else {
      const { next } = this
      this.next = {
        fields: write.fields ?? next?.fields,
        root: write.root ?? next?.root,
        dones: [...(next?.dones ?? []), ...write.dones],
      }
    }
  }

  private start(write: Write): void {
    if (this.failure !== undefined) return this.finish(write, this.failure)
    if (!this.isDurable) return this.makeDurable(() => this.start(write))
    const fields = write.fields ?? this.block
    assert(fields !== undefined, 'a superblock begins with an identity')
    const root = write.root ?? this.block?.root
    const block: Superblock = {
      identitySeed: copyBytes(fields.identitySeed),
      peerId: fields.peerId,
      durableLsn: fields.durableLsn,
      clean: write.fields?.clean ?? false,
      epoch: (this.block?.epoch ?? 0) + 1,
      pageBytes: this.block?.pageBytes ?? this.pages.pageBytesPreferred,
      sectorBytes: this.sectorBytes,
      ...(fields.sharedWith === undefined ? {} : { sharedWith: fields.sharedWith }),
      ...(root === undefined ? {} : { root }),
      ...(this.newestHome === 0 ? {} : { home: this.newestHome }),
      ...(this.historyBytes === undefined ? {} : { historyBytes: this.historyBytes }),
      ...(this.admitsGroups ? { hasGroups: true } : {}),
      ...(this.forkedPeer === fields.peerId ? { isForked: true } : {}),
      ...(this.countsAsNew ? { countsAsNew: true } : {}),
      ...(this.level > 1 ? { level: this.level } : {}),
      ...(this.keys === undefined ? {} : { keys: this.keys }),
    }
    const slot = this.slot === 0 ? 1 : 0
    const extent = new Uint8Array(extentBytes(this.pages))
    extent.set(encodeSuperblock(block))
    this.pages.write(slot * strideBytes(this.pages), extent)
    this.pages.sync(error => {
      if (error === undefined) {
        this.slot = slot
        this.block = block
      } else this.failure = error
      this.finish(write, error)
    })
  }

  private finish(write: Write, error: HarmonyError | undefined): void {
    for (const done of write.dones) done(error)
    this.active = this.next
    this.next = undefined
    if (this.active !== undefined) this.start(this.active)
  }
}
