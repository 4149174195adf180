/** The file for a snapshot that is being received (`sink.ts`). */
import type { GroupId } from '../../../base/ids.ts'

/** Name of a group's file in the store's directory. */
export const incomingFile = (group: GroupId): string => (group === 0 ? 'incoming' : `incoming-${group}`)

/** Such a file is useless after a restart. */
export const isIncoming = (name: string): boolean => /^incoming(-\d+)?$/.test(name)
