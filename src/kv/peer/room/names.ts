/**
 * A name such as "café" has several Unicode forms, and devices may type different ones. So a peer
 * looks for its room under each form.
 */
import { textForms } from '../../../base/text-forms.ts'
import type { Rendezvous } from '../../../platform.ts'

const nameLengthMax = 128

export function underAllNames(ways: readonly Rendezvous[], room: string): readonly Rendezvous[] {
  const [, ...others] = textForms(room).filter(name => name === room || name.length <= nameLengthMax)
  const named = (way: Rendezvous, name: string): Rendezvous => ({
    ...way,
    connect: (_room, self, events) => way.connect(name, self, events),
  })
  return [...ways, ...others.flatMap(name => ways.map(way => named(way, name)))]
}
