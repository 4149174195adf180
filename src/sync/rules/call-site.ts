/** Tells apart two branches of the app's code that make a lookup of the same form. */

const depth = 24

/** Runs the app's code. The frames below this one differ between runs, so a site ends here. */
export async function startOfCallSite<T>(code: () => T | Promise<T>): Promise<T> {
  // A tail call may leave no frame.
  return await code()
}

/** The synchronous frames that lead here. A platform that shows fewer gives more equal sites. */
export function callSite(): string {
  const limit = Reflect.get(Error, 'stackTraceLimit')
  Reflect.set(Error, 'stackTraceLimit', depth)
  const { stack } = new Error()
  Reflect.set(Error, 'stackTraceLimit', limit)
  return `${stack}`.split(startOfCallSite.name)[0]!.split(/\n.*(?:\basync[ *]|node:|processTicks|Microtask)/)[0]!
}
