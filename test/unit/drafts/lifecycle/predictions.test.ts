/** D30: an id that a commit has inserted at another position may be another document's. */
import { describe, expect, it } from 'vitest'
import {
  checksumOf,
  insertedOf,
  isDisplaced,
  mayBeDisplaced,
  predictionOf,
} from '../../../../src/app/drafts/lifecycle/predictions.ts'

it.each<[(string | number)[], boolean]>([
  [[1, 2, 3, 4], true],
  [['T-8', 'T-9', 'T-10', 'T-11'], true],
  [['9 of May', '10 of May', '11 of May', '12 of May'], true],
  [['seat A', 'seat B', 'seat C', 'seat D'], true],
  [['A1', 'B1', 'C1', 'D1'], true],
  [['alps/boots', 'alps/map', 'alps/tent', 'alps/water'], false],
])('after a shift of %j, the edit is refused: %s', (ids, isRefused) => {
  const documents = ids.map(id => ({ collection: 'items', id }))
  const checksums = documents.map(checksumOf)
  const prediction = predictionOf('creator', documents[1]!, checksums.slice(0, 3))!
  expect(checksums.every(Number.isSafeInteger)).toBe(true)
  expect(isDisplaced(prediction, checksums.slice(1))).toBe(isRefused)
  expect(isDisplaced(prediction, checksums.slice(2))).toBe(true)
})

/** An id that begins with `?` comes from the schema. */
const runOf = (texts: Record<string, string>) =>
  insertedOf(
    Object.entries(texts).map(([id, text]) => ({
      collection: 'items',
      id,
      key: 'id',
      document: { id, text },
      input: id.startsWith('?') ? { text } : { id, text },
    })),
  )
const days = (count: number) => Object.fromEntries(Array.from({ length: count }, (_, i) => [`day ${i}`, '']))

describe.each(['with marks', 'without marks'])('a commit %s lacks the predicted id', way => {
  it.each<[string, string, Record<string, string>, Record<string, string>, boolean]>([
    ['it has found it', 'today', { today: '', '?first': 'Tea' }, { '?second': 'Tea' }, false],
    ['it has found it last', 'today', { '?first': 'Tea', today: '' }, { '?second': 'Tea' }, false],
    ['it has found it, and counted on', 'today', { today: '', 'line 1': 'Tea' }, { 'line 2': 'Tea' }, false],
    ['it has found it, and drawn an id', 'today', { first: 'Tea', today: '' }, { second: 'Tea' }, false],
    ['it may have found it among many', 'day 99', days(100), days(99), true],
    ['it has more lines', 'today', { today: '', '?first': 'Tea' }, { '?second': 'Tea', '?third': 'Tea' }, true],
    ['it has left the id to the schema', 'tea', { tea: 'Tea' }, { '?first': 'Tea' }, true],
    ['it has other texts beside a found one', 'tea', { root: 'Root', tea: 'Tea' }, { 'tea-2': 'Copy' }, true],
    ['it has the texts of a found one', 'tea', { root: 'Tea', tea: 'Tea' }, { 'tea-2': 'Tea' }, true],
    ['it has skipped a counted one', '1', { 1: 'red', 2: 'blue' }, { 3: 'blue' }, true],
    ['it has taken another', 'tea', { tea: 'Tea' }, { 'tea-2': 'Tea' }, true],
    ['it has taken another with other texts', 'tea', { tea: 'Tea' }, { 'tea-2': 'Copy' }, true],
    [
      'it has taken another beside a line',
      'tea',
      { tea: 'Tea', '?first': '' },
      { 'tea-2': 'Tea', '?second': '' },
      true,
    ],
    ['it has counted on beside a found one', 'no 1', { today: '', 'no 1': 'Bill 1' }, { 'no 2': 'Bill 2' }, true],
    ['it has taken another beside a found one', 'tea', { drinks: '', tea: 'Tea' }, { 'tea-2': 'Tea' }, true],
  ])('%s', (_, id, previewed, committed, withMarks) => {
    const prediction = predictionOf('creator', { collection: 'items', id }, runOf(previewed))!
    const inserted = runOf(committed).filter((_, i) => way === 'with marks' || i % 2 === 0)
    expect(isDisplaced(prediction, inserted)).toBe(withMarks || way === 'without marks')
    expect(mayBeDisplaced(prediction, inserted)).toBe(true)
  })
})
