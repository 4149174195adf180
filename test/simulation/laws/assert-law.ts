/** Checks a property, and throws what its shrunk case has thrown. */
import * as fc from 'fast-check'

/** The transcript in that error says more than the report of fast-check, which has only seeds. */
export const assertLaw = <T>(property: fc.Property<T>, parameters: fc.Parameters<T>): Promise<void> =>
  fc.assert(property, parameters).catch(error => Promise.reject(error.cause ?? error))
