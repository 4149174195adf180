/** Errors that a module keeps as constants, without creating them while it loads. */
import { withoutStack } from './errors.ts'

/**
 * One error for all callers, who may compare it by identity. It is created at the first call. With
 * a debugger attached, an error that is created while a script loads makes V8 parse that script
 * twice more, which doubles the time of `openDatabase`.
 */
export function sharedError<E extends Error>(make: () => E): () => E {
  let error: E | undefined
  return () => (error ??= withoutStack(make))
}
