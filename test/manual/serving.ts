/** Runs the `sh serves` blocks of the manual, in a project that has installed the package. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { type Example, examplesOf, type Manual, pathOf, root } from './markdown.ts'

export function installNpx(project: string): void {
  mkdirSync(join(project, 'bin'))
  const script = `#!/bin/sh\nshift\nexec "${process.execPath}" "${root}dist/node/cli.js" "$@"\n`
  writeFileSync(join(project, 'bin', 'npx'), script, { mode: 0o755 })
}

export const environmentIn = (project: string) => ({
  ...process.env,
  PATH: `${join(project, 'bin')}:${process.env.PATH}`,
})

export interface Served {
  /** All that it has printed so far. */
  said(): string
  /** Resolves with its exit status. */
  stop(signal: NodeJS.Signals): Promise<number | null>
}

/**
 * Writes the files of the block's page into `cwd`, and resolves once its last command serves.
 * @param project Has `node_modules`, and `npx` from `installNpx`.
 */
export async function startServing(
  manual: Manual,
  { place, text }: Example,
  project: string,
  cwd: string,
): Promise<Served> {
  if (cwd !== project) symlinkSync(join(project, 'node_modules'), join(cwd, 'node_modules'), 'junction')
  const page = place.replace(/\d+$/, '')
  for (const file of examplesOf(manual, 'ts file').filter(one => one.place.startsWith(page))) {
    const path = join(cwd, pathOf(file))
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, file.text)
  }
  const running = text.trim().replace(/^((?:\w+=\S+ )*)(?=npx .*$(?![\s\S]))/m, '$1exec ')
  const anyPort = text.includes('--port') ? '' : ' --port 0'
  const child = spawn('bash', ['-euc', running + anyPort], { cwd, env: environmentIn(project) })
  const ended = once(child, 'close')
  const awaited = /serve .*--room/.test(text) ? /joined room/ : /(address|^HarmonyDB signalling) .*\n/m
  let said = ''
  await new Promise<void>((resolve, reject) => {
    const hear = (data: Buffer): void => {
      said += data
      if (awaited.test(said)) resolve()
    }
    child.stdout.on('data', hear)
    child.stderr.on('data', hear)
    ended.then(() => reject(new Error(`${place} has ended before it served:\n${said}`)), reject)
  })
  return {
    said: () => said,
    async stop(signal) {
      child.kill(signal)
      return (await ended)[0]
    },
  }
}
