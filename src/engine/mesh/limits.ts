/** What a store knows of the network: it accepts no write that a link could not carry later. */
import type { Lane } from '../../platform.ts'

/** The longest message of each lane. */
export const messageBytesMax: Readonly<Record<Lane, number>> = { consensus: 4 * 1024 * 1024, bulk: 32 * 1024 * 1024 }
