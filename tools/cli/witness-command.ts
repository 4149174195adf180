/** `harmonydb witness`: opens the directory of a witness, or asks the server that has locked it. */
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { readAddressFile, witnessFile } from '../../platform/node/control/address-file.ts'
import { askControl } from '../../platform/node/control/operations.ts'
import { markName } from '../../platform/node/storage/directory.ts'
import { operationsOf, type WitnessOperations } from '../../platform/node/witness/control.ts'
import { openWitnessStore, type WitnessStore } from '../../platform/node/witness/store.ts'
import { isHarmonyError } from '../../src/index.ts'
import { CommandExit, describe, exitStatus, usage } from './exit-status.ts'
import type { Output } from './output.ts'

export interface WitnessCommandOptions {
  readonly dir: string
  readonly timeoutMs: number
  readonly json: boolean
}

type Ask = <Name extends keyof WitnessOperations>(name: Name, room: string) => ReturnType<WitnessOperations[Name]>

export const listWitnessRooms = (options: WitnessCommandOptions, output: Output): Promise<void> =>
  useWitness(options, output, async ask => {
    for (let page = await ask('list', ''); page.length > 0; page = await ask('list', page.at(-1)!.name)) {
      for (const room of page) {
        const cells = [room.name, room.state, room.bytes, new Date(room.usedMs).toISOString(), room.connections]
        await output.line(options.json ? JSON.stringify(room) : cells.join('\t'))
      }
    }
  })

export const deleteWitnessRoom = (name: string, options: WitnessCommandOptions, output: Output): Promise<void> =>
  useWitness(options, output, async ask => {
    if (!(await ask('delete', name))) throw new CommandExit(exitStatus.notFound, `the witness stores no room ${name}`)
    await output.line(options.json ? JSON.stringify({ deleted: name }) : `deleted ${name}`)
  })

async function useWitness(
  options: WitnessCommandOptions,
  output: Output,
  use: (ask: Ask) => Promise<void>,
): Promise<void> {
  const dir = resolve(options.dir)
  if (!existsSync(join(dir, markName)))
    throw usage(`no witness in ${dir}, or this user cannot read it; name the server's --witness-dir with --dir`)
  let store: WitnessStore
  // The lock decides, because a copy of a directory has the address of the original's server.
  try {
    store = await openWitnessStore(dir, { onLimit() {}, onError: error => output.note(describe(error)) })
  } catch (error) {
    if (!isHarmonyError(error, 'LOCKED')) throw error
    const address = await readAddressFile(dir, witnessFile)
    return use((async (name, room) => {
      const answer = address && (await askControl(address, name, [room], options.timeoutMs))
      if (answer === undefined) throw error
      return answer.value
    }) as Ask)
  }
  const operations = operationsOf(store.service)
  await use(((name, room) => operations[name](room)) as Ask).finally(store.close)
}
