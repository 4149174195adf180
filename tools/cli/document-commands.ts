/** `get`, `scan`, `put` and `delete` with `--collection`: the same commands for documents. */
import { typeWarningOf } from '../../integrations/devtools/source/other-types.ts'
import { unwrap } from '../../src/base/errors.ts'
import {
  batchOpsMax,
  type Collection,
  type Database,
  jsonOf,
  type KeyPart,
  keyFromJson,
  parseJson,
  parseValue,
  type ReadOptions,
  valueToText,
} from '../../src/index.ts'
import {
  type CommonOptions,
  dataOf,
  type ReadingOptions,
  type ScanningOptions,
  type SpaceOption,
  type WritingOptions,
  withTarget,
} from './data-commands.ts'
import { CommandExit, exitStatus, usage } from './exit-status.ts'
import type { Output } from './output.ts'
import { anything, catalogOf, declaredIn, withCollections } from './stored-collections.ts'

export interface CollectionOption {
  readonly collection: string
  /** A module whose `collections` have the schemas. */
  readonly rules?: string | undefined
}

type Fields = Readonly<Record<string, unknown>>
type Documents = Collection<Fields, unknown, unknown, Fields>

const pageDocuments = 200
/** Without an index for the order, each page reads all matches. */
const sortedDocuments = 20_000

/**
 * The database with its collections, and what is known of the chosen one.
 * @param keyOfNew The field with the id, if a missing collection is to be created without a schema.
 * @throws CommandExit if there is no such collection.
 */
export async function chosenIn(
  plain: Database,
  options: CollectionOption & SpaceOption,
  read: ReadOptions,
  keyOfNew?: string,
) {
  const { collection: name } = options
  const ofRules = await declaredIn(options.rules)
  const catalog = await catalogOf(dataOf(plain, options), read)
  const schema = Object.hasOwn(ofRules, name) ? ofRules[name]!.schema : undefined
  const isNew =
    keyOfNew !== undefined && options.rules === undefined && !catalog.collections.some(one => one.name === name)
  const declared = isNew ? { [name]: { schema: anything, key: keyOfNew } } : ofRules
  const { db, opened } = withCollections(plain, catalog, declared, batchOpsMax)
  const space = dataOf(db, options)
  const names = Object.keys(space.collections)
  if (!names.includes(name)) {
    const others = names.length === 0 ? 'there are none' : `there are: ${names.join(', ')}`
    throw new CommandExit(exitStatus.notFound, `no such collection: ${name}; ${others}`)
  }
  const { key, version } = [...catalog.collections, ...opened].find(one => one.name === name)!
  const within = (state: { readonly collections: object }): Documents =>
    (state.collections as Readonly<Record<string, Documents>>)[name]!
  return { db, space, key, version, within, documents: within(space), schema, isChecked: schema !== undefined }
}

function withChosen(
  options: CommonOptions &
    CollectionOption &
    SpaceOption &
    Partial<ReadingOptions> & { readonly at?: string | undefined },
  output: Output,
  run: (chosen: Awaited<ReturnType<typeof chosenIn>>, read: ReadOptions) => Promise<void>,
): Promise<void> {
  const { consistency = 'linearizable', timeoutMs, at } = options
  const read = { consistency, timeoutMs }
  return withTarget(options, at === undefined ? 'existing' : 'past', output, async db =>
    run(await chosenIn(db, options, read), read),
  )
}

/** What an id may mean, the likelier first: 42 is a number, or else the string "42". */
function idsOf(text: string): readonly unknown[] {
  const json = parseJson(text)
  const parts = json.ok ? keyFromJson(Array.isArray(json.value) ? json.value : [json.value]) : undefined
  const [id, ...more] = parts?.ok ? (parts.value as readonly KeyPart[]) : []
  return id === undefined || typeof id === 'boolean' || more.length > 0 ? [text] : [id, text]
}

const absent = ({ collection }: CollectionOption, id: string): CommandExit =>
  new CommandExit(exitStatus.notFound, `no such document in ${collection}: ${id}`)

const isObject = (value: unknown): boolean => Object.prototype.toString.call(value) === '[object Object]'
const recordOf = (document: Fields, key: string) => ({ id: jsonOf(document[key]), document: jsonOf(document) })

export async function getDocument(
  id: string,
  options: ReadingOptions & CollectionOption & { readonly raw: boolean; readonly at: string | undefined },
  output: Output,
): Promise<void> {
  const { at, raw, timeoutMs } = options
  if (raw) throw usage('--raw prints a string or bytes, and a document is neither')
  await withChosen(options, output, async ({ space, documents, within, key }, read) => {
    const found = await (at === undefined
      ? documents.getMany(idsOf(id), read)
      : within(await space.at(at)).getMany(idsOf(id), { timeoutMs }))
    const document = found.find(one => one !== undefined)
    if (document === undefined) throw absent(options, id)
    await output.line(options.json ? JSON.stringify(recordOf(document, key)) : valueToText(document))
  })
}

interface QueryOptions extends ScanningOptions, CollectionOption {
  readonly query?: string
  readonly where?: string
  readonly orderBy?: string
  readonly offset?: number
  readonly after?: string
  readonly explain?: boolean
}

/** Each option replaces its part of `--query`. */
function queryOf({ query, where, orderBy, offset, after, limit, reverse, prefix, start, end }: QueryOptions): Fields {
  const whole = unwrap(parseValue(query ?? '{}')) as Fields
  if (!isObject(whole)) throw usage('--query takes a JSON object, such as {"where":{"done":false},"orderBy":"due"}')
  return {
    ...whole,
    ...Object.fromEntries(
      Object.entries({ offset, after, limit, startsWith: prefix }).filter(([, one]) => one !== undefined),
    ),
    ...(reverse && { reverse }),
    ...(start !== undefined && { gte: idsOf(start)[0] }),
    ...(end !== undefined && { lt: idsOf(end)[0] }),
    ...(where !== undefined && { where: unwrap(parseValue(where)) }),
    ...(orderBy !== undefined && { orderBy: /^\s*["[{]/.test(orderBy) ? unwrap(parseValue(orderBy)) : orderBy }),
  }
}

export async function scanDocuments(options: QueryOptions, output: Output): Promise<void> {
  const { keysOnly, json, timeoutMs } = options
  const query = queryOf(options)
  await withChosen(options, output, async ({ space, within, key }, read) => {
    // It ends with the database.
    const documents = within(await space.snapshot(read))
    const plan = await documents.explain(query, { timeoutMs })
    if (options.explain) return output.line(JSON.stringify(plan))
    const size = plan.sorts ? sortedDocuments : pageDocuments
    let rest = query
    for (let left = Number(query.limit ?? Number.POSITIVE_INFINITY); left > 0; left -= size) {
      const page = await documents.page({ ...rest, limit: Math.min(left, size) }, { timeoutMs })
      if (rest === query) {
        const compared = query.index === undefined ? query : { where: query.where }
        const warning = await typeWarningOf({ key, indexes: [] }, compared, page.documents, one =>
          documents.find(one, { timeoutMs }),
        )
        if (warning !== undefined) output.note(warning)
      }
      for (const document of page.documents) {
        const id = valueToText(document[key])
        if (keysOnly) await output.line(json ? `{"id":${id}}` : id)
        else await output.line(json ? JSON.stringify(recordOf(document, key)) : `${id}\t${valueToText(document)}`)
      }
      if (page.cursor === null) return
      rest = { ...query, offset: undefined, after: page.cursor }
    }
    // A scan by ids continues with --start, and scripts may expect it to print no note.
    if (rest === query || (options.query ?? options.orderBy ?? options.after) === undefined) return
    if ((await documents.find({ ...rest, limit: 1 }, { timeoutMs })).length > 0)
      output.note(
        `there are more; continue${query.offset ? ' without the offset, and' : ''} with --after ${rest.after}`,
      )
  })
}

/** @param id Undefined: the document has it. */
export async function putDocument(
  id: string | undefined,
  text: string,
  options: WritingOptions & CollectionOption & { readonly string: boolean },
  output: Output,
): Promise<void> {
  const { ifAbsent, ifVersion, timeoutMs } = options
  if (ifVersion !== undefined || options.string)
    throw usage('--if-version and --string are for keys, not for documents')
  const given = unwrap(parseValue(text)) as Fields
  if (!isObject(given)) throw usage('a document is a JSON object')
  await withChosen(options, output, async ({ documents, key, isChecked }, read) => {
    let document = given
    if (id !== undefined && !Object.hasOwn(given, key)) document = { [key]: await idIn(documents, id, read), ...given }
    else if (id !== undefined && !idsOf(id).some(one => valueToText(one) === valueToText(given[key])))
      throw usage(`the document has the ${key} ${valueToText(given[key])}, not ${id}`)
    const { version } = await documents[ifAbsent ? 'insert' : 'put'](document, { timeoutMs })
    if (!isChecked) output.note('no schema has checked this document; --rules FILE would')
    await output.line(options.json ? JSON.stringify({ version, isChecked }) : version)
  })
}

export async function deleteDocument(id: string, options: WritingOptions & CollectionOption, output: Output) {
  const { ifAbsent, ifVersion, timeoutMs } = options
  if (ifVersion !== undefined || ifAbsent) throw usage('--if-version and --if-absent are for keys, not for documents')
  await withChosen(options, output, async ({ documents }, read) => {
    await documents.delete(await idIn(documents, id, read), { timeoutMs })
  })
}

/** The meaning of an id that has a document, or else the likelier one. */
async function idIn(documents: Documents, text: string, read: ReadOptions): Promise<unknown> {
  const ids = idsOf(text)
  const found = ids.length === 1 ? [] : await documents.getMany(ids, read)
  return ids.find((_, i) => found[i] !== undefined) ?? ids[0]
}
