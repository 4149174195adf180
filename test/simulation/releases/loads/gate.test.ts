/** A minute of the table of loads (`table.ts`), for the gate. */
import { loadsOfGate, testLoads } from './table.ts'

testLoads(loadsOfGate)
