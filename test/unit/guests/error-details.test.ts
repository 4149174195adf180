/** Code decides by the details of an error, whatever its message says. */
import { expect, test } from 'vitest'
import { limitOf } from '../../../src/app/drafts/format/refusal.ts'
import { errorFromRecord, errorToRecord, HarmonyError } from '../../../src/base/errors.ts'
import { isLevelRefusal, levelRefusal } from '../../../src/base/levels.ts'
import { refusalReasons } from '../../../src/engine/raft-group/additions/addition.ts'
import { errorOf } from '../../../src/hosting/sync/client/link-errors.ts'
import { noAccess, userWithoutAccess } from '../../../src/hosting/sync/protocol/access.ts'
import { decodeHostMessage, encodeHostMessage } from '../../../src/hosting/sync/protocol/answers.ts'
import { errorAnswer, ForGuest, LimitError, overLimit } from '../../../src/hosting/sync/protocol/errors.ts'
import { isOutage } from '../../../src/hosting/sync/protocol/outage.ts'
import { concealed, type RefusedWrite } from '../../../src/hosting/sync/rules/total-refusals.ts'
import { AdditionError } from '../../../src/kv/ports/addition-error.ts'

const transports = {
  rpc: (error: HarmonyError, change: object) =>
    errorFromRecord(structuredClone({ ...errorToRecord(error), ...change })),
  'the guest protocol'(error: HarmonyError, change: object) {
    const answer = { ...errorAnswer(isLevelRefusal(error) ? error : new ForGuest(error), () => {}), ...change }
    const decoded = decodeHostMessage(encodeHostMessage({ type: 'answer', number: 1, answer }))
    return errorOf((decoded as { answer: typeof answer }).answer)
  },
}

for (const [name, send] of Object.entries(transports)) {
  test(`an error names its limit over ${name}, with another message`, () => {
    const change = { message: 'non' }
    expect(limitOf(send(overLimit('writesPerSecond', 'many').error, change))).toBe('writesPerSecond')
    expect(limitOf(send(new LimitError('TIMEOUT', 'awakeMax', 'many'), change))).toBe('awakeMax')
  })

  test(`a refusal keeps its meaning over ${name}, with another message`, () => {
    const change = { message: 'non' }
    expect(userWithoutAccess(send(noAccess('token:a\nb'), change))).toBe('token:a\nb')
    expect(isLevelRefusal(send(levelRefusal(2, 'a voter is too old'), change))).toBe(true)
  })

  test(`a message that looks like a refusal means nothing over ${name}`, () => {
    const imitated = ({ code, message }: HarmonyError) => send(new HarmonyError(code, message), {})
    expect(limitOf(imitated(overLimit('links', 'many').error))).toBeUndefined()
    expect(userWithoutAccess(imitated(noAccess('token:a')))).toBeUndefined()
    expect(isLevelRefusal(imitated(levelRefusal(2, 'a voter is too old')))).toBe(false)
  })
}

test('an error has the details of a cause with the same code, and shows none', () => {
  const cause = noAccess('token:a')
  expect(userWithoutAccess(new HarmonyError('FORBIDDEN', 'no', { cause }))).toBe('token:a')
  expect(userWithoutAccess(new HarmonyError('REFUSED', 'no', { cause }))).toBeUndefined()
  expect({ ...cause }).toEqual({ ...new HarmonyError('FORBIDDEN', 'no') })
})

const addition = { key: Uint8Array.of(1), delta: 4711, min: 0, max: 5, total: 'the total "t" of "c" for ["secret"]' }

test.each([
  ...refusalReasons.map(reason => new AdditionError({ addition, reason })),
  new HarmonyError('BOUND', 'secret is 4711'),
  new HarmonyError('INVALID_VALUE', 'secret is 4711'),
])('SUM8: a guest learns neither group nor amount from: $message', error => {
  const write = { additions: [addition], sent: [], rights: { access: 'guest' } } as unknown as RefusedWrite
  expect(concealed(error, write)).toMatchObject({ code: error.code, message: expect.not.stringMatching(/secret|4711/) })
})

test('an outage is found among the causes, unless the app has said otherwise', () => {
  const wrapped = new Error('login', { cause: new Error('client', { cause: new TypeError('Failed to fetch') }) })
  expect(isOutage(wrapped)).toBe(true)
  expect(isOutage(Object.assign(wrapped, { retryable: false }))).toBe(false)
  const circular = new Error('wrong password')
  circular.cause = circular
  expect(isOutage(circular)).toBe(false)
})
