/** The rows that `harmonydb/cloudflare` of a release has stored in Durable Objects, on workerd. */
import { randomBytes } from 'node:crypto'
import { describe, expect } from 'vitest'
import { type Size, stepBytes } from '../../../platform/cloudflare/ledger.ts'
import { unwrap } from '../../../src/base/errors.ts'
import { partsOf } from '../../../src/kv/encoding/key.ts'
import { decodeValue } from '../../../src/kv/encoding/value-decode.ts'
import { continueBoard, sentDifferences } from '../../released/board-content.ts'
import { type Site, storedPorts } from '../../released/board-site.ts'
import { putFiles, readFixture, releasesWith } from '../../released/fixture.ts'
import { copyingWorker, objectsIn, type StoredObjects } from '../../released/make-objects.ts'
import { current } from '../any-build.ts'
import { type Cloud, describeOnWorkerd, startCloud } from '../cloudflare/workerd.ts'
import { test } from '../site-kit.ts'

/** What the ledger has counted, in steps. */
async function booksOf(cloud: Cloud) {
  const rows = (await objectsIn(cloud))['ledger']![0]!.rows.map(([key, value]) => ({
    kind: partsOf(new Uint8Array(key!))[0],
    value: unwrap(decodeValue(new Uint8Array(value!))),
  }))
  const valuesOf = <T>(wanted: string) => rows.filter(({ kind }) => kind === wanted).map(({ value }) => value as T)
  const sizes = valuesOf<Size>('room').map(({ bytes }) => bytes / stepBytes)
  return { total: valuesOf<number>('total')[0]! / stepBytes, sizes: sizes.sort() }
}

const tombstone = 1 / 8

describeOnWorkerd('Durable Objects', () => {
  describe.each(releasesWith('objects'))('of release %s', release => {
    const { files, link, objects } = readFixture<StoredObjects>(release, 'objects')

    async function putBack(site: Site): Promise<Cloud> {
      putFiles(site.folder, files)
      const cloud = await startCloud({ source: copyingWorker('harmonydb/cloudflare') })
      expect(await objectsIn(cloud, objects)).toEqual(objects)
      // An object looks for its table only when it starts.
      await cloud.restart()
      await site.line({ url: cloud.http }, storedPorts.objects)
      return cloud
    }

    test('the witness serves one device at a time: a new one, one with drafts, and the creator', async ({ site }) => {
      await putBack(site)
      const tablet = await site.peer(current, 'tablet')
      await tablet.cluster.join(link)
      expect(await tablet.get('missed')).toBe(true)
      expect(await continueBoard(tablet)).toEqual([])
      await tablet.close()
      const phone = await site.peer(current, 'phone')
      expect(await sentDifferences(phone, 'phone')).toEqual([])
      await phone.close()
      const laptop = await site.peer(current, 'laptop')
      expect(await laptop.get('stock', { consistency: 'linearizable' })).toBe(4)
    })

    test('the ledger goes on counting a room that grows, and is deleted', async ({ site }) => {
      const cloud = await putBack(site)
      expect(await booksOf(cloud)).toEqual({ total: 1 + tombstone, sizes: [tombstone, 1] })
      const laptop = await site.peer(current, 'laptop')
      await laptop.put('photo', new Uint8Array(randomBytes(2 * stepBytes)))
      await expect.poll(() => booksOf(cloud)).toEqual({ total: 3 + tombstone, sizes: [tombstone, 3] })
      await laptop.close()
      expect(await cloud.json('/delete', link)).toBe(true)
      expect(await booksOf(cloud)).toEqual({ total: 2 * tombstone, sizes: [tombstone, tombstone] })
    })
  })
})
