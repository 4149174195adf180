/** The kept plans that `lifetime-plans.test.ts` leaves out. They take too long for the gate. */
import { gatedPlans, testKept } from './kept-plans-suite.ts'
import { keptPlans } from './lifetime-seeds.ts'

testKept(keptPlans.filter(({ name }) => !gatedPlans.includes(name)))
