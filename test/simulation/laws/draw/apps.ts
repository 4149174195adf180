/** Fits the drawn indexes and the drawn release of a case to its schema. */
import type { App, Release } from '../model/app.ts'
import { idAt } from '../model/collection.ts'
import { type Field, isScalar, type Shape } from '../model/schema.ts'
import type { Case } from './cases.ts'
import { Dice } from './dice.ts'

const id: Field = { name: 'id', shape: { type: 'text' }, presence: 'required' }

export function appOf({ library, shape, indexes }: Case): App {
  const columns = shape.fields.filter(({ shape }) => isScalar(shape.type === 'list' ? shape.of : shape))
  const declared = new Map<string, App['indexes'][string]>()
  for (const { kind, seed } of indexes) {
    const fields = new Dice(seed).shuffled('on', columns, one => one.name).slice(0, kind === 'compound' ? 2 : 1)
    const on = fields.map(({ name }) => name)
    // The model cannot foresee whether two readings of the clock collide.
    const unique = kind === 'unique' && fields[0]?.presence !== 'generated'
    if (on.length > 0) declared.set(`by_${on.join('')}`, { on, unique })
  }
  return { library, shape: { ...shape, fields: [id, ...shape.fields] }, indexes: Object.fromEntries(declared) }
}

function placesIn(shape: Shape, prefix = ''): Pick<Release, 'field' | 'path'>[] {
  if ('of' in shape) return placesIn(shape.of, prefix)
  if (shape.type !== 'object') return []
  const all = [...shape.fields, ...(shape.variants ?? []).flat()]
  return all
    .filter(field => all.every(other => other === field || other.name !== field.name))
    .flatMap(field => [{ field, path: prefix + field.name }, ...placesIn(field.shape, `${prefix}${field.name}.`)])
}

export function releaseOf({ shape, release, sender, role, indexes }: Case): Release {
  const places = new Dice(release.seed).shuffled('place', placesIn(shape), one => one.path)
  // A tab with a lower version cannot use the collection at all.
  const kind = sender === 'older tab' ? 'new optional field' : release.kind
  const canFail = kind !== 'new optional field' && role !== 'guest' && indexes.every(one => one.kind !== 'unique')
  const failsFor = release.fails && canFail ? idAt(0) : undefined
  const place = places.find(({ field }) => kind !== 'number to text' || field.shape.type === 'number')
  if (release.form !== undefined) {
    const partner = shape.fields.find(one => one !== place!.field && release.form === 'merged')
    const isTop = shape.fields.includes(place!.field)
    return { kind, ...place!, failsFor, isConditional: true, partner: isTop ? partner : undefined }
  }
  return place ? { kind, ...place, failsFor } : { kind: 'rename', ...places[0]!, failsFor }
}
