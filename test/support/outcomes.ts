/** How a call has ended, as a value that a test can compare. */

/** The code of its error, or `'done'`. */
export const codeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'done',
    error => error.code,
  )

export const resultOrCode = (call: Promise<unknown>): Promise<unknown> => call.catch(error => error.code)

export const resultOrError = (call: Promise<unknown>): Promise<unknown> => call.catch(error => error)

/** The code of the cause of its refusal, or `'ok'`. */
export const codeOfDraft = ({ committed }: { readonly committed: Promise<unknown> }): Promise<string> =>
  committed.then(
    () => 'ok',
    ({ cause, code }) => cause?.code ?? code,
  )
