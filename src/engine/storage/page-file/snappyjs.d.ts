/** The package has no declarations; this is the part that works on buffers of the caller's. */
declare module 'snappyjs/snappy_compressor.js' {
  export class SnappyCompressor {
    constructor(uncompressed: Uint8Array)
    maxCompressedLength(): number
    /** Returns the length; bytes beyond the end of `outBuffer` are dropped. */
    compressToBuffer(outBuffer: Uint8Array): number
  }
}
