/**
 * Assembles a core from the browser's parts: in the worker, or on the page for `worker: false`.
 * This file has all that a store needs. What a peer of a room adds comes from `open-core.ts`.
 */

import { HarmonyError } from '../../../src/base/errors.ts'
import { readSlotEntry, readStoredPeer } from '../../../src/engine/cluster/adoption/stored-peer.ts'
import { storeFileKind } from '../../../src/engine/recovery/files.ts'
import type { DatabaseEvent, EncryptionKey, OpenedCore, RpcPort, SharedPool } from '../../../src/index.ts'
import { encryptedDirectory, encryptionFrom, masterOf } from '../../../src/kv/database/encryption.ts'
import { needsRooms } from '../../../src/kv/options/needs-rooms.ts'
import { type LocalCore, openCore } from '../../../src/kv/peer/local-core.ts'
import type { CoreOptions } from '../../../src/kv/peer/options.ts'
import { openBridge } from '../../../src/kv/rpc/bridge.ts'
import { exposeCore } from '../../../src/kv/rpc/service.ts'
import type { Directory, Platform, SlotEntry, Transport } from '../../../src/platform.ts'
import { createMemoryDirectory } from '../../memory/directory.ts'
import { nextTurn } from '../../network/next-turn.ts'
import { bridgeVersion, otherBuild } from '../../network/opening-wire.ts'
import { giveUpDatabase } from '../../network/page-cached.ts'
import type { HostPort } from '../../network/rtc-host-wire.ts'
import { serveTabs } from '../tabs/holder.ts'
import type { Main } from '../tabs/list.ts'
import { deletedError } from '../tabs/names.ts'
import { holdLock, randomName } from '../tabs/presence.ts'
import { claimMainSlot, claimSlot, type ReadStore, type Slot } from '../tabs/slots.ts'
import { releasing, TabSlots } from '../tabs/slots-port.ts'
import { browserClock, browserRandom, cacheBytesOf } from './host.ts'
import { Progress, waitingFor } from './progress.ts'
import type { RtcTransportOptions } from './rtc-transport.ts'
import { browserSite } from './storage/browser-site.ts'
import { asked, closing } from './storage/store-copy.ts'
import { openPlace, type PlaceChoice } from './storage/store-place.ts'

export interface BrowserRequest {
  readonly name: string
  readonly storage: 'auto' | 'opfs' | 'indexeddb' | 'memory'
  readonly cacheBytes?: number
  /** For tests: how many log bytes a restart may have to replay before a checkpoint is made. */
  readonly checkpointBytes?: number
  readonly historyBytes: number | undefined
  readonly encryptionKey?: EncryptionKey | undefined
  readonly leaseDriftMax: number | undefined
  readonly levelMax?: number | undefined
  /** Default: `separate`. */
  readonly tabs?: 'shared' | 'separate'
  /** For a shared tab that was connected before: it opens no other database of this name. */
  readonly generation?: string | undefined
  /** The worker's own text. Clients get it, so that they can take over without a network. */
  readonly script?: string | undefined
  /** Run the replicas of this profile's closed tabs as well. */
  readonly adopt: boolean
  /** The page is cross-origin isolated, so it can map the page cache for `peek`. */
  readonly shared: boolean
  /** Slots that this tab had before, most recent first. */
  readonly ownSlots: readonly number[]
  /** See `Platform.domain`. */
  readonly profile?: string | undefined
  /** Of the calls on the following ports. */
  readonly bridgeVersion?: number
  /** From `harmonydb/local`: the core is a store, also in a worker that has the code of rooms. */
  readonly isLocal?: true
  /** Leads to the page's part of WebRTC (`network/rtc-host-wire.ts`). A store has none. */
  readonly rtcPort?: HostPort | undefined
  /** On it, the page asks whether it may terminate the worker (`page/worker-end.ts`). */
  readonly endPort?: RpcPort
  /** A Web Lock that the worker holds while it lives. The page learns that of the slot later. */
  readonly lifeLock?: string | undefined
  /** Leads to the page, which waits as long as it hears of progress. */
  readonly reports?: RpcPort
}

export interface BrowserAbout {
  readonly bridgeVersion?: number
  /** The core has no code of rooms. */
  readonly isStore?: boolean
  readonly slot: number | undefined
  /** For shared tabs: see `Main.generation`. */
  readonly generation: string | undefined
  /**
   * A Web Lock that this realm holds while the core is open. The page waits for it to detect that
   * the core has ended.
   */
  readonly lockName: string | undefined
  /** For `peek`, if memory is shared. */
  readonly pool: SharedPool | undefined
}

/** For a core on the page. */
export interface OnPage {
  readonly lend?: RtcTransportOptions['lend']
  /** Gives up the core, its storage and its slot at once, as the end of a worker would. */
  readonly signal?: AbortSignal | undefined
  /** For the main slot (`page/awake-locks.ts`). */
  readonly locks?: LockManager | undefined
}

export interface OpenedBrowserCore extends OpenedCore {
  readonly core: LocalCore
  readonly about: BrowserAbout
}

/** What the opening has so far, when the core is to start. */
export interface PeerStart {
  readonly request: BrowserRequest
  readonly lend: OnPage['lend']
  readonly progress: Progress
  readonly hasSlot: boolean
}

/** A core that can join a room, and what serving its joins to pages needs. */
interface Peer extends Required<Pick<OpenedCore, 'signalingBehind'>> {
  readonly core: LocalCore
  /** For a holder: keeps the join for the next one. */
  shareRoom(main: Main): OpenedCore['room']
}

/** Starts a core that can join a room. If this fails, it has closed the directory. */
export type OpenPeer = (options: CoreOptions, start: PeerStart) => Promise<Peer>

const refuse = (): never => {
  throw needsRooms('a connection')
}
const noTransport: Transport = { connect: refuse, adopt: refuse, assertAdoptable: refuse, close() {} }

/**
 * @param openPeer Undefined: the core is a store.
 * @throws HarmonyError LOCKED, CORRUPT, QUOTA, STORAGE_LOST, VERSION_MISMATCH, VALIDATION; CLOSED
 *   if the database of `request.generation` was deleted.
 */
export function assembleCore(
  request: BrowserRequest,
  onPage: OnPage = {},
  openPeer?: OpenPeer,
): Promise<OpenedBrowserCore> {
  const progress = new Progress(own => request.reports && openBridge(request.reports, own))
  return progress.whileOpening(() => assemble(request, onPage, progress, request.isLocal ? undefined : openPeer))
}

async function assemble(
  request: BrowserRequest,
  { lend, signal, locks }: OnPage,
  progress: Progress,
  openPeer: OpenPeer | undefined,
): Promise<OpenedBrowserCore> {
  // A page of the main entry must not get a store in silence.
  if (openPeer === undefined && !request.isLocal) throw otherBuild()
  if (request.lifeLock !== undefined) {
    const hold = () => new Promise(() => progress.holdsLifeLock())
    navigator.locks.request(request.lifeLock, hold).catch(() => {})
  }
  const storage = slotStorage(request)
  const main =
    request.tabs === 'shared' ? await claimMain(request, storage.read, progress, { signal, locks }) : undefined
  const slot =
    main ?? (request.storage === 'memory' ? undefined : await claimSlot(request.name, request.ownSlots, storage.read))
  const lock = slot ?? (await waitingFor('locks', holdMemoryLock()))
  const { kind, directory, events, slots } = await openStorage(request, storage, slot, () => lock?.release())
  if (signal?.aborted) {
    // The slot is released, so nothing may be read or written.
    directory.close(() => {})
    throw signal.reason
  }
  const platform: Platform = {
    kind: 'tab',
    clock: browserClock,
    random: browserRandom,
    transport: noTransport,
    foundingLock: undefined,
    domain: request.profile,
    // Pages often have a policy without it, and the browser would report each attempt.
    webAssembly: 'document' in globalThis ? undefined : globalThis.WebAssembly,
  }
  const options: CoreOptions = {
    platform,
    directory,
    storageKind: kind,
    events,
    cacheBytes: request.cacheBytes ?? cacheBytesOf(),
    ...(request.checkpointBytes === undefined ? {} : { checkpointBytes: request.checkpointBytes }),
    leaseDriftMax: request.leaseDriftMax,
    levelMax: request.levelMax,
    historyBytes: request.historyBytes,
    nextTurn,
    // WebKitGTK isolates pages, but has no shared memory.
    shared: request.shared && globalThis.crossOriginIsolated === true && typeof SharedArrayBuffer === 'function',
    ...(slots && { slots, adoption: !request.adopt ? 'none' : request.tabs === 'shared' ? 'sole' : 'voters' }),
  }
  // If this fails, it has closed the directory, which releases the lock.
  const peer = await openPeer?.(options, { request, lend, progress, hasSlot: slot !== undefined })
  const core = peer?.core ?? (await openCore(options))
  if (slot !== undefined) {
    const message = `the storage of "${request.name}" is no longer this tab's: other code has stolen its Web Lock; open the database again`
    slot.onLost = () => core.lose(new HarmonyError('STORAGE_LOST', message))
  }
  core.rejoin()
  const about = {
    bridgeVersion,
    isStore: openPeer === undefined,
    slot: slot?.index,
    generation: main?.generation,
    lockName: lock?.storeName,
    pool: core.sharedPool,
  }
  if (main === undefined) return { core, about, signalingBehind: peer?.signalingBehind }
  const served = serveTabs(core, { name: request.name, key: request.encryptionKey, isStore: about.isStore }, main, {
    script: request.script,
    room: peer?.shareRoom(main),
  })
  onAbort(signal, () => {
    served.onClosing()
    core.lose(new HarmonyError('STORAGE_LOST', 'this tab has given up the storage'))
    core.close().catch(() => {})
  })
  return { core, about, ...served }
}

async function claimMain(
  { name, generation }: BrowserRequest,
  read: ReadStore,
  progress: Progress,
  { signal, locks }: OnPage,
) {
  const main = await claimMainSlot(name, { generation, read, signal, locks, onBlocked: () => progress.waitsForSlot() })
  if (main === undefined) throw signal?.reason ?? deletedError(name)
  onAbort(signal, () => {
    giveUpDatabase(main.storeName)
    main.release()
  })
  return main
}

function onAbort(signal: AbortSignal | undefined, run: () => void): void {
  if (signal?.aborted) run()
  else signal?.addEventListener('abort', run)
}

/** A shared tab reaches a core on its own page through a port, as it reaches all others. */
export function portTo(opened: OpenedCore): RpcPort {
  const { port1, port2 } = new MessageChannel()
  exposeCore(port2 as RpcPort, async () => opened)
  return port1 as RpcPort
}

interface Opened {
  readonly kind: string
  readonly directory: Directory
  /** Reported to the application after opening. */
  readonly events: readonly DatabaseEvent[]
  readonly slots?: TabSlots
}

/** Opens the stores in the slots of a database. Closing a directory does not release its slot. */
function slotStorage({ name, encryptionKey, cacheBytes = cacheBytesOf() }: BrowserRequest) {
  let master: ReturnType<typeof masterOf> | undefined
  const open = async (slot: Slot, requested: PlaceChoice = 'unmoved') => {
    master ??= encryptionKey && masterOf(encryptionKey, crypto.subtle)
    const encryption = master && encryptionFrom(await master, browserRandom)
    const withKey = (directory: Directory) => (encryption ? encryptedDirectory(directory, encryption) : directory)
    const place = await openPlace({ site: browserSite, name, slot: slot.index }, requested, {
      kindOf: storeFileKind,
      peerOf: directory => asked(done => readStoredPeer(withKey(directory), done)),
    })
    return { ...place, directory: withKey(place.directory) }
  }
  const read = async (slot: Slot): Promise<SlotEntry | undefined> => {
    const { directory } = await open(slot)
    const options = { platform: { clock: browserClock, random: browserRandom }, cacheBytes }
    return closing(directory, () => asked(done => readSlotEntry(directory, options, done)))
  }
  return { open, read }
}

async function openStorage(
  { name, storage: requested }: BrowserRequest,
  { open }: ReturnType<typeof slotStorage>,
  slot: Slot | undefined,
  release: () => void,
): Promise<Opened> {
  if (slot === undefined || requested === 'memory') {
    return { kind: 'memory', directory: releasing(createMemoryDirectory(), release), events: [] }
  }
  const { kind, directory, events } = await open(slot, requested).catch(error => {
    release()
    throw error
  })
  const slots = new TabSlots(name, slot, async other => (await open(other)).directory)
  return { kind, directory: slots.releasing(slot, directory), events, slots }
}

/**
 * Peers in memory have no slot: they hold a lock of their own, so that the page can detect their
 * end too.
 */
async function holdMemoryLock(): Promise<Pick<Slot, 'storeName' | 'release'> | undefined> {
  const storeName = `harmonydb/memory/${randomName()}`
  const { held, release } = holdLock(storeName)
  // A sandboxed frame is refused all locks.
  return (await held) ? { storeName, release } : undefined
}
