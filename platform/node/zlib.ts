/** The port `Zlib`. The module is loaded at its first use: a database without a room needs none. */
import type { Zlib } from '../../src/base/compression/zlib.ts'

const zlib = () => process.getBuiltinModule('node:zlib')

export const nodeZlib: Zlib = {
  deflate: (bytes, level) => zlib().deflateRawSync(bytes, { level }),
  inflate(deflated, bytesMax) {
    try {
      return zlib().inflateRawSync(deflated, { maxOutputLength: bytesMax })
    } catch {
      return undefined
    }
  },
}
