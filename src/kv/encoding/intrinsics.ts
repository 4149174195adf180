/**
 * Tells what a value really is. `instanceof` fails for values of other realms (frames, test
 * runners), and any object can set `Symbol.toStringTag`.
 */

const typedArray = Object.getPrototypeOf(Uint8Array.prototype)
const typedArrayTag = Object.getOwnPropertyDescriptor(typedArray, Symbol.toStringTag)!.get as () => string | undefined
const lengthOf = Object.getOwnPropertyDescriptor(typedArray, 'length')!.get as () => number

/**
 * The name of a built-in typed array class, such as `Uint8Array`, also for subclasses (a Node
 * Buffer is a Uint8Array). Undefined for other values.
 */
export function typedArrayName(value: unknown): string | undefined {
  return typedArrayTag.call(value)
}

/** Length of a typed array, 0 if its buffer was transferred. */
export function typedArrayLength(value: unknown): number {
  return lengthOf.call(value)
}

/**
 * Whether a prototype is a substitute for that of a built-in class. A host uses such prototypes to
 * observe which of a user's claims a rule reads (U17).
 */
const standsIn = (prototype: unknown, type: unknown): boolean =>
  Object.getOwnPropertyDescriptor(prototype, 'constructor')?.value === type

/** Whether the prototype is `Object.prototype`, of any realm, or null. */
export function isPlainObject(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value)
  if (prototype === null || prototype === Object.prototype || standsIn(prototype, Object)) return true
  return Object.getPrototypeOf(prototype) === null && Object.hasOwn(prototype as object, 'isPrototypeOf')
}

export const isRecord = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value) && isPlainObject(value)

/** Whether the object is an instance of a built-in class itself, not of a derived one. */
export function isDirectInstance(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value)
  if (prototype === null) return false
  const parent: unknown = Object.getPrototypeOf(prototype)
  return parent === null || Object.getPrototypeOf(parent) === null || standsIn(prototype, Array)
}

/**
 * The class of an object of the language or the platform, such as `Set` or `IDBKeyRange`, from any
 * realm. Undefined for plain objects and for classes of the app, even if they have a tag.
 */
export function builtInName(value: object): string | undefined {
  try {
    const tagged = Object.prototype.toString.call(value)
    if (tagged === '[object Object]') return undefined
    const name = tagged.slice(8, -1)
    // A built-in class is a global, except those of iterators.
    if (!(name.split('.')[0]! in globalThis || 'next' in value)) return undefined
    for (let owner = value; owner !== null; owner = Object.getPrototypeOf(owner)) {
      const tag = Object.getOwnPropertyDescriptor(owner, Symbol.toStringTag)
      // ECMAScript and Web IDL define tags like this. A getter, a field or an assignment does not.
      if (tag !== undefined) return tag.writable === false && tag.configurable ? name : undefined
    }
    // Date, RegExp, Error and boxed values need no tag.
    return name
  } catch {
    // A proxy of the app may throw for a field that it does not know.
    return undefined
  }
}
