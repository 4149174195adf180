/** The server is `npx harmonydb signal --witness-dir ./witness`. */
import type { Hall } from '../office/hall.ts'

/** The first till makes the link, which contains the key. */
export const share = (hall: Hall) => hall.cluster.share({ via: '/signal', witness: true })

/** A new till needs no other one to be open. */
export const join = (hall: Hall, link: string) => hall.cluster.join(link)
