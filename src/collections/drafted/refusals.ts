/**
 * A tab that lacks a field cannot check its value, and the call does not know the stored variant of
 * a union. So the call records which variants refuse a value, and the run looks up its own (D17).
 */
import { isOperator } from '../../core-ports/encoding/operator.ts'
import { isArray } from '../../core-ports/options.ts'
import type { Fields } from '../format/layout.ts'
import { copyOf, isSame, type Path, valueAt, withValueAt } from '../format/values.ts'
import type { Definition } from '../schema/definitions.ts'
import { fieldsOf } from '../schema/field-tree.ts'
import { mapChange, merged } from '../schema/operators.ts'
import { invalidDocument, issueOf, resultAtOnce } from '../schema/validation.ts'
import type { Variant } from './names.ts'

type Refusal = readonly [tags: Variant[2], path: Path, message: string]

/** @throws VALIDATION for a value of a union that every variant refuses. */
export function refusalsOf(definition: Definition, change: Fields, variants: readonly Variant[]): Refusal[] {
  const [tree, known] = [fieldsOf(definition), merged({}, change)]
  const issueIn = (document: Fields, path: Path, value: unknown) => {
    const issues = tree.schemasAt(path, document).map(schema => resultAtOnce(schema, copyOf(value))?.issues?.[0])
    if (issues.length === 0 || issues.includes(undefined) || tree.mayPass(path, document)) return undefined
    if (tree.strips([], `${path[0]}`, document, 'some')) return undefined
    return { message: issues[0]!.message, path: [...path, ...issueOf(issues[0]!).path] }
  }
  const found: Refusal[] = []
  mapChange(change, (passed, place) => {
    const own = variants.filter(([outer]) => isSame(outer, place.slice(0, -1))).map(([, , tags]) => tags)
    // The call has checked such a field whole. The result of another operator depends on the run.
    if (own.length === 0 && place.length === 1 && !isOperator(passed)) return
    if (passed === undefined || (isOperator(passed) && passed.kind !== 'arrayUnion')) return
    const issueFor = (document: Fields) =>
      isOperator(passed)
        ? (passed.operand as unknown[]).map((one, i) => issueIn(document, [...place, i], one)).find(Boolean)
        : issueIn(document, place, passed)
    const certain = issueFor(known)
    if (certain && own.length > 0 && !isOperator(passed)) throw invalidDocument(definition.name, [certain])
    for (const tags of certain ? [[]] : own) {
      const issue = issueFor(tags.reduce((document, [at, [tag]]) => withValueAt(document, at, tag), known))
      if (issue) found.push([tags, issue.path, issue.message])
    }
  })
  return found
}

/**
 * @param refused From `refusalsOf`. A guest may send anything.
 * @throws VALIDATION if the author's schema refuses a value in the variant of this document.
 */
export function assertNotRefused({ name }: Definition, refused: unknown, document: Fields): void {
  const isPath = (path: unknown): path is Path => isArray(path) && path.every(step => typeof step !== 'object')
  const fits = (tag: unknown) =>
    isArray(tag) && isPath(tag[0]) && isArray(tag[1]) && tag[1].includes(valueAt(document, tag[0]))
  for (const [tags, path, message] of isArray(refused) ? refused.filter(isArray) : [])
    if (isArray(tags) && tags.every(fits) && isPath(path) && typeof message === 'string')
      throw invalidDocument(name, [{ message, path }])
}
