/**
 * The memory of a process whose data is eight times its cache, as the system measures it. The peak
 * resident size stays within that of the same process with an empty database, plus the cache, plus
 * an allowance for the consensus log's cache (8 MiB), the current reads and writes, and uncollected
 * garbage. The allowance is smaller than the data.
 */
import { readFileSync } from 'node:fs'
import { beforeAll, expect, test } from 'vitest'
import { type Bundle, bundle, temporaryFolder, Watched } from '../cli-kit.ts'

const mebibyte = 1024 * 1024
const cacheBytes = 10 * mebibyte
const dataBytes = 8 * cacheBytes
const slackBytes = 72 * mebibyte
const valueBytes = 4000

let built: Bundle

beforeAll(async () => {
  built = await bundle()
})

/** The peak of a child process with this many keys. */
async function peakBytes(keys: number): Promise<{ readonly bytes: number; readonly stored: number }> {
  const folder = temporaryFolder()
  const child = new Watched(built.childMemory, [folder.in('db'), cacheBytes, keys, valueBytes, 2000].map(String))
  try {
    const done = await child.line(line => (line.startsWith('done ') ? line.slice(5) : undefined), 'done', 100_000)
    const status = readFileSync(`/proc/${child.process.pid}/status`, 'utf8')
    const peak = /^VmHWM:\s+(\d+) kB$/m.exec(status)?.[1]
    return { bytes: Number(peak) * 1024, stored: JSON.parse(done).storage.bytes }
  } finally {
    child.process.kill('SIGKILL')
    await child.ended()
    folder.remove()
  }
}

test.skipIf(process.platform !== 'linux')(
  'data of eight times cacheBytes needs no more memory than the cache and 72 MiB',
  async () => {
    const empty = await peakBytes(0)
    const full = await peakBytes(Math.ceil(dataBytes / valueBytes))
    expect(full.stored).toBeGreaterThanOrEqual(dataBytes)
    expect(empty.bytes).toBeGreaterThan(20 * mebibyte)
    const more = (full.bytes - empty.bytes) / mebibyte
    expect(more).toBeLessThan((cacheBytes + slackBytes) / mebibyte)
  },
  200_000,
)
