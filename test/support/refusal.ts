/** Matches an error by its code and a part of its message, for `toMatchObject`. */
import { expect } from 'vitest'

export const refusal = (code: string, text: string) => ({ code, message: expect.stringContaining(text) })
