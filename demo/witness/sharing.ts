/** The server is `npx harmonydb signal --witness-dir ./witness`. */
import { openRoom, type RoomOptions } from 'harmonydb'
import { app, type Hall } from '../office/hall.ts'

type Device = Pick<RoomOptions, 'storage' | 'worker' | 'cacheBytes' | 'onEvent'>

/** The first till makes the hall. Its link contains the key. */
export const create = (device: Device, via: string[]) => openRoom({ ...device, ...app, via, witness: true })

/** A new till needs no other one to be open. A spectator needs one, which serves it. */
export const open = (device: Device, link: string) => openRoom({ ...device, ...app, link })

/** This link lets its holders read, and nothing else. */
export const invite = (hall: Hall) => hall.cluster.guestLink({ as: 'reader' })

export const revoke = (hall: Hall, link: string) => hall.cluster.revoke(link)
