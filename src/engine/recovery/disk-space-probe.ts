/**
 * Tests whether a full disk has space again: it writes a file durably and removes it, because no
 * port reports free space. In OPFS, the store's own files are tried instead (PAGE10).
 */
import type { Directory } from '../../platform.ts'

export const probeFile = 'probe'
/** More than a log allocates at a time. */
export const probeBytes = 8 * 1024 * 1024

export function probeSpace(directory: Directory, done: (hasSpace: boolean) => void): void {
  directory.openPages(probeFile, pages => {
    if (!pages.ok) return done(false)
    const file = pages.value
    const piece = new Uint8Array(Math.floor(file.extentBytesMax / file.sectorBytes) * file.sectorBytes).fill(0x5a)
    for (let at = 0; at < probeBytes; at += piece.length) file.write(at, piece)
    file.sync(error => {
      file.close(() => directory.remove(probeFile, () => done(error === undefined)))
    })
  })
}
