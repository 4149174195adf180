import { expect, it } from 'vitest'
import { index, term, timestamp } from '../../../../src/base/ids.ts'
import { History } from '../../../../src/engine/raft-group/history.ts'
import { encodeBody, stampBody } from '../../../../src/engine/raft-group/state-machine/command.ts'

it('finds the last entry before a version in a log of any length that answers at once', () => {
  const entries = 20_000
  const history = new History({
    log: {
      read: ({ from }, done) => done([{ index: from, term: term(1), kind: 'noop', data: new Uint8Array(0) }]),
    },
    idle: { has: () => false },
    applied: () => index(entries),
    base: () => index(0),
  })
  const found: unknown[] = []
  history.find(timestamp(1), last => found.push(last))
  expect(found).toEqual([entries])
})

it('finds a version that the log still has, whenever a checkpoint cuts the log during the search', () => {
  const body = encodeBody({ type: 'openSession', session: '0'.repeat(32) })
  const version = 5
  for (let cutAt = 1; cutAt <= version; cutAt++) {
    for (let newBase = 1; newBase <= 8; newBase++) {
      let base = 0
      const history = new History({
        log: {
          read({ from }, done) {
            if (from === cutAt) base = newBase
            const data = stampBody({ at: timestamp(from), wallMs: 0 }, body)
            done(from <= base ? [] : [{ index: from, term: term(1), kind: 'command', data }])
          },
        },
        idle: { has: () => false },
        applied: () => index(8),
        base: () => index(base),
      })
      const found: unknown[] = []
      history.find(timestamp(version), last => found.push(last))
      expect(found, `cut to ${newBase} while reading ${cutAt}`).toEqual([newBase <= version ? version : 'gone'])
    }
  }
})
