/** The last of three separate tabs. Both builds run in the simulator. */
import { expect } from 'vitest'
import { openDatabase } from '../../../platform/node/entry.ts'
import { releasedBuild, thisBuild } from '../../simulation/releases/mixed-builds.ts'
import { votingTabs } from '../../simulation/tabs/voting-tabs.ts'
import { type Setting, testProgram } from './program.ts'

async function lastTab({ harmony }: Setting, fate: 'closed' | 'frozen') {
  const isThisBuild = harmony.openDatabase === openDatabase
  const { cluster, tabs, outcome } = await votingTabs(isThisBuild ? thisBuild : await releasedBuild('0.7'))
  const { db } = tabs.pop()!
  for (const { process } of tabs) {
    if (fate === 'closed') process.crash('kept')
    else process.freeze()
  }
  while (db.cluster.status().health !== 'no-quorum') await cluster.advance(100)
  return { cluster, db, outcome, isThisBuild }
}

testProgram('0.7', 'the last tab repeats a write until it has adopted the closed ones', async setting => {
  const { cluster, db, outcome, isThisBuild } = await lastTab(setting, 'closed')
  let refusals = 0
  for (; (await cluster.run(outcome(db.put('seat', 'ada')))) === 'NO_QUORUM'; refusals++) await cluster.advance(500)
  expect(await cluster.run(db.get('seat'))).toBe('ada')
  expect(refusals === 0).toBe(isThisBuild)
})

testProgram('0.7', 'a write beside two frozen tabs is refused at once', async setting => {
  const { cluster, db, outcome } = await lastTab(setting, 'frozen')
  expect(await cluster.run(outcome(db.put('seat', 'ada', { timeoutMs: 50 })))).toBe('NO_QUORUM')
})
