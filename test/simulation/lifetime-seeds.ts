/** The seeds of the lifetime simulation that the tests run. */
import { seedsOf } from '../seeds.ts'

/** In few seeds does a read of the outbox fail while drafts wait. */
const rare = process.env.SEED === undefined ? [1154] : []

export const lifetimeSeeds: readonly number[] = [...rare, ...seedsOf(40, 2000)]
