/**
 * Runs examples one after the other in this process, each in the directory that it lies in, and
 * prints what became of them as JSON: `{ printed, error }` for each path among the arguments.
 */
import { dirname } from 'node:path'
import { pathToFileURL } from 'node:url'
import { format } from 'node:util'

const results = []
for (const path of process.argv.slice(2)) {
  const printed = []
  console.log = (...values) => void printed.push(format(...values))
  process.chdir(dirname(path))
  const error = await import(pathToFileURL(path).href).then(
    () => undefined,
    cause => format(cause),
  )
  results.push({ printed, error })
}
// Databases that an example left open do not matter any more.
process.stdout.write(JSON.stringify(results), () => process.exit())
