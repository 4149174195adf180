/** A bucket for the backups of simulated hosts. It can fail, hang, and list as real ones do. */
import type { SimulatedCluster } from '../../../platform/simulation/cluster.ts'
import type { SimulatedProcess } from '../../../platform/simulation/process.ts'
import { equalBytes } from '../../../src/base/bytes.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { type SeededRandom, seededRandom } from '../../../src/base/random.ts'
import type { BackupSettings } from '../../../src/hosting/host/backup/backup-deps.ts'
import type { Bucket } from '../../../src/hosting/host/backup/bucket.ts'

export const dayMs = 24 * 60 * 60 * 1000

export class SimulatedBucket {
  readonly objects = new Map<string, Uint8Array>()
  readonly requests: { readonly verb: string; readonly name: string; readonly atMs: number }[] = []
  /** Names that were written again with other bytes. Only the renewals of owner records may be. */
  readonly changed: string[] = []
  /** `shaky`: some requests fail, some puts take effect after their failure, some take seconds. */
  state: 'up' | 'down' | 'shaky' | 'hanging' = 'up'
  /** `sparse`: some pages are empty, although more follow. */
  listing: 'sorted' | 'unsorted' | 'sparse' = 'sorted'
  endpoint = 'https://simulated'
  private readonly cluster: SimulatedCluster
  private readonly random: SeededRandom
  private readonly place: string

  constructor(cluster: SimulatedCluster, seed = 0, place = 's3://simulated') {
    this.cluster = cluster
    this.random = seededRandom(`bucket ${seed}`)
    this.place = place
  }

  /** A bucket of the same name at another endpoint, with the present objects. */
  copy(): SimulatedBucket {
    const copy = new SimulatedBucket(this.cluster, this.requests.length, this.place)
    for (const [name, bytes] of this.objects) copy.objects.set(name, bytes)
    copy.endpoint = `${this.endpoint}/copy`
    copy.listing = this.listing
    return copy
  }

  /** Without those for the owner records, which even an idle host lists. */
  get chainRequests(): SimulatedBucket['requests'] {
    return this.requests.filter(({ name }) => !name.startsWith('owner'))
  }

  /** The oldest first. */
  namesOf(id: string, ending = ''): string[] {
    const names = [...this.objects.keys()].filter(name => name.includes(id) && name.endsWith(ending))
    return names.sort().reverse()
  }

  /** For one life of a process. What it has sent may arrive after its crash. */
  settingsFor(process: SimulatedProcess, more: Partial<BackupSettings> = {}): BackupSettings {
    if (!process.running) process.restart()
    const { clock } = process.platform
    const { objects, random, cluster } = this
    const request = <T>(verb: string, name: string, effect: () => T): Promise<T> =>
      new Promise((resolve, reject) => {
        const { state } = this
        this.requests.push({ verb, name, atMs: cluster.nowMs })
        const fail = (): void => reject(new HarmonyError('TIMEOUT', `the bucket ${this.place} fails`))
        if (state === 'down' || state === 'hanging') return void clock.after(state === 'down' ? 5 : 60_000, fail)
        const delayMs = random.between(5, state === 'shaky' && random.chance(0.2) ? 3000 : 30)
        let result: T
        cluster.world.after(delayMs, `the bucket does ${verb}`, () => {
          result = effect()
        })
        if (state === 'shaky' && random.chance(0.3)) clock.after(5, fail)
        else clock.after(delayMs * 1.1 + 5, () => resolve(result))
      })
    const bucket: Bucket = {
      place: this.place,
      endpoint: this.endpoint,
      put: (name, bytes) =>
        request('put', name, () => {
          const isRenewal = name.startsWith('owner-renewals/')
          if (!isRenewal && objects.has(name) && !equalBytes(objects.get(name)!, bytes)) this.changed.push(name)
          objects.set(name, bytes)
        }),
      get: name => request('get', name, () => objects.get(name)),
      delete: name => request('delete', name, () => void objects.delete(name)),
      list: (folder, next = '') =>
        request('list', folder, () => {
          if (this.listing === 'sparse' && random.chance(0.4)) return { objects: [], next }
          const rest = [...objects.keys()].filter(name => name.startsWith(folder) && name > next).sort()
          const page = rest.slice(0, 20).map(name => ({ name, bytes: objects.get(name)!.length }))
          const last = rest.length > page.length ? page.at(-1)!.name : undefined
          return { objects: this.listing === 'unsorted' ? random.shuffle(page) : page, next: last }
        }),
    }
    return { bucket, keepMs: 30 * dayMs, ...more }
  }
}
