/** D30: an id that a commit has inserted at another position may be another document's. */
import { expect, it } from 'vitest'
import { checksumOf, claimOf, isDisplaced } from '../../../../src/drafts/life/claims.ts'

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
  const claim = claimOf('creator', documents[1]!, checksums.slice(0, 3))!
  expect(checksums.every(Number.isSafeInteger)).toBe(true)
  expect(isDisplaced(claim, checksums.slice(1))).toBe(isRefused)
  expect(isDisplaced(claim, checksums.slice(2))).toBe(true)
})
