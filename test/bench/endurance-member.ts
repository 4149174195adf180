/** How a member answers the requests of the suite `endurance`. */
import { createHash } from 'node:crypto'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { Database } from '../../src/api/types.ts'
import { ListCallers, touchLists } from './endurance-lists.ts'
import { Puts } from './endurance-puts.ts'
import type { Condition, EnduranceRequests, EnduringMember, PutLoad } from './endurance-requests.ts'
import { buffers, Records, versionOf } from './records.ts'

const blockBytes = 512
const readTogether = 100

export function enduranceHandlers(member: () => EnduringMember): EnduranceRequests {
  let puts: Puts | undefined
  let lists: ListCallers | undefined
  const begun = (): Puts => {
    if (puts === undefined) throw new Error('no puts are running: call beginPuts first')
    return puts
  }
  return {
    async beginPuts(load) {
      const { db } = member()
      puts = new Puts(load, (key, value) => db.put(key, value))
    },
    puts: async () => begun().progress,
    endPuts: () => begun().end(),
    async condition({ collected }) {
      if (collected) collect()
      return conditionOf(member())
    },
    joining: async () => member().joining(),
    cutLinks: async () => member().links.cut(),
    mendLinks: async () => member().links.mend(),
    verifyPuts: ({ load, versions }) => verify(member().db, load, versions),
    async beginLists(load) {
      lists = new ListCallers(member().db, load)
    },
    endLists: async () => lists?.end(),
    touchLists: ({ lists: some, timeoutMs }) => touchLists(member().db, some, timeoutMs),
    digest: () => digestOf(member().db),
  }
}

function collect(): void {
  const { gc } = globalThis as { gc?: () => void }
  if (gc === undefined) throw new Error('this process was started without --expose-gc')
  gc()
}

function conditionOf({ db, dir }: EnduringMember): Condition {
  const { rss, heapUsed, external } = process.memoryUsage()
  const { log, storage } = db.status()
  const files = readdirSync(dir, { recursive: true, withFileTypes: true }).flatMap(entry => {
    if (!entry.isFile()) return []
    const path = join(entry.parentPath, entry.name)
    // The database may have deleted the file since it was listed.
    const bytes = (statSync(path, { throwIfNoEntry: false })?.blocks ?? 0) * blockBytes
    return [{ isLog: path.slice(dir.length).includes('log'), bytes }]
  })
  const sum = (some: readonly { readonly bytes: number }[]): number =>
    some.reduce((total, { bytes }) => total + bytes, 0)
  return {
    rssBytes: rss,
    heapBytes: heapUsed + external,
    logBytes: storage.logBytes,
    directoryBytes: sum(files),
    logFileBytes: sum(files.filter(({ isLog }) => isLog)),
    firstIndex: log.firstIndex,
    lastIndex: log.lastIndex,
    appliedIndex: db.cluster.status().appliedIndex,
    stateBytes: storage.bytes,
  }
}

async function verify(db: Database, load: PutLoad, versions: Uint32Array): Promise<void> {
  const records = new Records(load.records, buffers, load)
  for (let from = 0; from < load.keys; from += readTogether) {
    const some = Array.from({ length: Math.min(readTogether, load.keys - from) }, (_, i) => from + i)
    const keys = some.map(key => records.key(load.from + key))
    const values = await db.getMany<Uint8Array>(keys, { consistency: 'local' })
    for (const [i, value] of values.entries()) {
      const key = some[i]!
      const version = versions[key]!
      if (version === 0 && value === undefined) continue
      records.check(load.from + key, value, true)
      if (versionOf(value!) !== version) {
        throw new Error(
          `record ${load.from + key} has version ${versionOf(value!)}, but version ${version} was acknowledged`,
        )
      }
    }
  }
}

async function digestOf(db: Database): ReturnType<EnduranceRequests['digest']> {
  const hash = createHash('sha256')
  let keys = 0
  const { appliedIndex } = db.cluster.status()
  for await (const { key, value, version } of db.scan<Uint8Array>({}, { consistency: 'local' })) {
    hash
      .update(key[0] as Uint8Array)
      .update(value)
      .update(version)
    keys++
  }
  return { appliedIndex, keys, sha256: hash.digest('hex') }
}
