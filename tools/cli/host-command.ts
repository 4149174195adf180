/**
 * `harmonydb host`: `createHost` on a port of its own, until it is stopped. Below --path it has the
 * routes of a host, and everywhere else the files of --web.
 *
 * CELL3 holds at SIGINT and SIGTERM, because the port stays open until the host has closed.
 */
import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { coreOfHost, createHost, type Host, type HostOptions } from '../../platform/node/hosting/create-host.ts'
import { answerStatus } from '../../platform/node/listener.ts'
import { HarmonyError } from '../../src/index.ts'
import { textOfReport } from './app-errors.ts'
import { type BackupFlags, backupOptionsOf } from './backup-flags.ts'
import { Daemon, type DaemonOptions, type Route } from './daemon.ts'
import { usage } from './exit-status.ts'
import { hostKeysIn } from './host-keys.ts'
import type { Output } from './output.ts'
import { importRules } from './rules-file.ts'
import { hasDatabase } from './target.ts'

export interface HostCommandOptions
  extends DaemonOptions,
    BackupFlags,
    Pick<HostOptions, 'limits' | 'roomLimits' | 'cell' | 'restore'> {
  readonly dir: string
  readonly rules: string
  readonly hostKeyFile: string | undefined
  readonly path: string
  readonly sleepAfter: number | undefined
}

const lookEveryMs = 500

export async function host(options: HostCommandOptions, output: Output, stopped: Promise<string>): Promise<void> {
  const { hostKeyFile, limits, roomLimits, metrics, trustProxy, cell, backup, restore } = options
  const dir = resolve(options.dir)
  const path = options.path.replace(/\/$/, '')
  const key = hostKeysIn(hostKeyFile)
  if (hasDatabase(dir))
    throw usage(`${dir} has a single database, as for \`serve\`; give the host a directory of its own`)
  const rules = await importRules(options.rules)
  const daemon = new Daemon(options, output)
  const { tell } = daemon
  const onError = (error: unknown, room: string | undefined): void => {
    const message = textOfReport(error)
    tell('error', { room, message }, [`${room === undefined ? 'error' : `room ${room}`}: ${message}`])
  }
  let running: Host | undefined
  try {
    daemon.surviveAppErrors(error => onError(error, undefined))
    const { server, address } = await daemon.listen(`${path}/health`)
    const settings = { limits, roomLimits, metrics, trustProxy, cell, backup: await backupOptionsOf(options), restore }
    running = await createHost({ dir, key, rules, ...settings, sleepAfterMs: options.sleepAfter, onError })
    running.attach(server, { path })
    const backupFolder = backup?.startsWith('file:') ? fileURLToPath(backup) : backup
    daemon.answer(unavailableAfter(running), { secrets: [dir, hostKeyFile, backupFolder, options.backupCredentials] })
    const url = `http://${address}${path}`
    tell('listening', { url, dir, metrics: running.metricsUrl }, [
      'HarmonyDB host',
      `  directory   ${dir}`,
      `  address     ${url}`,
      ...(running.metricsUrl === undefined ? [] : [`  metrics     ${running.metricsUrl}`]),
    ])
    // A cell may wait long for its registry, or be refused it.
    await Promise.race([daemon.until(stopped), running.started.then(() => stopped), watch(running, daemon)])
  } finally {
    await daemon.end(running?.close())
  }
}

/** A closed host has left its path, and the port is open a moment longer. 404 would be final. */
const unavailableAfter =
  (host: Host): Route =>
  (_, response) => {
    if (coreOfHost(host).isOpen) return false
    answerStatus(response, 503)
    return true
  }

/**
 * Prints each change of readiness and of the links in the cell. Rejects once a store has failed
 * that only a new process opens again.
 */
function watch(host: Host, daemon: Daemon): Promise<never> {
  let before = ''
  return new Promise((_, reject) => {
    const look = (): void => {
      const { ready, cell } = host.stats()
      const text = `${ready ? 'ready' : 'not ready'}${cell ? `, linked to ${cell.hostsLinked} of 2 other hosts` : ''}`
      if (text !== before) daemon.tell(ready ? 'ready' : 'unready', { hostsLinked: cell?.hostsLinked }, [text])
      before = text
      if (coreOfHost(host).needsRestart)
        reject(new HarmonyError('STORAGE_LOST', "the host's own stores have failed; mend the disk, and start it again"))
    }
    look()
    const timer = setInterval(look, lookEveryMs)
    daemon.atEnd(() => clearInterval(timer))
  })
}
