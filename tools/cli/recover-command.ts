/**
 * `harmonydb recover`: makes a peer whose cluster has permanently lost its majority the only member
 * of a new cluster.
 */

import { cacheBytesOf, nodeClock, nodeRandom, nodeWebAssembly } from '../../platform/node/host.ts'
import { KeepAlive } from '../../platform/node/keep-alive.ts'
import { openNodeCore } from '../../platform/node/open.ts'
import {
  type Backend,
  createDatabase,
  jsonOf,
  type KeyPart,
  keyToText,
  type NamedRecoveryPlan,
  recoveryPlanOf,
} from '../../src/index.ts'
import { usage } from './exit-status.ts'
import type { Output } from './output.ts'
import { hasDatabase, keyIn, openedDirectory, type StoreLocation } from './target.ts'

export interface RecoverOptions extends Pick<StoreLocation, 'keyFile'> {
  readonly yes: boolean
  readonly json: boolean
}

/**
 * @throws CommandExit if it was not confirmed or there is no database; HarmonyError VALIDATION if
 *   there is nothing to recover; LOCKED, CORRUPT, QUOTA…
 */
export async function recover(path: string, { yes, json, keyFile }: RecoverOptions, output: Output): Promise<void> {
  if (!hasDatabase(path)) throw usage(`no database in ${path}`)
  if (!yes) {
    for (const line of linesOf(path, await planOf(path, keyFile))) output.note(line)
    throw usage('nothing was changed; repeat with --yes if the other voters will never return')
  }
  const encryptionKey = await keyIn(keyFile)
  const core = await openNodeCore({ name: 'recover', storage: { dir: path }, refuseDamaged: true, encryptionKey })
  const db = createDatabase(core)
  try {
    const before = stateOf(core)
    const { lostSpaces } = await db.cluster.recover({ confirmDataLoss: true })
    const after = stateOf(core)
    if (json)
      await output.line(
        JSON.stringify({ dir: path, before, after, lostSpaces: lostSpaces.map(name => name.map(jsonOf)) }),
      )
    else {
      await output.line(`cluster ${after.cluster} replaces ${before.cluster}, with this peer as its only member`)
      await output.line(`peer    ${after.peer} replaces ${before.peer}`)
      await output.line(
        `state   through entry ${before.lastIndex}; known to be committed through ${before.commitIndex}`,
      )
      for (const name of lostSpaces)
        await output.line(`lost    the space ${keyToText(name)}: this peer had no data of it. Its name is free`)
    }
  } finally {
    await db.close()
  }
}

interface State {
  readonly cluster: string
  readonly peer: string
  readonly voters: readonly string[]
  readonly commitIndex: number
  readonly lastIndex: number
}

function stateOf(core: Backend): State {
  const { cluster, members } = core.statusSnapshot()
  const voters = members.filter(({ role }) => role === 'voter').map(({ id }) => id)
  const { clusterId, self, commitIndex, lastIndex } = cluster
  return { cluster: clusterId, peer: self, voters, commitIndex, lastIndex }
}

async function planOf(path: string, keyFile: string | undefined): Promise<NamedRecoveryPlan> {
  const directory = await openedDirectory(path, keyFile)
  const platform = { clock: nodeClock, random: nodeRandom, webAssembly: nodeWebAssembly }
  const keepAlive = new KeepAlive()
  try {
    const options = { directory, platform, cacheBytes: cacheBytesOf(), refuseDamaged: true }
    return await keepAlive.during(() => recoveryPlanOf(options))
  } finally {
    await new Promise<void>(resolve => directory.close(() => resolve()))
    keepAlive.close()
  }
}

function linesOf(path: string, plan: NamedRecoveryPlan): readonly string[] {
  const { from, committedIndex, lastIndex, keptSpaces, lostSpaces } = plan
  const others = from.voters.filter(id => id !== from.peer)
  return [
    `${path}: peer ${from.peer} of cluster ${from.cluster}`,
    `other voters: ${others.length === 0 ? 'none' : others.join(', ')}`,
    'It would start a new cluster with a new id.',
    `kept: the database through entry ${lastIndex}${keptSpaces.length === 0 ? '' : `, and ${spacesText(keptSpaces)}`}`,
    ...(lostSpaces.length === 0 ? [] : [`lost: ${spacesText(lostSpaces)}, of which this peer has no data`]),
    'lost: whatever else only the others had',
    ...(committedIndex < lastIndex
      ? [`The log after entry ${committedIndex} may contain writes that were never acknowledged; they are kept.`]
      : []),
    'If the other voters return, the old and the new cluster stay separate. Delete the directories of other survivors and let them join the new cluster.',
  ]
}

function spacesText(names: readonly (readonly KeyPart[])[]): string {
  const texts = names.map(keyToText)
  const last = texts.pop()
  return texts.length === 0 ? `the space ${last}` : `the spaces ${texts.join(', ')} and ${last}`
}
