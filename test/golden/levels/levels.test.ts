/**
 * The bytes that peers write at each level. If a line of a released level differs, older peers
 * cannot read this build: restore the encoder, and give the new format a row of its own in
 * `formatLevels`. UPDATE_GOLDEN=1 writes the file of a level that has none yet.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { hexDecode, hexEncode } from '../../../src/base/hex.ts'
import { peerId } from '../../../src/base/ids.ts'
import { buildLevel, formatLevels } from '../../../src/base/levels.ts'
import { decodeFrames, encodeHello, encodeReject, FrameWriter } from '../../../src/engine/mesh/frame.ts'
import { decodeConfiguration, encodeConfiguration } from '../../../src/engine/raft/configuration.ts'
import { samples } from './samples.ts'

it.each([...new Set(Object.values(formatLevels))])('LEVEL1: the formats of level %i stay as they are', level => {
  const lines = Object.entries(samples).flatMap(([name, all]) =>
    formatLevels[name as keyof typeof samples] === level ? all.map(bytes => `${name} ${hexEncode(bytes)}`) : [],
  )
  const file = new URL(`level-${level}.txt`, import.meta.url)
  if (process.env.UPDATE_GOLDEN === '1' && !existsSync(file)) writeFileSync(file, `${lines.join('\n')}\n`)
  expect(lines).toEqual(readFileSync(file, 'utf8').trimEnd().split(/\r?\n/))
})

it('no format is above the level of this build', () => {
  expect(Math.max(...Object.values(formatLevels))).toBeLessThanOrEqual(buildLevel)
})

it('a configuration of a higher level is named as such, also in a later format', () => {
  const voters = [peerId('a'.repeat(32))]
  const bytes = encodeConfiguration({
    voters,
    outgoing: [],
    learners: [],
    learnersNext: [],
    everyone: true,
    level: 513,
  })
  expect(hexEncode(bytes)).toBe(`0301020101${voters[0]}000000`)
  for (const later of [bytes, hexDecode('090102ffff')!]) {
    const error = { code: 'VERSION_MISMATCH', message: expect.stringContaining('level 513') }
    expect(decodeConfiguration(later)).toMatchObject({ ok: false, error })
  }
})

it('LEVEL7: the header, the start of hello, and reject stay as they are', () => {
  const bytes = (count: number, byte: number): Uint8Array => new Uint8Array(count).fill(byte)
  const start = {
    ...({ kind: 'node', id: peerId('a'.repeat(32)) } as const),
    ...{ publicKey: bytes(32, 0x11), nonce: bytes(32, 0x22), roomHash: bytes(32, 0x33), instance: bytes(8, 0x44) },
  }
  const hello = { ...start, abilities: { features: 3, level: 2, levelMax: 1 } }
  const released = `0200010001${start.id}${'11'.repeat(32)}${'22'.repeat(32)}${'33'.repeat(32)}${'44'.repeat(8)}`
  expect([start, hello].map(one => hexEncode(encodeHello(one)))).toEqual([released, `${released}0300000002000100`])

  const writer = new FrameWriter()
  writer.frame('reject', encodeReject('version', 'old'))
  expect(hexEncode(writer.finish())).toMatch(/^4802[0-9a-f]{8}030502036f6c64$/)
  writer.frame('hello', Uint8Array.of(...encodeHello(hello), 9, 9, 9))
  expect(decodeFrames(writer.finish())).toMatchObject({ ok: true, frames: [{ hello }] })
})
