/**
 * Describes a binary format once, and yields both its encoder and a decoder that never throws. The
 * primitives are those of `base/byte-codec.ts`. An optional field has a bool in front, and a list
 * has its length.
 */
import type { ByteReader, ByteWriter } from '../../base/byte-codec.ts'

export interface Field<T> {
  write(writer: ByteWriter, value: T): unknown
  /** The value means nothing once the reader has failed. */
  read(reader: ByteReader): T
}

export type ValueOf<F> = F extends Field<infer T> ? T : never

export const bool: Field<boolean> = { write: (to, value) => to.bool(value), read: from => from.bool() }
export const text: Field<string> = { write: (to, value) => to.text(value), read: from => from.text(4096) }

export const varint = <T extends number = number>(): Field<T> => ({
  write: (to, value) => to.varint(value),
  read: from => from.varint() as T,
})

export const id = <T extends string = string>(): Field<T> => ({
  write: (to, value) => to.id128(value),
  read: from => from.id128() as T,
})

export const bytes = (lengthMax?: number): Field<Uint8Array> => ({
  write: (to, value) => to.bytes(value),
  read: from => from.bytes(lengthMax),
})

export const oneOf = <const T extends readonly string[]>(...names: T): Field<T[number]> => ({
  write: (to, value) => to.u8(names.indexOf(value)),
  read: from => (names[from.u8()] ?? from.fail()) as T[number],
})

export const optional = <T>(field: Field<T>): Field<T | undefined> => ({
  write: (to, value) => (value === undefined ? to.bool(false) : field.write(to.bool(true), value)),
  read: from => (from.bool() ? field.read(from) : undefined),
})

export const list = <T>(field: Field<T>, lengthMax: number): Field<readonly T[]> => ({
  write(to, values) {
    to.varint(values.length)
    for (const value of values) field.write(to, value)
  },
  read(from) {
    const length = from.count(1)
    if (length > lengthMax) from.fail()
    return from.failed ? [] : Array.from({ length }, () => field.read(from))
  },
})

export function struct<S extends object>(shape: S): Field<{ readonly [K in keyof S]: ValueOf<S[K]> }> {
  const fields = Object.entries(shape) as [keyof S, Field<unknown>][]
  return {
    write(to, value) {
      for (const [name, field] of fields) field.write(to, value[name])
    },
    read: from => Object.fromEntries(fields.map(([name, field]) => [name, field.read(from)])) as never,
  }
}
