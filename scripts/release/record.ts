/**
 * Builds a commit outside the checkout, and lets that build write its stores. The programs that
 * drive it are those of the checkout, because the checkout's tests read what they write.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { git } from './git.ts'

export interface Recording {
  readonly root: string
  readonly hash: string
  /** A temporary folder, which the caller removes. */
  readonly scratch: string
  /** The folder to create, with the files of the release. */
  readonly target: string
  report(line: string): void
}

const testsOfBreaks = ['test/tidy/last-types.test.ts', 'test/package/last-examples.test.ts']

export async function recordCommit(recording: Recording, signal: AbortSignal): Promise<void> {
  const { root, hash, scratch, target, report } = recording
  const source = join(scratch, 'source')

  async function step(title: string, command: string, ...args: string[]): Promise<void> {
    signal.throwIfAborted()
    report(title)
    const shell = command === 'npm' && process.platform === 'win32'
    const child = spawn(command, args, { cwd: source, stdio: 'inherit', shell })
    signal.addEventListener('abort', () => child.kill())
    const [status, killedBy] = await once(child, 'exit')
    signal.throwIfAborted()
    if (status !== 0) throw new Error(`${title} ended with ${killedBy ?? `status ${status}`}; see its output above`)
  }

  // Unlike a worktree, a clone leaves no trace in the repository.
  git(root, 'clone', '--quiet', '--shared', '--no-checkout', '.', source)
  git(source, 'checkout', '--quiet', '--detach', hash)
  // A link to the checkout's packages would put its path into the bundles.
  await step('installing packages', 'npm', 'ci', '--include=dev', '--no-audit', '--no-fund', '--loglevel=error')
  await step('building', 'npm', 'run', '--silent', 'prepack')
  await step('looking for breaks', process.execPath, 'node_modules/vitest/vitest.mjs', 'run', ...testsOfBreaks)
  await step('recording', process.execPath, join(root, 'test/released/make.mjs'), source, target)
}
