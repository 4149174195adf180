/** For tests that insist on a `HarmonyError`. Any other error fails them. */
import { type ErrorCode, HarmonyError, isHarmonyError } from '../../src/base/errors.ts'

/** The code of its error, or `'done'`. */
export async function harmonyCodeOf(call: Promise<unknown>): Promise<ErrorCode | 'done'> {
  try {
    await call
    return 'done'
  } catch (error) {
    if (isHarmonyError(error)) return error.code
    throw error
  }
}

export const answerOrCode = (answer: unknown): unknown => (answer instanceof HarmonyError ? answer.code : answer)

export function thrownBy(run: () => unknown): { code: ErrorCode; message: string } {
  try {
    run()
  } catch (error) {
    if (error instanceof HarmonyError) return { code: error.code, message: error.message }
    throw error
  }
  throw new Error('nothing was thrown')
}
