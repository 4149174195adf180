/**
 * Tells from the options of `openDatabase` whether a page needs `collections/features.ts`. It is
 * asked before any script has arrived, so it imports no code, and takes unchecked options.
 */
import type { OpenOptions } from '../../api/types.ts'

/** The last two are options of 0.10, which are refused with advice. */
const names = ['migrations', 'totals', 'version', 'migrate']

export const hasMutators = ({ mutators }: { readonly mutators?: object | undefined }): boolean =>
  Object.keys(Object(mutators)).length > 0

export const declaresFeatures = (options: Pick<OpenOptions, 'collections' | 'mutators'>): boolean =>
  Object.values(Object(options.collections)).some(
    one => hasMutators(options) || names.some(name => Object(one)[name] !== undefined),
  )
