/** The command line of `npm run release`. */
import { join } from 'node:path'
import { Command } from 'commander'
import { recordCommit } from './record.ts'
import { release } from './release.ts'

const description = `Makes a release of a commit:

  1. builds the commit in a temporary folder, with its own dependencies
  2. stops if it breaks a type or sample of the last release that the changelog
     does not name, if an entry under "Before you upgrade" has no upgrade step,
     or if its level has not risen
  3. records its stores, types, code and manual in test/released, and removes
     what the tests no longer need of earlier releases
  4. dates its section of CHANGELOG.md, and opens the next one
  5. sets the next version in the package, the examples and the manual

For a patch of an earlier release, such as 1.2.1 while HEAD is 1.3.0, name the
patch's branch. HEAD then gets its stores and its section, and keeps its version.

It needs a clean work tree, Chromium, and a system that runs workerd. After a
failure, no file has changed. It commits, tags, pushes and publishes nothing.`

const program = new Command('npm run release --')
  .description(description)
  .argument('[commit]', 'HEAD, one of its ancestors, or the branch of a patch', 'HEAD')
  .option('--next <version>', 'the next version, such as 1.0.0 or 1.2.1 (default: the next minor version)')
  .showHelpAfterError('Add --help to see the usage.')
  .parse()

// Without these handlers, the process would end before it has removed its temporary folder.
const interruption = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => interruption.abort())

try {
  await release({
    root: join(import.meta.dirname, '../..'),
    commit: program.processedArgs[0],
    next: program.opts<{ next?: string }>().next,
    date: new Date().toISOString().slice(0, 10),
    record: job => recordCommit(job, interruption.signal),
    report: console.log,
  })
} catch (error) {
  console.error(`No release was made: ${interruption.signal.aborted ? 'interrupted' : (error as Error).message}`)
  process.exitCode = 1
}
