/** The kept plans that `lifetime-plans.test.ts` leaves out. They take too long for the gate. */
import { testKept, told } from './kept-plans-suite.ts'
import { keptPlans } from './lifetime-seeds.ts'

testKept(keptPlans.filter(({ name }) => !(name in told)))
