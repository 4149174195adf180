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

/** Whether a prototype only stands in for that of a class, as those of watched claims do (U17). */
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
