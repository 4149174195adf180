/** An object with a function for every name, for a page that does not know those of its host. */

/** `await`, `JSON.stringify` and the frameworks look for these, and must not call the host. */
const probed = /^(?:then|toJSON|asymmetricMatch)$|^__|^\$\$/

export function byName<F>(
  make: (name: string) => F,
  known: Readonly<Record<string, F>> = Object.freeze({}),
): Readonly<Record<string, F>> {
  const made = new Map<string, F>()
  return new Proxy(known, {
    get(target, name) {
      if (typeof name === 'symbol' || name in target || probed.test(name)) return Reflect.get(target, name)
      if (!made.has(name)) made.set(name, make(name))
      return made.get(name)
    },
  })
}

/** Whether `byName` can have a function of this name. */
export const isCallName = (name: string): boolean => !(name in {}) && !probed.test(name)
