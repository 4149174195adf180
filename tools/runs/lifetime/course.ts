/** Where a device stands with its room, as far as its user has brought that about. */

/** `enters`: it brings its own data to a room by link, and was not yet seen among the members. */
type Footing = 'stays' | 'enters'

/**
 * - `rejoins`: its `join` may leave the room. It has a new link, or its user may give the call up.
 * - `awaits link`: the room has moved, so its user decides no conflict of the old one.
 * - `away`: from its `leave` until it has merged back.
 */
type Change = 'rejoins' | 'awaits link' | 'away'

export type Course = { readonly type: Footing } | { readonly type: Change; readonly before: Footing }

export const isChanging = (course: Course): boolean => 'before' in course

export const footingOf = (course: Course): Footing => ('before' in course ? course.before : course.type)

export const withFooting = (course: Course, footing: Footing): Course =>
  'before' in course ? { ...course, before: footing } : { type: footing }

/** A rejoin amid another change is a part of that one, and does not end it. */
export async function during<T>(device: { course: Course }, type: Change, work: () => Promise<T>): Promise<T> {
  if (type === 'rejoins' && isChanging(device.course)) return work()
  device.course = { type, before: footingOf(device.course) }
  const result = await work()
  if (device.course.type === type) device.course = { type: footingOf(device.course) }
  return result
}
