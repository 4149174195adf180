/** Timestamps across a change of leader, where only the log is left of the former leader. */
import { expect, it } from 'vitest'
import { index, term, timestamp } from '../../../../src/base/ids.ts'
import { LocalOracle } from '../../../../src/engine/raft-group/oracle.ts'

it('pitfall 36, 37: a new leader issues timestamps above those of its predecessors, once it knows them all', () => {
  const former = new LocalOracle()
  expect(former.ready({ term: term(1), lastIndex: index(1) }, index(1))).toBe(true)
  const stamped = former.next(timestamp(0))
  former.given(stamped)

  // The log has an entry of the former leader that is not applied here yet.
  const successor = new LocalOracle()
  expect(successor.ready({ term: term(2), lastIndex: index(3) }, index(2))).toBe(false)
  // Its own entries that follow do not delay it.
  expect(successor.ready({ term: term(2), lastIndex: index(9) }, index(3))).toBe(true)
  expect(successor.next(stamped)).toBeGreaterThan(stamped)
})

it('a deposed leader that leads again waits for the entries of the terms between', () => {
  const oracle = new LocalOracle()
  expect(oracle.ready({ term: term(1), lastIndex: index(5) }, index(5))).toBe(true)
  expect(oracle.ready({ term: term(3), lastIndex: index(8) }, index(5))).toBe(false)
  expect(oracle.ready({ term: term(3), lastIndex: index(8) }, index(8))).toBe(true)
})
