/** `harmonydb witness`: opens the directory of a witness, or asks the server that has locked it. */
import { randomUUID } from 'node:crypto'
import { existsSync } from 'node:fs'
import { rm, writeFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { readAddressFile, witnessFile } from '../../platform/node/control/address-file.ts'
import { askControl } from '../../platform/node/control/operations.ts'
import { deleteDirectories, markName } from '../../platform/node/storage/directory.ts'
import { systemFiles } from '../../platform/node/storage/files.ts'
import { operationsOf, type WitnessOperations } from '../../platform/node/witness/control.ts'
import {
  isOfWitness,
  markRestored,
  mayBePause,
  openWitnessDatabase,
  openWitnessStore,
  unfinishedRestoreName,
  type WitnessStore,
} from '../../platform/node/witness/store.ts'
import { isHarmonyError } from '../../src/index.ts'
import { assertDestination, checkFile, save } from './backup-command.ts'
import { CommandExit, describe, exitStatus, usage } from './exit-status.ts'
import { openSource } from './import-command.ts'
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

export async function backUpWitness(file: string, options: WitnessCommandOptions, output: Output): Promise<void> {
  assertDestination(file)
  const write = async (ask: Ask): Promise<void> => {
    const id = randomUUID()
    await ask('beginBackup', id)
    const exported = new ReadableStream<Uint8Array<ArrayBuffer>>({
      async pull(controller) {
        const piece = await ask('readBackup', id)
        if (piece === undefined) controller.close()
        else controller.enqueue(piece as Uint8Array<ArrayBuffer>)
      },
    })
    await save(file, exported, undefined, options, output)
  }
  // Devices may fill the disk of a running server meanwhile. Once paused, it can be read again.
  const mayPass = (error: unknown): boolean => file !== '-' && mayBePause(error)
  await useWitness(options, output, ask =>
    write(ask).catch(error => (mayPass(error) ? write(ask) : Promise.reject(error))),
  )
}

/** After a failure, the directory is empty again. After a kill, no server starts on it. */
export async function restoreWitness(file: string, options: WitnessCommandOptions, output: Output): Promise<void> {
  const dir = resolve(options.dir)
  const source = await openSource(file)
  if (source.bytes !== undefined) await checkFile(file, source.bytes, output)
  if (existsSync(join(dir, markName)))
    throw usage(`${dir} has a database, which may be newer than the backup; restore into an empty directory`)
  const { db } = await openWitnessDatabase(dir)
  const unfinished = join(dir, unfinishedRestoreName)
  try {
    await writeFile(unfinished, '', { flush: true })
    systemFiles.syncDirectory(dir)
    await db.import(source.bytes === undefined ? source.stream() : source)
    if (!(await isOfWitness(db))) throw usage(`${file} is no backup of a witness; use \`harmonydb restore\``)
    await markRestored(db)
  } catch (error) {
    await db.close().catch(() => {})
    await rm(unfinished, { force: true })
    deleteDirectories([dir], systemFiles)
    throw error
  }
  await db.close()
  await rm(unfinished)
  await output.line(options.json ? JSON.stringify({ restored: dir }) : `restored the witness in ${dir}`)
}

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
  // Its tidying would write, and so pause the store in the middle of the command.
  await store.service.close()
  const operations = operationsOf(store)
  // What was acknowledged is durable, also if the disk has no space for the last checkpoint.
  const close = () => store.close().catch(error => isHarmonyError(error, 'QUOTA') || Promise.reject(error))
  await use(((name, room) => operations[name](room)) as Ask).finally(close)
}
