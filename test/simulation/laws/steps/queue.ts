/** What a queue of drafts makes of the stored documents, for the code of one release. */
import { fieldsFor, type ObjectShape } from '../model/schema.ts'
import { type Fields, isFields } from '../model/values.ts'
import { attempt, Refusal, refuse } from '../model/verdict.ts'
import { fits, idOf, migrated, type OnCall, pick, type Release, stepsOf, type Write, written } from './model.ts'
import { reachOf } from './table.ts'

/** A write in the last release, to a field that no author of a draft knows. */
export interface NewerWrite {
  readonly id: string
  readonly path: readonly string[]
  readonly value: string
}

export interface Stored {
  /** As the first release would have them. */
  readonly documents: ReadonlyMap<string, Fields>
  readonly newer: readonly NewerWrite[]
}

export interface Pending {
  readonly write: Write
  readonly release: number
  /** Its author's validator is one that passes undeclared fields by default, as ArkType does. */
  readonly passesUndeclared: boolean
}

export interface Expected {
  readonly documents: readonly Fields[]
  /** For each draft. */
  readonly refusals: readonly (Refusal | undefined)[]
}

/** Undefined if the document lacks the object, or its variant lacks the field. */
export function withValue(
  shape: ObjectShape,
  object: unknown,
  [name, ...rest]: readonly string[],
  value: string,
): Fields | undefined {
  const field = isFields(object) ? fieldsFor(shape, object)?.find(one => one.name === name) : undefined
  if (field === undefined) return undefined
  const inner =
    rest.length === 0 ? value : withValue(field.shape as ObjectShape, (object as Fields)[name!], rest, value)
  return inner === undefined ? undefined : { ...(object as Fields), [name!]: inner }
}

/** The document after the change, but for the patches that give an absent union no variant. */
function validPartOf(
  shape: ObjectShape,
  stored: Fields,
  write: Extract<Write, { change: Fields }>,
): Fields | undefined {
  const resultOf = (change: Fields) => attempt(() => written(shape, stored, { ...write, change }))
  const isInvalid = (name: string): boolean => {
    const result = resultOf({ ...('kind' in write.change && pick(write.change, ['kind'])), [name]: write.change[name] })
    return result instanceof Refusal && result.cause === 'the result is invalid'
  }
  const names = Object.keys(write.change).filter(name => !isInvalid(name))
  const result = resultOf(pick(write.change, names))
  return result instanceof Refusal ? undefined : result
}

export function expectedOf(
  releases: readonly Release[],
  stored: Stored,
  drafts: readonly Pending[],
  to: number,
  onCall: OnCall,
): Expected {
  const { shape } = releases[to]!
  const documents = new Map([...stored.documents].map(([id, document]) => [id, { document, release: 0 }]))
  const inRelease = (id: string, release: number): Fields | undefined => {
    const found = documents.get(id)
    return found && migrated(releases, found.document, found.release, release, onCall)
  }
  let { newer } = stored
  function run({ write, release, passesUndeclared }: Pending): undefined {
    const [id, author] = [idOf(write), releases[release]!.shape]
    inRelease(id, to)
    const before = inRelease(id, release)
    // The schema runs last, so the steps get the valid fields of a write that it then refuses.
    const valid = before && 'change' in write && validPartOf(author, before, write)
    if (valid) migrated(releases, valid, release, to, onCall)
    const document = written(author, before, write)
    const result = document && migrated(releases, document, release, to, onCall)
    const own = newer.filter(one => one.id === id)
    const edited = own.map(({ path }) => path.join('.'))
    const reached =
      before === undefined || write.method === 'delete'
        ? []
        : reachOf(stepsOf(releases, release, to), author, before, write, edited, passesUndeclared)
    if (result !== undefined && !fits(shape, result)) refuse('the result is invalid')
    if (document === undefined) documents.delete(id)
    else documents.set(id, { document, release })
    const isSpared = ({ path, value }: NewerWrite): boolean =>
      !reached.includes(path.join('.')) && withValue(shape, result, path, value) !== undefined
    newer = newer.filter(one => !own.includes(one) || isSpared(one))
  }
  const refusals = drafts.map(draft => attempt(() => run(draft)))
  const withNewer = (id: string): Fields =>
    newer
      .filter(one => one.id === id)
      .reduce((document, { path, value }) => withValue(shape, document, path, value)!, inRelease(id, to)!)
  return { documents: [...documents.keys()].sort().map(withNewer), refusals }
}

/** Whether the write succeeds on this document, in the release that makes it. */
export function isValid(shape: ObjectShape, stored: Fields | undefined, write: Write): boolean {
  const document = attempt(() => written(shape, stored, write))
  return document === undefined || (!(document instanceof Refusal) && fits(shape, document))
}
