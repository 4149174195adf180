/** Draws a schema, and up to three releases that change it. */
import type { Dice } from '../draw/dice.ts'
import { type Field, fieldsFor, isScalar, type ObjectShape, type Shape } from '../model/schema.ts'
import type { Fields } from '../model/values.ts'
import type { Release, Step, StepFunction } from './model.ts'

export interface DrawnField extends Field {
  /** The release that has added it. */
  readonly since?: number
  readonly isDerived?: boolean
  /** A function gets it. */
  readonly isRead?: boolean
  /**
   * No function gets it. Its default comes with whichever schema runs last, so the function's
   * result would depend on the releases that a document has skipped.
   */
  readonly isUnread?: boolean
}

/** A field or the elements of a list or a map, with the way to replace that. */
interface Part {
  readonly path: readonly string[]
  readonly shape: Shape
  readonly field?: DrawnField
  readonly isInVariant?: boolean
  /** Returns the schema with these fields in its place. Elements take the shape of the first. */
  with(fields: readonly DrawnField[]): ObjectShape
}

export function partsOf(
  shape: Shape,
  path: readonly string[] = [],
  outer = (one: Shape) => one as ObjectShape,
): Part[] {
  const within = (part: Part, field: DrawnField): Part[] => [
    part,
    ...partsOf(part.shape, part.path, inner => part.with([{ ...field, shape: inner }])),
  ]
  if ('of' in shape) {
    const elements: Part = {
      path: [...path, '*'],
      shape: shape.of,
      with: ([one]) => outer({ ...shape, of: one!.shape }),
    }
    return within(elements, { name: '*', shape: shape.of, presence: 'required' })
  }
  if (shape.type !== 'object') return []
  const all: DrawnField[] = [...shape.fields, ...(shape.variants ?? []).flat()].filter(({ name }) => name !== 'id')
  return all.flatMap(field => {
    const replaced = (fields: readonly DrawnField[]): ObjectShape => {
      const next = (some: readonly Field[]) => some.flatMap(one => (one === field ? fields : one))
      return outer({
        ...shape,
        fields: next(shape.fields),
        ...(shape.variants && { variants: shape.variants.map(next) }),
      })
    }
    const isInVariant = !shape.fields.includes(field)
    return within({ path: [...path, field.name], shape: field.shape, field, isInVariant, with: replaced }, field)
  })
}

/** What a function reads: the fields that it knows, in a fixed order. */
function textIn(shape: Shape, value: unknown): string {
  if (typeof value !== 'object' || value === null) return `${JSON.stringify(value)}`
  if (shape.type === 'list') return `[${(value as unknown[]).map(one => textIn(shape.of, one))}]`
  const names = Object.keys(value).sort()
  const fields: readonly DrawnField[] =
    shape.type === 'record'
      ? names.map(name => ({ name, shape: shape.of, presence: 'optional' }))
      : (fieldsFor(shape as ObjectShape, value as Fields) ?? [])
  const known = fields.filter(({ name, isUnread }) => !isUnread && (value as Fields)[name] !== undefined)
  return `{${known.map(field => `${field.name}:${textIn(field.shape, (value as Fields)[field.name])}`)}}`
}

const sumOf = (text: string): number => [...text].reduce((sum, one) => (31 * sum + one.charCodeAt(0)) % 997, 0)

const scalars: readonly Shape[] = [
  { type: 'text' },
  { type: 'text', tidy: 'trim' },
  { type: 'text', tidy: 'lower' },
  { type: 'number' },
  { type: 'number' },
  { type: 'number', coerces: true },
  { type: 'boolean' },
]

type Change = (parts: readonly Part[], dice: Dice) => readonly [ObjectShape, ...Step[]] | undefined

class Drawing {
  readonly releases: Release[] = []
  private count = 0
  /** Names that a step has freed, for later fields. */
  private readonly freed: string[] = []

  private readonly addFieldPercent: number

  constructor(dice: Dice, isHosted: boolean, addFieldPercent: number) {
    this.addFieldPercent = addFieldPercent
    const drawn = this.object(dice.at('schema'), 2)
    const own: Field[] = [{ name: 'id', shape: { type: 'text' }, presence: 'required' }]
    // K8 refuses a write that mixes two such values, and a host takes none.
    if (!isHosted && dice.chance('shifts', 30))
      own.push({ name: this.name(), shape: { type: 'number', shifts: true }, presence: 'required' })
    this.releases.push({ shape: { ...drawn, fields: [...own, ...drawn.fields] }, steps: [] })
    for (let left = dice.pick('releases', [1, 2, 2, 3, 3]); left > 0; left--) this.release(dice.at(left))
  }

  private name(dice?: Dice): string {
    return (dice?.chance('freed', 40) && this.freed.pop()) || `f${this.count++}`
  }

  private object(dice: Dice, depth: number): ObjectShape {
    const some = (label: string, count: number, isInVariant = false): DrawnField[] =>
      Array.from({ length: count }, (_, at) => {
        const own = dice.at(`${label} ${at}`)
        const shape = this.shape(own, depth)
        const presence = own.pick('presence', ['required', 'required', 'optional', 'optional', 'nullable', 'constant'])
        if (presence === 'constant' && shape.type === 'object')
          return { name: this.name(), shape, presence: 'optional' }
        return { name: this.name(), shape, presence, isUnread: isInVariant && presence === 'constant' }
      })
    const variants = dice.chance('union', 25) && ['one', 'two'].map(tag => some(tag, 1 + dice.below(tag, 2), true))
    return { type: 'object', fields: some('field', depth + 1 + dice.below('fields', 2)), ...(variants && { variants }) }
  }

  private shape(dice: Dice, depth: number): Shape {
    const type = depth === 0 || dice.chance('scalar', 55) ? undefined : dice.pick('type', ['object', 'list', 'record'])
    if (type === undefined) return dice.pick('which', scalars)
    const isScalar = type !== 'object' && dice.chance('of scalars', 40)
    const inner = isScalar ? dice.pick('of', scalars) : this.object(dice.at('inner'), depth - 1)
    return type === 'object' ? inner : { type, of: inner }
  }

  private release(dice: Dice): void {
    const { rename, drop, convert, derive, add, alter } = this
    let { shape } = this.releases.at(-1)!
    const steps: Step[] = []
    for (let left = 1 + dice.below('changes', 3); left > 0; left--) {
      const own = dice.at(`change ${left}`)
      const change = own.chance('addField', this.addFieldPercent)
        ? this.fill
        : own.pick('kind', [rename, rename, rename, drop, convert, convert, derive, derive, add, add, alter])
      const parts = own.shuffled('parts', partsOf(shape), ({ path }) => path)
      const [next = shape, ...more] = change(parts, own) ?? []
      shape = next
      steps.push(...more)
    }
    this.releases.push({ shape, steps })
  }

  private readonly rename: Change = (parts, dice) => {
    const part = parts.find(({ field }) => field !== undefined)
    if (part === undefined) return undefined
    const to = this.name(dice)
    this.freed.push(part.field!.name)
    return [part.with([{ ...part.field!, name: to }]), { kind: 'renameField', path: part.path, to }]
  }

  private readonly drop: Change = parts => {
    const part = parts.find(({ field }) => field !== undefined)
    if (part === undefined) return undefined
    this.freed.push(part.field!.name)
    return [part.with([]), { kind: 'dropField', path: part.path }]
  }

  private readonly convert: Change = (parts, dice) => {
    const isReadable = ({ path }: Part) =>
      !parts.some(one => one.field?.isUnread && one.path.every((name, at) => name === path[at]))
    const part = parts.find(one => isReadable(one) && (isScalar(one.shape) || dice.chance('whole', 30)))
    if (part === undefined) return undefined
    const { shape: former, path, field = { name: '*', shape: former, presence: 'required' } } = part
    const [shape, resultOf] = dice.pick<[Shape, StepFunction['resultOf']]>('function', [
      [{ type: 'text' }, text => `<${text}>`],
      ['shifts' in former ? former : { type: 'number' }, text => 100 + sumOf(text)],
      [{ type: 'boolean' }, text => sumOf(text) % 2 === 0],
    ])
    const step: Step = { kind: 'convertField', path, read: value => textIn(former, value), resultOf }
    return [part.with([{ ...field, shape, isRead: true }]), step]
  }

  private readonly derive: Change = (parts, dice) => {
    const read = parts
      .filter(({ path, field }) => path.length === 1 && !field!.isUnread)
      .slice(0, 1 + dice.below('inputs', 2))
    if (read.length === 0) return undefined
    const inputs = read.map(({ field }) => field!.name)
    const isInPlace = !read[0]!.isInVariant && dice.chance('in place', 15)
    const outputs = [isInPlace ? inputs[0]! : this.name(dice), ...(dice.chance('two', 30) ? [this.name()] : [])]
    const dropped = dice.chance('dropped', 30) ? inputs.filter(name => !outputs.includes(name)) : []
    const next = (fields: readonly Field[]): DrawnField[] =>
      fields
        .filter(({ name }) => ![...outputs, ...dropped].includes(name))
        .map(field => (inputs.includes(field.name) ? { ...field, isRead: true } : field))
    const derived = outputs.map(
      (name, at): DrawnField => ({
        name,
        shape: { type: 'text' },
        presence: at === 0 ? 'required' : 'optional',
        since: this.releases.length,
        isDerived: true,
      }),
    )
    const shape = read[0]!.with([read[0]!.field!])
    const given: Shape = { type: 'object', fields: read.map(({ field }) => field!) }
    const resultOf = (text: string) => ({
      [outputs[0]!]: text,
      ...(outputs[1] && sumOf(text) % 2 === 0 && { [outputs[1]]: 'even' }),
    })
    this.freed.push(...dropped)
    return [
      {
        ...shape,
        fields: [...next(shape.fields), ...derived],
        ...(shape.variants && { variants: shape.variants.map(next) }),
      },
      { kind: 'deriveFields', inputs, outputs, read: fields => textIn(given, fields), resultOf },
      ...dropped.map((name): Step => ({ kind: 'dropField', path: [name] })),
    ]
  }

  private readonly add: Change = (parts, dice) => {
    const part = parts.find(({ field }) => field !== undefined)
    const presence = dice.pick('presence', ['optional', 'constant'])
    const own = { shape: { type: 'text' }, presence, since: this.releases.length, isUnread: true } as const
    return part && [part.with([part.field!, { name: this.name(dice), ...own }])]
  }

  /** Functions may get such a field. The value is not the schema's default, which would hide it. */
  private readonly fill: Change = (parts, dice) => {
    const common = parts.filter(({ path, isInVariant }) => path.length === 1 && !isInVariant)
    const stepFor = (name: string): Step => ({ kind: 'addField', path: [name], value: `added ${this.releases.length}` })
    // An operator, or an earlier function, would meet the value where the field was absent.
    const part = common.find(
      ({ field, shape }) =>
        shape.type === 'text' && !field!.isRead && ['optional', 'nullable'].includes(field!.presence),
    )
    const presence = dice.pick('presence', ['constant', 'constant', 'required', 'optional'])
    if (part !== undefined && dice.chance('declared', 70)) {
      const field = part.field!
      return [part.with([field.presence === 'nullable' ? field : { ...field, presence }]), stepFor(field.name)]
    }
    const [beside] = common
    const field: DrawnField = { name: this.name(dice), shape: { type: 'text' }, presence, since: this.releases.length }
    return beside && [beside.with([beside.field!, field]), stepFor(field.name)]
  }

  /** A change of the schema that needs no step. */
  private readonly alter: Change = parts => {
    for (const part of parts.filter(({ path, isInVariant }) => path.length === 1 && !isInVariant)) {
      const field = part.field!
      if ('shifts' in field.shape) return [part.with([{ ...field, shape: { type: 'number' } }])]
      if (field.presence === 'constant' && !field.isUnread) return [part.with([{ ...field, presence: 'required' }])]
      if (field.presence === 'optional' && field.shape.type === 'text' && !field.isRead && !field.isDerived)
        return [part.with([{ ...field, presence: 'constant', isUnread: true }])]
    }
    return undefined
  }
}

export const releasesOf = (dice: Dice, isHosted: boolean, addFieldPercent: number): readonly Release[] =>
  new Drawing(dice, isHosted, addFieldPercent).releases
