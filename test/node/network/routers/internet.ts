/**
 * Machines and routers in network namespaces. None has a device that leads to this machine's own
 * network. A namespace lives as long as its keeper, a process that ends with the test's.
 */
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'

/** It takes root, iproute2 and nftables. */
export const canMakeNetworks = (): boolean =>
  spawnSync('unshare', ['--net', 'sh', '-ec', 'ip link add name a type veth peer name b; nft list ruleset']).status ===
  0

export interface RouterOptions {
  /** Each destination gets another port, so that STUN cannot tell the way in. */
  readonly isSymmetric?: boolean
  /** Packets from outside that go to the machine, as an expression of nftables. */
  readonly forwards?: string
  readonly dropsUdp?: boolean
}

export class Machine {
  readonly pid: number
  /** Where other machines reach it, or its router. */
  address = ''
  private readonly processes: ChildProcess[]

  constructor(pid: number, processes: ChildProcess[]) {
    this.pid = pid
    this.processes = processes
  }

  shell(script: string): void {
    execFileSync('nsenter', [`--net=/proc/${this.pid}/ns/net`, 'sh', '-ec', script], { stdio: 'pipe' })
  }

  /** Runs Node here. @returns Its process, and the lines that it prints. */
  node(args: readonly string[], env: NodeJS.ProcessEnv = {}) {
    return this.run([process.execPath, ...args], env)
  }

  /** As `node`, for any program. */
  run(command: readonly string[], env: NodeJS.ProcessEnv = {}) {
    const child = spawn('nsenter', [`--net=/proc/${this.pid}/ns/net`, ...command], {
      env: { ...process.env, ...env },
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    this.processes.push(child)
    return { child, lines: createInterface({ input: child.stdout })[Symbol.asyncIterator]() }
  }

  /** Sent and received, since the machine was made. */
  get packets(): number {
    const row = /^\s*wan:(.*)$/m.exec(readFileSync(`/proc/${this.pid}/net/dev`, 'utf8'))![1]!
    const columns = row.trim().split(/\s+/).map(Number)
    return columns[1]! + columns[9]!
  }
}

export class Internet {
  private readonly processes: ChildProcess[] = []
  private backbone: Promise<Machine> | undefined
  private subnets = 0

  /** A machine with a public address. */
  async server(): Promise<Machine> {
    this.backbone ??= this.machine()
    const machine = await this.machine()
    machine.address = this.connect(await this.backbone, machine, '198.18')
    return machine
  }

  /**
   * A machine behind a router. `move` gives both new addresses, as a phone gets without its Wi-Fi.
   */
  async home({ isSymmetric, forwards, dropsUdp }: RouterOptions = {}): Promise<Machine & { move(): void }> {
    const [router, machine] = [await this.server(), await this.machine()]
    const inside = this.connect(router, machine, '192.168')
    const chain = (type: string, hook: string, rule: string | false | undefined): string =>
      `chain ${hook} { type ${type} hook ${hook} priority 0; ${rule ? `${rule};` : ''} }`
    const chains = [
      chain('nat', 'postrouting', `oifname "wan" masquerade${isSymmetric ? ' fully-random' : ''}`),
      chain('nat', 'prerouting', forwards && `iifname "wan" ${forwards} dnat to ${inside}`),
      chain('filter', 'input', 'iifname "wan" drop'),
      chain('filter', 'forward', dropsUdp && 'meta l4proto udp drop'),
    ]
    router.shell(`echo 'table ip home {\n${chains.join('\n')}\n}' | nft -f -`)
    machine.address = router.address
    const move = (): void => {
      router.shell(addressed(router.address.replace(/\d+$/, '3')))
      machine.shell(addressed(inside.replace(/\d+$/, '3')))
    }
    return Object.assign(machine, { move })
  }

  close(): void {
    for (const child of this.processes.splice(0)) child.kill('SIGKILL')
  }

  private async machine(): Promise<Machine> {
    const settings = 'sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.default.disable_ipv6=1'
    const keeper = spawn('unshare', ['--net', 'sh', '-ec', `ip link set lo up; ${settings}; echo; exec cat`])
    this.processes.push(keeper)
    await once(keeper.stdout, 'data')
    return new Machine(keeper.pid!, this.processes)
  }

  /** Makes a cable in a new subnet. @returns The address of the lower machine. */
  private connect(upper: Machine, lower: Machine, prefix: string): string {
    const device = `down${++this.subnets}`
    const subnet = `${prefix}.${this.subnets}`
    upper.shell(`ip link add name ${device} type veth peer name wan netns ${lower.pid}
      ip address add ${subnet}.1/24 dev ${device}; ip link set dev ${device} up`)
    lower.shell(addressed(`${subnet}.2`))
    return `${subnet}.2`
  }
}

const addressed = (address: string): string =>
  `ip address flush dev wan; ip address add ${address}/24 dev wan; ip link set dev wan up
  ip route replace default via ${address.replace(/\d+$/, '1')}`
