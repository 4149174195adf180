/** What one object holds is bounded, and what would pass a bound is refused. */
import { randomBytes } from 'node:crypto'
import { expect, test, vi } from 'vitest'
import { windowBytesMax } from '../../../platform/network/pipe-wire.ts'
import { closeCodes } from '../../../platform/network/signal-wire.ts'
import { hexDecode } from '../../../src/base/hex.ts'
import { peerId } from '../../../src/base/ids.ts'
import { makeIdentity } from '../../../src/engine/mesh/identity.ts'
import { helloOf } from '../../../src/engine/witness/access.ts'
import { requestCodec } from '../../../src/engine/witness/wire.ts'
import { RawClient } from './raw-client.ts'
import { describeOnWorkerd, startCloud } from './workerd.ts'

const mebibyte = 2 ** 20
const noise = (bytes: number) => new Uint8Array(randomBytes(bytes))
const slowly = { timeoutMs: 60_000 }
const limits = { relayBytesPerSecondMax: 2 ** 40, relayRoomBytesPerSecondMax: 2 ** 40 }
/** To a witness, the first byte says that the message goes on. */
const fragment = new Uint8Array(16_384).fill(1)

/** Sends one MiB at a time. Returns how many it took until the server closed the pipe. */
async function flood(sender: RawClient, mebibytesMax: number, reader?: RawClient): Promise<number | undefined> {
  for (let sent = 1; sent <= mebibytesMax; sent++) {
    for (let at = 0; at < 64; at++) sender.write(1, fragment)
    await sender.served()
    await reader?.served()
    if (sender.got('close').length > 0 || sender.closeCode !== undefined) return sent
  }
  return undefined
}

describeOnWorkerd('the memory of an object', () => {
  test('of writes that are sent whole, 8 MiB commit, more fail with QUOTA, and the room goes on', async () => {
    const cloud = await startCloud()
    const db = await cloud.device()
    const link = await db.cluster.share({ via: cloud.via, witness: true, compress: false })
    await expect.poll(() => db.cluster.status().witness).toBe('ok')
    await expect(db.put('film', noise(8.25 * mebibyte), slowly)).rejects.toMatchObject({ code: 'QUOTA' })
    await expect.poll(() => db.cluster.status().witness).toBe('ok')
    const largest = noise(8 * mebibyte)
    await db.put('largest', largest, slowly)
    await db.close()

    const friend = await cloud.join(link)
    expect(Buffer.compare((await friend.get('largest', slowly)) as Uint8Array, largest)).toBe(0)
    expect(await friend.get('film')).toBeUndefined()
  })

  test('unfinished messages share 24 MiB, and the device that holds most loses its pipe', async () => {
    const cloud = await startCloud()
    async function admitted(): Promise<RawClient> {
      const client = await RawClient.connect(cloud, 'r')
      const hello = helloOf(makeIdentity(noise(32)), hexDecode(client.got('offer')[0]!.ticket)!, peerId(client.id))
      client.send({ type: 'witness', pipe: 1 })
      client.write(1, Uint8Array.of(0, ...requestCodec.encode(hello)))
      await expect.poll(() => client.got('data')).not.toEqual([])
      return client
    }
    const [first, second] = [await admitted(), await admitted()]
    expect(await flood(first, 15)).toBeUndefined()
    expect(await flood(second, 8)).toBeUndefined()
    expect(first.got('close')).toEqual([])
    expect(await flood(second, 2)).toBeUndefined()
    await expect.poll(() => first.got('close')).toMatchObject([{ reason: 'the witness is short of memory' }])
  })

  test('a client that reads gets any amount, and one that does not is closed', async () => {
    const cloud = await startCloud({ limits })
    const connect = () => RawClient.connect(cloud, 'r')
    const [ada, reader, bob, idler] = [await connect(), await connect(), await connect(), await connect()]
    await ada.openTo(reader)
    expect(await flood(ada, 14, reader)).toBeUndefined()
    expect(reader.got('data')).toHaveLength(14 * 64)

    await bob.openTo(idler)
    idler.socket.pause()
    expect(await flood(bob, 14)).toBe(12)
    idler.socket.resume()
    await expect.poll(() => idler.closeCode).toBe(4413)
    expect([ada, reader, bob].map(({ closeCode }) => closeCode)).toEqual([undefined, undefined, undefined])
  })

  test('idle clients share one bound, and the object is reset before closed ones exceed theirs', async () => {
    const cloud = await startCloud({ limits })
    async function idlePipe(): Promise<RawClient> {
      const [sender, idler] = [await RawClient.connect(cloud, 'r'), await RawClient.connect(cloud, 'r')]
      await sender.openTo(idler)
      idler.socket.pause()
      return sender
    }
    const [first, second] = [await idlePipe(), await idlePipe()]
    expect(await flood(first, 10)).toBeUndefined()
    expect(await flood(second, 7)).toBeUndefined()
    await expect.poll(() => first.got('close')).toHaveLength(1)

    await flood(second, 6)
    await flood(await idlePipe(), 1)
    await expect.poll(() => first.closeCode).toBeDefined()
    await (await RawClient.connect(cloud, 'r')).served()
  })
})

describeOnWorkerd('a sender above its rate', () => {
  /** At this rate next to nothing is paid during a test, so the machine's speed does not matter. */
  async function sendOverPipes(pipes: number, bytesEach: number): Promise<{ sender: RawClient; reader: RawClient }> {
    const cloud = await startCloud({ limits: { relayBytesPerSecondMax: 16 } })
    const [sender, reader] = [await RawClient.connect(cloud, 'rate'), await RawClient.connect(cloud, 'rate')]
    await sender.openTo(reader, pipes)
    let frames = 0
    for (let sent = 0; sent < bytesEach && sender.closeCode === undefined; sent += fragment.length) {
      for (let at = 0; at < pipes; at++) sender.write(2 * at + 1, fragment)
      frames += pipes
      // The reader must keep up, or it would be the one that is closed.
      if (frames % 64 === 0)
        await vi.waitUntil(() => reader.got('data').length === frames || sender.closeCode, {
          interval: 1,
          timeout: 60_000,
        })
    }
    await sender.served()
    return { sender, reader }
  }

  test('stays if each of its pipes keeps to its window, as a leader with many followers does', async () => {
    const { sender } = await sendOverPipes(16, windowBytesMax)
    expect(sender.closeCode).toBeUndefined()
  })

  test('stays if most of those pipes end while it still owes for them', async () => {
    const { sender } = await sendOverPipes(16, windowBytesMax)
    for (let at = 1; at < 16; at++) sender.send({ type: 'close', pipe: 2 * at + 1, reason: '' })
    sender.write(1, fragment)
    await sender.served()
    expect(sender.closeCode).toBeUndefined()
  })

  test('stays if those pipes end while their windows are on the way', async () => {
    const { sender, reader } = await sendOverPipes(16, 0)
    for (let at = 1; at < 16; at++) reader.send({ type: 'close', pipe: 2 * at + 2, reason: '' })
    await expect.poll(() => sender.got('close')).toHaveLength(15)
    for (let sent = 0; sent < windowBytesMax; sent += fragment.length)
      for (let at = 0; at < 16; at++) sender.write(2 * at + 1, fragment)
    await sender.served()
    expect(sender.closeCode).toBeUndefined()
  })

  test('is closed if it ignores its window, as soon as it owes four windows', async () => {
    const { sender, reader } = await sendOverPipes(1, 16 * windowBytesMax)
    expect(sender.closeCode).toBe(closeCodes.tooMuch)
    await reader.served()
    expect((reader.got('data').length * fragment.length) / windowBytesMax).toBeCloseTo(4, 0)
  })
})
