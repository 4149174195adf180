/** A HarmonyDB cluster of three processes. Its signalling server runs in this process. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type * as Package from '../../../platform/node/entry.ts'
import type { MemberStatus, Opening } from '../replication-requests.ts'
import { spacesEngine } from '../stores/harmonydb-spaces.ts'
import { NotInstalled } from '../stores/store.ts'
import { transactionPolicies } from '../stores/transaction-policies.ts'
import { type Cluster, type ClusterOptions, until } from './cluster.ts'
import { NodeProcess } from './node-process.ts'

export const size = 3
/** Joining takes seconds, and much longer on a busy machine. */
const settleMsMax = 120_000

export interface Members {
  /** The members that are running. */
  readonly all: readonly NodeProcess[]
  /** Starts another member in this directory, or in a new one. */
  start(folder?: string): Promise<NodeProcess>
  freshFolder(): string
  folderOf(member: NodeProcess): string
  leader(): Promise<NodeProcess>
  follower(): Promise<NodeProcess>
  /** Removes a member that is about to end from `all`, so that it gets no more requests. */
  forget(member: NodeProcess): void
  /** Resolves when all members vote, are connected and have a leader. */
  settled(): Promise<void>
  end(): Promise<void>
}

/** How to start members. */
export interface Starting {
  readonly execArgv?: readonly string[]
  readonly joins?: 'meanwhile'
  /** False: the signalling server does not relay, so closing WebRTC cuts a link. */
  readonly relay?: boolean
}

/** @throws NotInstalled */
export async function startMembers(
  { dir, childScript, modulePath }: ClusterOptions,
  { execArgv, relay, ...more }: Starting = {},
): Promise<Members> {
  if (!existsSync(modulePath)) throw new NotInstalled(`${modulePath} does not exist; run npm run build`)
  const { startSignalingServer, generateSecret } = (await import(pathToFileURL(modulePath).href)) as typeof Package
  const server = await startSignalingServer({ port: 0, ...(relay === false && { relay }) })
  const secret = generateSecret()
  const members: NodeProcess[] = []
  let made = 0

  const entry = { room: 'bench', secret, signaling: server.url }
  const openingOf = (folder: string, bootstrap: boolean): Opening => ({
    engine: 'harmonydb',
    modulePath,
    dir: folder,
    join: { ...entry, bootstrap },
    ...more,
  })
  const folders = new Map<NodeProcess, string>()
  const statuses = (): Promise<MemberStatus[]> =>
    Promise.all(members.map(async one => (await one.request('status', null))!))
  const freshFolder = (): string => join(dir, `member-${made++}`)
  return {
    all: members,
    freshFolder,
    async start(folder = freshFolder()) {
      const member = new NodeProcess(childScript, execArgv)
      members.push(member)
      folders.set(member, folder)
      await member.request('open', openingOf(folder, folders.size === 1))
      return member
    },
    folderOf: member => folders.get(member)!,
    leader: async () => members[(await statuses()).findIndex(({ leads }) => leads)]!,
    follower: async () => members[(await statuses()).findIndex(({ leads }) => !leads)]!,
    forget: member => void members.splice(members.indexOf(member), 1),
    settled: () =>
      until(
        async () => {
          const all = await statuses()
          const whole = all.every(({ voters, connected, lag }) => voters === size && connected === size && lag === 0)
          return whole && all.filter(({ leads }) => leads).length === 1
        },
        'three connected voters with a leader',
        settleMsMax,
      ),
    async end() {
      await Promise.all(members.map(member => member.kill()))
      await server.close()
    },
  }
}

export async function startHarmony(options: ClusterOptions): Promise<Cluster> {
  const members = await startMembers(options)
  /** The directory in which `restore` starts a member in place of the lost one. */
  let missing: string | undefined
  const lose = async (keepsFolder: boolean): Promise<NodeProcess> => {
    const lost = await members.leader()
    members.forget(lost)
    missing = keepsFolder ? members.folderOf(lost) : members.freshFolder()
    return lost
  }

  while (members.all.length < size) await members.start()
  await members.settled()
  return {
    async callers() {
      const atLeader = await members.leader()
      const policies = Object.fromEntries(Object.keys(transactionPolicies).map(name => [name, atLeader]))
      return { ...policies, [spacesEngine]: atLeader, 'harmonydb-follower': await members.follower() }
    },
    async spent() {
      const atLeader = await members.leader()
      const leader = await atLeader.request('cpuMs', null)
      const others = await Promise.all(members.all.map(one => (one === atLeader ? 0 : one.request('cpuMs', null))))
      return { leader, follower: others.reduce((sum, ms) => sum + ms, 0) / (size - 1) }
    },
    writer: () => members.follower(),
    loseLeader: {
      'failover-kill': async () => (await lose(true)).kill(),
      'failover-close': async () => void (await (await lose(true)).request('close', null)),
      'failover-leave': async () => {
        const lost = await lose(false)
        await lost.request('leave', null)
        await lost.request('close', null)
      },
    },
    async restore() {
      if (missing !== undefined) await members.start(missing)
      missing = undefined
      await members.settled()
    },
    end: () => members.end(),
  }
}
