/** The whole application. It runs on every device, and there is nothing else. */
import { collection, type Mutators, type OpenOptions, openDatabase } from 'harmonydb'
import { z } from 'zod'

z.config({ jitless: true }) // this page forbids eval

const sale = z.object({ seat: z.int().min(1).max(60), buyer: z.string() })
type Sale = z.infer<typeof sale>
const collections = { sales: collection({ schema: sale, key: 'seat' }) }

const mutators: Mutators<{ buy: Sale; giveBack: Sale }, typeof collections> = {
  /** Runs as soon as a majority of the voters is reachable. The buyer reads what it throws. */
  async buy({ collections: { sales } }, { seat, buyer }) {
    const other = await sales.get(seat)
    if (other !== undefined) throw new Error(`taken by ${other.buyer}`)
    await sales.insert({ seat, buyer })
  },
  async giveBack({ collections: { sales } }, { seat, buyer }) {
    if ((await sales.get(seat))?.buyer === buyer) await sales.delete(seat)
  },
}

export const app = { collections, mutators }
export const openHall = (device: OpenOptions) => openDatabase({ ...device, ...app })

export type Hall = Awaited<ReturnType<typeof openHall>>

/** All sold seats. The list stays up to date, whichever device sells. */
export const salesIn = (hall: Hall) => hall.collections.sales.live()
