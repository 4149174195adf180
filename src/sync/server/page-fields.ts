/**
 * K15 for the functions of the rules: no schema of the host strips a field that the page declares.
 */
import type { Issue } from '../../base/errors.ts'
import { unknownToHost } from '../../collections/inference/revision.ts'
import { missingIn } from '../../collections/inference/unknown-fields.ts'
import { newerAmong } from '../../collections/schema/declared-fields.ts'
import type { Definition } from '../../collections/schema/definitions.ts'
import { invalidDocument } from '../../collections/schema/validation.ts'

/** A guest chooses the argument, and each of these fields is looked up in all collections. */
const strippedMax = 256

export class PageFields {
  private readonly definitions: readonly Definition[]
  private readonly ofPage: Uint8Array

  constructor(definitions: readonly Definition[], ofPage: Uint8Array) {
    this.definitions = definitions
    this.ofPage = ofPage
  }

  /** @throws VALIDATION */
  readonly assertStored = (collection: string, given: unknown, document: unknown): void => {
    const definition = this.definitions.find(({ name }) => name === collection)
    const lost = definition === undefined ? [] : newerAmong(missingIn(document, given, true), definition, this.ofPage)
    if (lost.length > 0) throw invalidDocument(collection, lost.map(unknownToHost))
  }

  /** For the schema of an argument, which may be a document, or have one in a field. */
  strippedFrom(given: unknown, made: unknown): Issue[] {
    const paths = missingIn(made, given)
      .slice(0, strippedMax)
      .flatMap(path => [path, path.slice(1)])
    return this.definitions.flatMap(one => newerAmong(paths, one, this.ofPage)).map(unknownToHost)
  }
}
