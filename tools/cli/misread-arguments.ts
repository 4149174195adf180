/**
 * Refuses command lines in which Commander would take data for an option, or an option for data. A
 * script passes keys and values that it does not choose, and trusts the status 0.
 *
 *   -V1St delete    would print the version, and delete nothing
 *   put flag -h     would print the help, and store nothing
 *   --dir --json    after an empty variable, would use a directory of the name "--json"
 */
import type { Command } from 'commander'
import { usage } from './exit-status.ts'

export const dashAdvice = 'To pass an argument that begins with -, put it last, after --'

/** @throws CommandExit */
export function refuseMisread(program: Command, args: readonly string[]): void {
  const [first = ''] = args
  if (/^(-V|--version$)/.test(first) && (args.length > 1 || !['-V', '--version'].includes(first)))
    throw usage(`${first} would only print the version; give -V or --version alone`)
  const { command, rest } = commandOf(program, args)
  const optionOf = (arg: string | undefined) => command.options.find(({ long }) => long === arg)
  for (let at = 0; at < rest.length && rest[at] !== '--'; at++) {
    const arg = rest[at]!
    if (arg === '-h' && rest.length > 1)
      throw usage(`-h would only print the help; for that, give it alone, or write --help. ${dashAdvice}`)
    if (optionOf(arg)?.required !== true) continue
    const value = rest[++at]
    if (optionOf(value) !== undefined)
      throw usage(`${arg} lacks its value, because ${value} is an option; if that is the value, write ${arg}=${value}`)
  }
}

function commandOf(command: Command, args: readonly string[]): { command: Command; rest: readonly string[] } {
  const inner = command.commands.find(one => one.name() === args[0])
  return inner === undefined ? { command, rest: args } : commandOf(inner, args.slice(1))
}
