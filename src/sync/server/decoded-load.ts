/**
 * Bounds the memory of the values that rules and calls hold while they run. Decoded, a value can
 * take a hundred times its bytes: an empty map has two. So writes with many objects take turns.
 */
import { tagDate, tagNamedArray } from '../../core/encoding/value-format.ts'
import type { CallRequest, WriteRequest } from '../protocol/requests.ts'

/** About 50 MB. One write with more runs alone. */
const objectsMax = 250_000
/** Ordinary writes never wait. `writesInFlight` bounds their sum. */
const objectsMin = 500

export class DecodedLoad {
  private objects = 0
  private readonly waiting: { readonly objects: number; readonly begin: () => void }[] = []

  during<T>(request: WriteRequest | CallRequest, run: () => Promise<T>): Promise<T> {
    const objects = objectsIn(request)
    if (objects < objectsMin) return run()
    return new Promise<void>(begin => {
      this.waiting.push({ objects, begin })
      this.admit()
    })
      .then(run)
      .finally(() => {
        this.objects -= objects
        this.admit()
      })
  }

  private admit(): void {
    for (let next = this.waiting[0]; next !== undefined; next = this.waiting[0]) {
      if (this.objects > 0 && this.objects + next.objects > objectsMax) return
      this.waiting.shift()
      this.objects += next.objects
      next.begin()
    }
  }
}

export const isLight = (request: WriteRequest | CallRequest): boolean => objectsIn(request) < objectsMin

/** At most this many: each object begins with its tag. */
function objectsIn(request: WriteRequest | CallRequest): number {
  const values =
    request.type === 'call' ? [request.args] : request.ops.flatMap(op => (op.type === 'put' ? [op.value] : []))
  let objects = 0
  for (const value of values) for (const byte of value) if (byte >= tagDate && byte <= tagNamedArray) objects++
  return objects
}
