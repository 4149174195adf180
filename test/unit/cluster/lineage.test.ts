/** What the ids of two clusters tell of the recoveries between them. */
import { expect, test } from 'vitest'
import { type ClusterId, clusterId } from '../../../src/base/ids.ts'
import { areRelated, isSuccessor, successorId, supersedes } from '../../../src/engine/recovery/lineage.ts'

const random = (digit: string): string => digit.repeat(32)
/** As release 0.10 makes it. */
const oldSuccessor = (former: ClusterId, digit: string) => clusterId(random(digit).slice(8) + former.slice(0, 8))

function expectOrder(clusters: readonly ClusterId[]): void {
  for (const [at, one] of clusters.entries())
    for (const other of clusters.slice(at + 1))
      expect([areRelated(one, other), supersedes(one, other), supersedes(other, one)]).toEqual([true, true, false])
}

test.each(['0', '7', 'f'])('ROOM17 more recoveries come first, then the lower id, from generation %s…', digit => {
  const root = clusterId(random(digit))
  const [low, high] = [successorId(root, random('1')), successorId(root, random('2'))]
  const second = successorId(high, random('3'))
  expectOrder([successorId(second, random('4')), second, low, high, root])
  expect([isSuccessor(second, high), isSuccessor(second, root)]).toEqual([true, false])
  expect(areRelated(second, successorId(clusterId(random('5')), random('6')))).toBe(false)
})

test('ROOM17 a recovery by release 0.10 is ordered with its parent, its siblings and its successors', () => {
  const root = clusterId(random('1'))
  const old = oldSuccessor(root, '5')
  expectOrder([successorId(root, random('4')), old, successorId(root, random('6')), root])
  expectOrder([successorId(successorId(old, random('7')), random('8')), old])
})
