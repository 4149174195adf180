/**
 * The base class of the objects that an app holds, such as a database, a draft or a live result.
 * Reactive libraries must not wrap them: through a proxy, the internals would see copies of their
 * own objects, and comparisons by identity would fail.
 *
 * Svelte, Solid and MobX leave instances of classes alone. Vue and Valtio need a marker.
 */
export abstract class Handle {
  /** The flag of Vue's `markRaw`. */
  get __v_skip(): true {
    return true
  }

  /** Valtio skips an object that has this key. Without a value, the object is not iterable. */
  get [Symbol.iterator](): undefined {
    return undefined
  }
}
