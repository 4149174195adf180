import { expect, it } from 'vitest'
import {
  alreadyOpen,
  damagedStorage,
  openWhenRemoved,
  readOutsideLog,
  shownLog,
  wrongKind,
} from '../../../../src/base/storage-errors.ts'

it('names the file, the requested kind and the actual one', () => {
  expect(String(wrongKind('pages', 'log'))).toBe('HarmonyError: cannot open "pages" as a page file: it is a log file')
  expect(wrongKind('log', 'pages').message).toBe('cannot open "log" as a log file: it is a page file')
  expect(alreadyOpen('log')).toMatchObject({ code: 'LOCKED', message: expect.stringContaining('"log"') })
  expect(openWhenRemoved('log')).toMatchObject({ code: 'LOCKED', message: expect.stringContaining('"log"') })
})

it('names a log, except the one that is called so', () => {
  expect(['log', 'outbox'].map(shownLog)).toEqual(['the log', 'the log "outbox"'])
})

it('a read is within the log up to its last byte', () => {
  const log = { start: 10, end: 20 }
  expect(readOutsideLog('log', log, 10, 10)).toBeUndefined()
  expect(readOutsideLog('log', log, 20, 0)).toBeUndefined()
  for (const [offset, length] of [
    [9, 1],
    [10, 11],
    [12, -1],
  ] as const) {
    expect(readOutsideLog('log', log, offset, length), `${length} bytes at ${offset}`).toMatchObject({
      code: 'CORRUPT',
    })
  }
})

it('a member of a cluster is never told to restore an old copy', () => {
  const { code, message } = damagedStorage('the log is damaged')
  expect(code).toBe('CORRUPT')
  expect(message).toMatch(/^the log is damaged\. If this peer is in a cluster, delete its storage and join again/)
  expect(message).toContain('never restore an old copy')
})
