/** How a call has ended, as a value that a test can compare. */

/** The code of its error, or `'done'`. */
export const codeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'done',
    error => error.code,
  )

export const resultOrCode = (call: Promise<unknown>): Promise<unknown> => call.catch(error => error.code)

export const resultOrError = (call: Promise<unknown>): Promise<unknown> => call.catch(error => error)
