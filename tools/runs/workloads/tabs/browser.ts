/**
 * A simulated browser whose tabs share one database. It stands in for `platform/browser/tabs`: one
 * tab runs the peer, and each tab is a client of it over a port in virtual time. When that holder
 * ends, the tab that has waited longest starts the peer again on the same disk.
 */
import {
  coreOf,
  type PeerOptions,
  type SimulatedCluster,
  type SimulatedPeer,
} from '../../../../platform/simulation/cluster.ts'
import type { SimulatedProcess } from '../../../../platform/simulation/process.ts'
import type { SeededRandom } from '../../../../src/base/random.ts'
import {
  type Core,
  endClients,
  ReconnectingClient,
  type RpcPort,
  SharedRoom,
  serveClient,
} from '../../../../src/index.ts'
import type { Clock } from '../../../../src/platform.ts'

const { structuredClone } = globalThis as unknown as {
  structuredClone(value: unknown, options: { transfer: object[] }): unknown
}

/**
 * A peer pushes its status at each heartbeat, and computes the parts that are read. To copy all of
 * them would take a third of a run.
 */
function copyOf(message: unknown, transfer: object[]): unknown {
  const { mirror } = message as { readonly mirror?: ReturnType<Core['statusSnapshot']> }
  return mirror?.cluster === undefined ? structuredClone(message, { transfer }) : message
}

type Listener = Parameters<RpcPort['addEventListener']>[1]

/** One end of a link. Its process gets no message while it is frozen, and none after its death. */
export class Port implements RpcPort {
  other: Port = this
  private readonly cluster: SimulatedCluster
  private readonly random: SeededRandom
  private readonly clock: Clock
  private readonly listeners = new Map<string, Set<Listener>>()
  private arrivalMs = 0
  private isOpen = true

  constructor(cluster: SimulatedCluster, random: SeededRandom, clock: Clock) {
    this.cluster = cluster
    this.random = random
    this.clock = clock
  }

  /** Neither end has closed. */
  get isUp(): boolean {
    return this.isOpen && this.other.isOpen
  }

  postMessage(message: unknown, transfer: object[]): void {
    if (this.isOpen) this.other.arrive('message', copyOf(message, transfer))
  }

  addEventListener(type: string, listener: Listener): void {
    this.listeners.set(type, (this.listeners.get(type) ?? new Set()).add(listener))
  }

  removeEventListener(type: string, listener: Listener): void {
    this.listeners.get(type)?.delete(listener)
  }

  /** @param isAbrupt The other end may hear of it before the last messages, which are then lost. */
  close(isAbrupt = false): void {
    if (!this.isOpen) return
    this.isOpen = false
    if (isAbrupt) this.other.arrivalMs = 0
    this.other.arrive('close', undefined)
  }

  private arrive(type: string, data: unknown): void {
    const { world } = this.cluster
    const delayMs = this.random.unit() * (this.random.chance(0.1) ? 30 : 2)
    this.arrivalMs = Math.max(this.arrivalMs + 0.001, world.nowMs + delayMs)
    const deliver = (): void => {
      if (!this.isOpen) return
      if (type === 'close') this.isOpen = false
      for (const listener of [...(this.listeners.get(type) ?? [])]) listener({ data })
    }
    world.after(this.arrivalMs - world.nowMs, `port ${type}`, () => this.clock.soon(deliver))
  }
}

export class SimulatedTab {
  readonly process: SimulatedProcess
  readonly clock: Clock
  readonly client: ReconnectingClient
  /** Resolves when the first holder has answered. */
  readonly opened: Promise<Core>
  /** `hung`: frozen without a warning, so it has given up nothing. */
  state: 'running' | 'frozen' | 'hung' | 'gone' = 'running'
  port: Port | undefined
  onOpened = (): void => {}

  constructor(process: SimulatedProcess) {
    this.process = process
    this.clock = process.platform.clock
    this.client = new ReconnectingClient(this.clock)
    this.opened = new Promise(resolve => {
      this.onOpened = () => resolve(this.client.core)
    })
  }
}

interface Holder {
  readonly tab: SimulatedTab
  readonly ports: Port[]
  /** Undefined while its peer opens, and while it closes. */
  serving: { readonly core: Core; readonly room: SharedRoom } | undefined
}

export class SimulatedBrowser {
  readonly name: string
  /** In the order of the lock's queue. */
  readonly tabs: SimulatedTab[] = []
  /** How often a tab has lost its holder, or its link to it. */
  interruptions = 0
  /** Called with an error that no fault explains. */
  onError: (error: unknown) => void = error => {
    throw error
  }
  /** What a new holder runs on the process of `store`. */
  startPeer = async (): Promise<ConstructorParameters<typeof SharedRoom>[0]> => {
    await this.store.start()
    return coreOf(this.store)
  }
  /** The disk that all tabs share, and the worker of the holder. */
  readonly store: SimulatedPeer
  private readonly cluster: SimulatedCluster
  private readonly random: SeededRandom
  private current: Holder | undefined
  /** Also those that are gone. */
  private readonly opened: SimulatedTab[] = []
  private leaves = 0

  constructor(cluster: SimulatedCluster, name: string, options: PeerOptions<Record<never, never>> = {}) {
    this.cluster = cluster
    this.name = name
    this.random = cluster.world.random(`tabs of ${name}`)
    this.store = cluster.peer(name, options)
  }

  get holder(): SimulatedTab | undefined {
    return this.current?.tab
  }

  open(): SimulatedTab {
    const name = `${this.name} tab ${this.opened.length + 1}`
    const tab = new SimulatedTab(this.cluster.world.process(name, { kind: 'tab' }))
    this.opened.push(tab)
    this.enqueue(tab)
    return tab
  }

  /** After a run. An open connection would keep its whole world in memory (RPC3). */
  dispose(): void {
    for (const { client } of this.opened) client.detach()
  }

  /** Ends the tab at once. @param cache As in `SimulatedPeer.crash`. */
  kill(tab: SimulatedTab, cache: 'lost' | 'kept' = 'kept'): void {
    tab.state = 'gone'
    tab.process.crash('kept')
    this.dequeue(tab, cache)
  }

  /** The tab hears that it will be frozen, and gives up its link and the database first. */
  freeze(tab: SimulatedTab): void {
    tab.state = 'frozen'
    this.dequeue(tab, 'kept')
    tab.client.detach()
    tab.process.freeze()
  }

  hang(tab: SimulatedTab): void {
    tab.state = 'hung'
    tab.process.freeze()
    if (this.holder === tab) this.store.freeze()
  }

  thaw(tab: SimulatedTab): void {
    const { state } = tab
    if (state !== 'frozen' && state !== 'hung') return
    tab.state = 'running'
    tab.process.thaw()
    if (state === 'frozen') return this.enqueue(tab)
    if (this.holder === tab) this.store.thaw()
    this.connectAll()
  }

  /** The tab loses its link, and connects again to the same holder. */
  cut(tab: SimulatedTab): void {
    this.interruptions++
    tab.client.detach()
  }

  /** What the present holder sends from now on is still under way when it ends. */
  loseAnswers(): void {
    for (const port of this.current?.ports ?? []) port.postMessage = () => {}
  }

  /** The holder ends its worker. Its tab goes on, at the end of the queue. */
  crashWorker(cache: 'lost' | 'kept' = 'kept'): void {
    const { current } = this
    if (current === undefined) return
    this.tabs.push(...this.tabs.splice(this.tabs.indexOf(current.tab), 1))
    this.endHolder(cache)
  }

  /** The holder closes the peer in order, and then ends its worker. */
  closeWorker(): void {
    const { current } = this
    const core = current?.serving?.core
    if (current === undefined || core === undefined) return
    this.interruptions++
    current.serving = undefined
    endClients(core)
    core.close().then(() => this.current === current && this.crashWorker(), this.onError)
  }

  private enqueue(tab: SimulatedTab): void {
    this.tabs.push(tab)
    this.connectAll()
  }

  private dequeue(tab: SimulatedTab, cache: 'lost' | 'kept'): void {
    this.interruptions++
    const at = this.tabs.indexOf(tab)
    if (at >= 0) this.tabs.splice(at, 1)
    tab.port?.close(true)
    if (this.holder === tab) this.endHolder(cache)
  }

  private endHolder(cache: 'lost' | 'kept'): void {
    this.interruptions++
    for (const port of this.current?.ports ?? []) port.close(true)
    this.current = undefined
    this.store.crash(cache)
    this.cluster.world.after(this.random.between(1, 80), 'the lock is free', () => this.connectAll())
  }

  private connectAll(): void {
    const running = this.tabs.filter(({ state }) => state === 'running')
    if (this.current === undefined && running[0] !== undefined) this.hold(running[0]).catch(this.onError)
    for (const tab of running) if (tab.port === undefined) this.connect(tab)
  }

  private async hold(tab: SimulatedTab): Promise<void> {
    const holder: Holder = { tab, ports: [], serving: undefined }
    this.current = holder
    const core = await this.startPeer().catch(error => {
      if (this.current === holder) throw error
    })
    if (core === undefined || this.current !== holder) return
    const saveLeaves = async (leaves: number): Promise<void> => {
      if (this.current === holder) this.leaves = leaves
    }
    holder.serving = { core, room: new SharedRoom(core, { leaves: this.leaves, saveLeaves }) }
    this.connectAll()
  }

  private connect(tab: SimulatedTab): void {
    const { current, cluster, random } = this
    if (current?.serving === undefined) return
    const near = new Port(cluster, random, tab.clock)
    const far = new Port(cluster, random, cluster.world.process(this.name).platform.clock)
    near.other = far
    far.other = near
    tab.port = near
    current.ports.push(far)
    serveClient(current.serving.core, far, { room: current.serving.room })
    const onEnded = (): void => {
      if (tab.port !== near) return
      tab.port = undefined
      cluster.world.after(random.between(1, 20), 'a tab connects', () => this.connectAll())
    }
    tab.client.attach(near, { onEnded }).then(tab.onOpened, error => {
      if ((error as { readonly code?: string }).code !== 'CLOSED') this.onError(error)
    })
  }
}
