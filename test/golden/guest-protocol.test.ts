/**
 * What released pages and hosts rely on. The encoders of 0.3 wrote the bytes in `guests/0.3.txt`,
 * so that file never changes.
 */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { hexDecode, hexEncode } from '../../src/base/hex.ts'
import { levelRefusal } from '../../src/base/levels.ts'
import { noAccess } from '../../src/sync/protocol/access.ts'
import { decodeHostMessage, encodeHostMessage } from '../../src/sync/protocol/answers.ts'
import {
  errorAnswer,
  ForGuest,
  LimitError,
  negotiated,
  overLimit,
  refusedMessage,
} from '../../src/sync/protocol/errors.ts'
import { decodeRequest, encodeRequest } from '../../src/sync/protocol/requests.ts'
import { hostMessages, requests } from './guests/samples.ts'

const lines = readFileSync(new URL('guests/0.3.txt', import.meta.url), 'utf8').split(/\r?\n/)
const sentBy = (side: string): string[] => lines.filter(line => line.startsWith(side)).map(line => line.split(' ')[2]!)

test('requests have their released bytes', () => {
  expect(requests.map(one => hexEncode(encodeRequest(one)))).toEqual(sentBy('guest'))
  expect(sentBy('guest').map(hex => decodeRequest(hexDecode(hex)!))).toMatchObject(requests)
})

test('the messages of a host have their released bytes', () => {
  expect(hostMessages.map(one => hexEncode(encodeHostMessage(negotiated(one, {}))))).toEqual(sentBy('host'))
  expect(sentBy('host').map(hex => decodeHostMessage(hexDecode(hex)!))).toMatchObject(hostMessages)
})

test.each([
  [overLimit('writesPerSecond', 'many'), 'TIMEOUT', /\(limit writesPerSecond\)/],
  [new LimitError('TIMEOUT', 'awakeMax', 'many'), 'TIMEOUT', /\(limit awakeMax\)/],
  [new ForGuest(noAccess('token:a')), 'FORBIDDEN', /^the rules give token:a no access to this room$/],
  [levelRefusal(2, 'a peer is old'), 'VERSION_MISMATCH', /^this call needs level 2/],
])('a released page gets the sentence that it parses, and no details: %s', (error, code, sentence) => {
  const expected = { code, message: expect.stringMatching(sentence), details: undefined }
  const report = (): void => {}
  const answer = errorAnswer(error, report)
  expect(negotiated({ type: 'answer', number: 1, answer }, {})).toMatchObject({ answer: expected })
  expect(negotiated(refusedMessage(error, report), {})).toMatchObject(expected)
})
