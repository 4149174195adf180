/**
 * A bounded cache of the long values that were recently sent or received. The next delta often
 * refers to one of them before the store has it, or after the store has a newer one.
 */
import { keyText } from '../../../base/key-map.ts'
import { type Base, type BaseName, nameOf } from './packed.ts'

/** The parts of the largest write fit. */
const bytesMax = 24 * 1024 * 1024
const itemBytes = 512

interface Recent {
  readonly key: string
  readonly value: Uint8Array
}

const textOf = ({ key, length, crc }: BaseName): string => `${length} ${crc} ${keyText(key)}`

export class RecentValues {
  /** The oldest first. */
  private readonly byName = new Map<string, Recent>()
  /** For each link and key, the last value that has crossed it. */
  private readonly byLink = new Map<string, Map<string, Recent>>()
  private bytes = 0

  add(base: Base, link = ''): void {
    const name = textOf(nameOf(base))
    // A view would keep its whole message.
    const recent = this.byName.get(name) ?? { key: keyText(base.key), value: new Uint8Array(base.value) }
    if (!this.byName.delete(name)) this.bytes += recent.value.length + itemBytes
    this.byName.set(name, recent)
    this.byLink.set(link, (this.byLink.get(link) ?? new Map()).set(recent.key, recent))
    for (const [oldName, old] of this.byName) {
      if (this.bytes <= bytesMax) return
      this.bytes -= old.value.length + itemBytes
      this.byName.delete(oldName)
      for (const last of this.byLink.values()) if (last.get(old.key) === old) last.delete(old.key)
    }
  }

  find(name: BaseName): Uint8Array | undefined {
    return this.byName.get(textOf(name))?.value
  }

  lastOn(link: string, key: Uint8Array): Uint8Array | undefined {
    return this.byLink.get(link)?.get(keyText(key))?.value
  }

  forget(link: string): void {
    this.byLink.delete(link)
  }
}
