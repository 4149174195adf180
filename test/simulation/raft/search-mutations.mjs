/**
 * Prints the first seed that finds each mutation of consensus, which can take many minutes:
 *
 *   node test/simulation/raft/search-mutations.mjs            those that no simulation has found
 *   yet node test/simulation/raft/search-mutations.mjs minority   those with this text in their
 *   names
 */

const { removeBundles } = await import('../../support/mutated-bundle.ts')
const { inClusters, inConsensus } = await import('./mutation-searches.ts')
const { elusive, mutations } = await import('./mutations.ts')

const text = process.argv[2]
const all = [...mutations, ...elusive]
const wanted = text === undefined ? elusive : all.filter(({ name }) => name.includes(text))
if (wanted.length === 0) {
  console.error(`Give a part of one of these names:\n${all.map(({ name }) => `  ${name}`).join('\n')}`)
  process.exit(2)
}
for (const mutation of wanted)
  for (const [where, search] of Object.entries({ consensus: inConsensus, clusters: inClusters })) {
    const { what, seed } = await search(mutation)
    console.log(
      `${mutation.name}, in ${where}: ${what === undefined ? `not in ${seed} seeds` : `seed ${seed}, ${what}`}`,
    )
    await removeBundles()
  }
