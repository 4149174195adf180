/** Prints what a browser loads of the present build, and writes `sizes.json`. */
import { writeFileSync } from 'node:fs'

const { notes, parts } = await import('./size-budgets.ts')

for (const [name, { budgetKiB, part }] of Object.entries(parts))
  console.log(`${part.gzipKiB.toFixed(1).padStart(6)} KiB of ${`${budgetKiB}`.padStart(3)}  ${name}`)
const sizes = Object.entries(parts).map(([name, { part }]) => [name, part.modules])
writeFileSync(notes, `${JSON.stringify(Object.fromEntries(sizes), undefined, 2)}\n`)
