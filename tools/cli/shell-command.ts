/**
 * The command `shell`: JavaScript with an open database. Through a running peer it has no drafts,
 * and `db.cluster` refuses `join`, `adopt`, `recover`, `invite` and `guests`. From a pipe, each
 * statement runs once its line is complete, so a chain of calls whose lines begin with a dot needs
 * parentheses.
 */
import { once } from 'node:events'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { type REPLEval, type REPLServer, Recoverable, start, writer } from 'node:repl'
import { PassThrough } from 'node:stream'
import { inspect } from 'node:util'
import {
  anyOf,
  arrayRemove,
  arrayUnion,
  type Database,
  editText,
  HarmonyError,
  increment,
  isHarmonyError,
  patch,
} from '../../src/index.ts'
import { withTarget } from './data-commands.ts'
import { CommandExit, exitStatus } from './exit-status.ts'
import { linesOf } from './lines.ts'
import { harmless, type Output } from './output.ts'
import type { TargetLocation } from './target.ts'
import { asUtf8 } from './text-input.ts'

export interface ShellOptions extends TargetLocation {
  readonly collection?: string | undefined
  readonly rules?: string | undefined
}

/** What statements can use. */
interface Names {
  readonly db: Database
  readonly collection?: object
}

const historyFile = '.harmonydb_shell_history'

/**
 * Runs statements from standard input. `db` is the database, and `await` works everywhere. Without
 * a terminal, each statement waits for the one before it.
 * @throws CommandExit if a statement failed that did not come from a terminal.
 */
export async function shell(options: ShellOptions, output: Output): Promise<void> {
  await withTarget(options, 'existing', output, async (db, { dir, through }) => {
    const names = await namesFor(db, options, output)
    if (process.stdin.isTTY !== true) return runScript(names)
    const peer = options.room === undefined ? 'the peer' : `the room ${options.room} of the host`
    output.note(`db is ${through === 'peer' ? `${peer} that runs in ${dir}` : dir}`)
    const example = names.collection ? 'collection.find({ limit: 3 })' : "db.put('a', 1) and await db.get('a')"
    output.note(`Try await ${example}. Leave with .exit`)
    const colors = process.stdout.isTTY === true && process.stdout.hasColors()
    const repl = withDatabase(start({ prompt: 'db> ', ignoreUndefined: true, writer: shownWith(colors) }), names)
    repl.setupHistory(join(homedir(), historyFile), () => {})
    await once(repl, 'exit')
  })
}

async function namesFor(plain: Database, { collection, rules }: ShellOptions, output: Output): Promise<Names> {
  const read = { consistency: 'local' } as const
  if (collection === undefined) {
    const { catalogOf, declaredIn, withCollections } = await import('./stored-collections.ts')
    const declared = await declaredIn(rules)
    try {
      return { db: withCollections(plain, await catalogOf(plain, read), declared).db }
    } catch (error) {
      // Keys can be read and repaired all the same.
      if (rules !== undefined || !isHarmonyError(error)) throw error
      output.note(`db.collections is empty: ${error.message}`)
      return { db: plain }
    }
  }
  const { chosenIn } = await import('./document-commands.ts')
  const { db, documents, isChecked } = await chosenIn(plain, { collection, rules, space: undefined }, read)
  if (!isChecked && process.stdin.isTTY === true) output.note('No schema checks documents; --rules FILE would.')
  Object.defineProperty(documents, inspect.custom, {
    value: () => 'Collection: try await collection.find({ limit: 3 })',
  })
  return { db, collection: documents }
}

/** `inspect` escapes control characters in strings, but not in the messages of errors. */
const shownWith =
  (colors: boolean) =>
  (value: unknown): string => {
    const text = inspect(value, { ...writer.options, colors: false })
    return colors && harmless(text) === text ? inspect(value, { ...writer.options, colors }) : harmless(text)
  }

function withDatabase(repl: REPLServer, names: Names): REPLServer {
  // Its fields are internals, and fill pages.
  Object.defineProperty(names.db, inspect.custom, {
    value: () => "Database: try await db.get('a'), db.status() or db.cluster.members()",
  })
  Object.defineProperty(names.db, 'collections', { value: explained(names.db.collections) })
  Object.assign(repl.context, { ...names, isHarmonyError, anyOf, increment, arrayUnion, arrayRemove, patch, editText })
  return repl
}

/** A copy in which the name of no collection throws an error that lists the names. */
function explained(collections: object): object {
  const names = Object.keys(collections).join(', ') || 'none'
  const others = new Proxy(
    { [inspect.custom]: () => `Collections: ${names}` },
    {
      get(target, name) {
        // `await` and `JSON.stringify` ask any object for these.
        if (typeof name === 'symbol' || name in target || name === 'then' || name === 'toJSON')
          return Reflect.get(target, name)
        const advice = 'one that was never written needs --rules FILE'
        throw new HarmonyError('VALIDATION', `there is no collection "${name}"; there are: ${names}; ${advice}`)
      },
    },
  )
  return Object.create(others, Object.getOwnPropertyDescriptors(collections))
}

async function runScript(names: Names): Promise<void> {
  const input = new PassThrough()
  const repl = withDatabase(
    start({
      prompt: '',
      input,
      output: process.stdout,
      terminal: false,
      ignoreUndefined: true,
      writer: shownWith(false),
    }),
    names,
  )
  const left = once(repl, 'exit').then(() => true)
  // The interpreter prompts when it has finished a line. Its types say that it cannot be told to
  // do something else then.
  let finished = (): void => {}
  Object.assign(repl, { displayPrompt: () => finished() })
  const isUnfinished = watchStatements(repl)
  let number = 0
  for await (const line of linesOfScript()) {
    number++
    const word = /^\s*\.([^\s\d.]\S*)/.exec(line)?.[1]
    // The statement before it has run without it, so what follows would work on wrong values.
    if (word !== undefined && !isUnfinished() && !Object.hasOwn(repl.commands, word)) {
      repl.close()
      throw new CommandExit(
        exitStatus.failed,
        `line ${number} begins with a dot, but the statement before it has run already; put the whole expression in parentheses`,
      )
    }
    const ended = new Promise<false>(resolve => {
      finished = () => resolve(false)
    })
    input.write(`${line}\n`)
    if (await Promise.race([ended, left])) break
  }
  repl.close()
  if (isUnfinished()) throw new CommandExit(exitStatus.failed, 'the input ends within a statement, which was not run')
  // The interpreter keeps the last error there, as it does for users.
  if (repl.context._error !== undefined) throw new CommandExit(exitStatus.failed, 'a statement failed')
}

/** The interpreter also ends a line at a carriage return alone. */
async function* linesOfScript(): AsyncGenerator<string> {
  for await (const line of linesOf(asUtf8(process.stdin, { file: '-' }), Number.POSITIVE_INFINITY))
    if ('text' in line) yield* line.text.split('\r')
}

/** Returns a function that tells whether the interpreter waits for the rest of a statement. */
function watchStatements(repl: REPLServer): () => boolean {
  const run = repl.eval
  let isUnfinished = false
  const watched: REPLEval = (code, context, file, done) => {
    isUnfinished = false
    run.call(repl, code, context, file, (error, result) => {
      isUnfinished = error instanceof Recoverable
      done(error, result)
    })
  }
  Object.assign(repl, { eval: watched })
  return () => isUnfinished
}
