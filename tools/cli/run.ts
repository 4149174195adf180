/** Runs one command line: arguments in, exit status out. All its output goes to `output`. */
import { CommanderError } from 'commander'
import { exitStatus, failureOf } from './exit-status.ts'
import { dashAdvice, refuseMisread } from './misread-arguments.ts'
import { type Output, ReaderGone } from './output.ts'
import { createProgram } from './program.ts'

export interface RunOptions {
  readonly output: Output
  readonly version: string
  /**
   * Resolves with the name of the signal when the process has to end. Only commands with an orderly
   * shutdown call it.
   */
  readonly untilStopped: (endMsMax?: number) => Promise<string>
  /**
   * The file of this command, for commands that spread their work over processes. Without it they
   * run in this process alone.
   */
  readonly script?: string
}

/** @param args Without the interpreter and the program's name. Never rejects. */
export async function runCommandLine(args: readonly string[], options: RunOptions): Promise<number> {
  const { output, version, untilStopped, script } = options
  const said: Promise<void>[] = []
  const program = createProgram(
    output,
    {
      writeOut: text => said.push(output.raw(text)),
      writeErr: text => output.note(text.trimEnd()),
      outputError: (text, write) => write(/^error: unknown option .*\n$/.test(text) ? `${text}${dashAdvice}` : text),
    },
    version,
    untilStopped,
    script,
  )
  try {
    refuseMisread(program, args)
    await program.parseAsync(args, { from: 'user' })
    return exitStatus.done
  } catch (error) {
    if (error instanceof ReaderGone) return exitStatus.done
    // Commander has printed its message already.
    if (error instanceof CommanderError) return error.exitCode === 0 ? exitStatus.done : exitStatus.usage
    const { status, text } = failureOf(error)
    if (text !== '') output.note(`harmonydb: ${text}`)
    return status
  } finally {
    await Promise.allSettled(said)
  }
}
