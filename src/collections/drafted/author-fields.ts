/**
 * Watches one run of a mutator that an app with other schemas has called. Apps rely on schemas to
 * strip fields, so only the author's declaration tells that a stripped value was meant to be
 * stored.
 */
import { HarmonyError } from '../../base/errors.ts'
import type { AuthorCheck } from '../../database/transaction/defaults.ts'
import type { Fields } from '../format/layout.ts'
import { fieldOf, isRecord, type Path } from '../format/values.ts'
import type { Stripped } from '../legacy/former-document.ts'
import { loadOverMigration } from '../legacy/loaded.ts'
import { missingIn } from '../revision/unknown-fields.ts'
import { DeclaredFields } from '../schema/declared-fields.ts'
import type { Definition } from '../schema/definitions.ts'

/** A guest chooses the argument, and each of these fields is looked up in all collections. */
const strippedMax = 256

/** The fields that an update removes. */
const removedIn = (given: unknown, path: Path = []): Path[] =>
  given === undefined
    ? [path]
    : isRecord(given)
      ? Object.keys(given).flatMap(name => removedIn(given[name], [...path, name]))
      : []

export class AuthorFields implements AuthorCheck {
  private readonly definitions: readonly Definition[]
  private readonly declared: DeclaredFields
  private readonly stripped: Stripped[] = []
  /** The documents of the collections whose fields the schema of the argument has stripped. */
  private readonly written = new Map<string, Fields[]>()

  constructor(definitions: readonly Definition[], fields: Uint8Array) {
    this.definitions = definitions
    this.declared = new DeclaredFields(fields)
  }

  onWrite(collection: string, given: unknown, document: unknown, stored?: unknown): void {
    const definition = this.definitions.find(({ name }) => name === collection)
    if (definition === undefined) return
    const results = [document as Fields]
    this.written.get(collection)?.push(...results)
    const paths = missingIn(document, given, true)
    if (definition.version > 1 && this.isOlder(collection)) {
      if (stored !== undefined) paths.push(...removedIn(given))
      // A loose schema stores the value under its former name, where the app no longer looks.
      paths.push(...missingIn(stored ?? {}, given, true))
    }
    this.note(definition, given, paths, results, stored)
  }

  onUndeclared(collection: string, place: Path): void {
    const definition = this.definitions.find(({ name }) => name === collection)
    if (definition !== undefined) this.note(definition, {}, [place], [])
  }

  isOlder(collection: string): boolean {
    const definition = this.definitions.find(({ name }) => name === collection)
    const version = definition && this.declared.versionAt(definition, [definition.key])
    return version !== undefined && version < definition!.version
  }

  /** For the schema of an argument, which may be a document, or have one in a field. */
  onArgument(given: unknown, made: unknown): void {
    const paths = missingIn(made, given).slice(0, strippedMax)
    for (const definition of paths.length === 0 ? [] : this.definitions) {
      const results: Fields[] = []
      this.written.set(definition.name, results)
      this.note(definition, given, paths, results)
      for (const step of new Set(paths.map(path => path[0]!))) {
        const inner = paths.filter(path => path[0] === step).map(path => path.slice(1))
        this.note(definition, fieldOf(given, step), inner, results)
      }
    }
  }

  /** The first input with fields of a schema that is not older than this one. */
  get unknown(): Stripped | undefined {
    return this.stripped.find(({ version, definition }) => version >= definition.version)
  }

  assertKnown(): void {
    const { unknown } = this
    if (unknown === undefined) return
    const field = `"${unknown.paths[0]!.join('.')}" of "${unknown.definition.name}"`
    throw new HarmonyError(
      'VERSION_MISMATCH',
      `it writes the field ${field}, which the schema here lacks; update the app, or if the field was removed, raise the collection's version or withdraw the draft`,
    )
  }

  async assertMigrated(): Promise<void> {
    const older = this.stripped.filter(one => one.version < one.definition.version && one.results.length > 0)
    if (older.length > 0) await (await loadOverMigration()).assertConverted(older)
  }

  private note(definition: Definition, given: unknown, among: Path[], results: Fields[], stored?: unknown): void {
    const isFormer = (path: Path): boolean => this.declared.isUnknownTo(definition, path)
    const paths = among.filter(isFormer)
    const version = paths[0] && this.declared.versionAt(definition, paths[0])
    const isNew = (path: Path): boolean => this.declared.isNewIn(definition, path)
    if (version !== undefined)
      this.stripped.push({ definition, version, given: given as Fields, stored, paths, results, isNew, isFormer })
  }
}
