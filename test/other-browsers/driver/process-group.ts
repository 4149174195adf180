/**
 * Processes that end together with all their children. Each runs under a shell that kills its whole
 * process group when a pipe closes. The pipe also closes if the test runner is killed, so no
 * browser outlives it.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { stripVTControlCharacters } from 'node:util'

const guard = 'exec 3<&0; { "$@" 3<&-; kill -KILL 0; } </dev/null & read -r _; kill -KILL 0'
const outputCharsMax = 10_000
/** How long slowed processes run at a time. */
const sliceMs = 4

export interface Started {
  /**
   * Resolves with the first group of the pattern, once the process has printed it.
   * @throws If the process ends first.
   */
  printed(pattern: RegExp): Promise<string>
  /** Rejects with the last output of the process when it ends. */
  readonly ended: Promise<never>
}

export class ProcessGroup {
  private readonly shells = new Set<ChildProcess>()

  start(command: string, args: readonly string[], env: Readonly<Record<string, string>> = {}): Started {
    const shell = spawn('sh', ['-c', guard, 'sh', command, ...args], {
      detached: true,
      env: { ...process.env, ...env },
    })
    this.shells.add(shell)
    let output = ''
    const waiting = new Set<() => void>()
    for (const stream of [shell.stdout, shell.stderr]) {
      stream.on('data', piece => {
        output = (output + stripVTControlCharacters(String(piece))).slice(-outputCharsMax)
        for (const look of waiting) look()
      })
    }
    const ended = once(shell, 'close').then(() => {
      this.shells.delete(shell)
      throw new Error(`${command} has ended:\n${output}`)
    })
    ended.catch(() => {})
    const printed = (pattern: RegExp) =>
      new Promise<string>((resolve, reject) => {
        const look = (): void => {
          const found = pattern.exec(output)?.[1]
          if (found === undefined) return
          waiting.delete(look)
          resolve(found)
        }
        waiting.add(look)
        look()
        ended.catch(reject)
      })
    return { printed, ended }
  }

  /** Stops and continues the processes in turns, until `work` has ended. */
  async slowed<T>(factor: number, work: () => Promise<T>): Promise<T> {
    const working = work()
    const ended = working.then(
      () => true,
      () => true,
    )
    let owedMs = 0
    for (let fromMs = performance.now(); !(await Promise.race([ended, pause(sliceMs, false)]));) {
      this.signal('SIGSTOP')
      const stoppedMs = performance.now()
      owedMs += (factor - 1) * (stoppedMs - fromMs)
      await pause(Math.max(0, owedMs))
      fromMs = performance.now()
      owedMs -= fromMs - stoppedMs
      this.signal('SIGCONT')
    }
    return working
  }

  /** Stops the processes until `work` has ended. */
  async frozen<T>(work: () => Promise<T>): Promise<T> {
    this.signal('SIGSTOP')
    try {
      return await work()
    } finally {
      this.signal('SIGCONT')
    }
  }

  private signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    for (const shell of this.shells) {
      if (shell.pid === undefined || shell.exitCode !== null || shell.signalCode !== null) continue
      process.kill(-shell.pid, signal)
      // The shell must stay awake to see its pipe close.
      shell.kill('SIGCONT')
    }
  }

  /** With SIGKILL, the last one first. Resolves when every process has closed its output. */
  async kill(): Promise<void> {
    for (const shell of [...this.shells].reverse()) {
      if (!this.shells.has(shell)) continue
      const closed = once(shell, 'close')
      shell.stdin?.destroy()
      await closed
    }
  }
}
