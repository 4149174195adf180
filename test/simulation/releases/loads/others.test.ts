/** The rest of the table of loads (`table.ts`). */
import { otherLoads, testLoads } from './table.ts'

testLoads(otherLoads)
