/**
 * A child process that is killed while it writes: `DIR SEED COUNT FROM CACHEBYTES CHECKPOINTBYTES`.
 * It continues a script (`simulation/storage/crash-script.ts`) after its first FROM writes, and
 * prints `open`, the growing number of acknowledged writes, and `done`.
 */
import { writeSync } from 'node:fs'
import { openNodeCore } from '../../platform/node/open.ts'
import { createDatabase } from '../../src/index.ts'
import { makeScript } from '../simulation/storage/crash-script.ts'
import { writeScript } from './local-kit.ts'

const [dir = '', ...numbers] = process.argv.slice(2)
const [seed = 0, count = 0, from = 0, cacheBytes = 0, checkpointBytes = 0] = numbers.map(Number)
const script = makeScript(seed, count)

// Written synchronously, so that a killed process has reported every acknowledgement it received
// before its next step.
const tell = (text: string): void => void writeSync(1, `${text}\n`)

const db = createDatabase(await openNodeCore({ name: 'killed', storage: { dir }, cacheBytes, checkpointBytes }))
tell('open')
await writeScript(db, script, from, count, { onSubmitted() {}, onAcknowledged: writes => tell(String(writes)) })
tell('done')
await db.close()
