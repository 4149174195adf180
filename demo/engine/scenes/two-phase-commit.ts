/** The scene about a transaction over two Raft groups, whose coordinator dies. */
import { entriesOf, isLogWritten, lastIndexes, raftOf } from '../inside.ts'
import { answerOf, type Scene, type Stage } from '../stage.ts'
import type { PeerView } from '../view.ts'
import { logTable, Room } from './room.ts'

const banks = ['Sun', 'Moon']

export async function twoPhaseCommit(stage: Stage): Promise<Scene> {
  const room = await Room.ofThree(stage)
  const voters = [...room.peers]
  const coordinator = await stage.open('D')
  room.peers.push(coordinator)
  await stage.finish(coordinator.enter({ role: 'learner' }))
  for (const bank of banks) await stage.finish(coordinator.db.space(bank).put('sum', 500))
  let role: 'learner' | 'dead' = 'learner'

  const leaderOf = (bank: string) => voters.find(peer => raftOf(peer, bank)?.role === 'leader') ?? voters[0]!
  const logOf = (bank: string) => raftOf(leaderOf(bank), bank)!
  /** The condition that the bank's log gets such an entry from now on. */
  const gets = (bank: string, label: RegExp): (() => boolean) => {
    const from = logOf(bank).lastIndex
    return () => {
      const { lastIndex } = logOf(bank)
      return entriesOf(leaderOf(bank), lastIndexes(lastIndex, lastIndex - from), bank).some(entry =>
        label.test(entry.label),
      )
    }
  }
  const audit = async () => {
    // The leaders tidy up first, so that their entries do not mix with the next transfer's.
    await stage.wait(1500)
    const read = async (bank: string) => (await stage.finish(leaderOf(bank).db.space(bank).get<number>('sum')))!
    return { sun: await read('Sun'), moon: await read('Moon') }
  }
  let sums = await audit()

  const transfer = async (fatal?: {
    readonly bank: string
    readonly label: RegExp
    readonly when: string
  }): Promise<string> => {
    if (role === 'dead') {
      await stage.finish(coordinator.start())
      role = 'learner'
      stage.say('D starts again.')
      await stage.finish(coordinator.enter({ role: 'learner' }))
      await stage.until(() => banks.every(bank => raftOf(coordinator, bank)?.applied === logOf(bank).lastIndex))
    }
    const { db } = coordinator
    const isDecided = gets('Moon', /^(commit|roll back)/)
    stage.say('D begins to move 10 from Sun to Moon.')
    const call = db.space('Sun').transaction(async sun => {
      const moon = sun.in(db.space('Moon'))
      sun.put('sum', (await sun.get<number>('sum'))! - 10)
      moon.put('sum', (await moon.get<number>('sum'))! + 10)
    })
    if (fatal === undefined) await stage.finish(call)
    else {
      void answerOf(call)
      await stage.until(gets(fatal.bank, fatal.label))
      coordinator.crash('kept')
      role = 'dead'
      stage.say(`D dies ${fatal.when}.`)
    }
    await stage.until(isDecided)
    const before = sums
    sums = await audit()
    const isCommitted = sums.moon !== before.moon
    const cause = fatal
      ? `D died ${fatal.when}. Only the first decision in Sun’s log counts, and Moon followed it. `
      : ''
    return `${cause}The transfer is ${isCommitted ? 'committed' : 'rolled back'}: Sun has ${sums.sun} and Moon ${sums.moon}, together ${sums.sun + sums.moon}.`
  }

  const peers = (): PeerView[] =>
    room.peers.map(peer => {
      const common = { name: peer.name, term: 0, isCutOff: false }
      if (peer === coordinator) return { ...common, role, duty: role === 'dead' ? 'dead' : 'coordinator' }
      const led = banks.filter(bank => raftOf(peer, bank)?.role === 'leader')
      return led.length > 0
        ? { ...common, role: 'leader', duty: `leads ${led.join(', ')}` }
        : { ...common, role: 'follower', duty: 'replica' }
    })
  return {
    opening:
      'The banks Sun and Moon each have a Raft log. D coordinates a transfer: first Moon prepares, then Sun’s log records the decision.',
    tour: ['transfer', 'prepared', 'decided'],
    isSteady: () => banks.every(bank => isLogWritten(leaderOf(bank), bank)),
    view() {
      room.listen()
      const facts = { 'Sun, last read': sums.sun, 'Moon, last read': sums.moon, Together: sums.sun + sums.moon }
      return { peers: peers(), logs: banks.map(bank => logTable([leaderOf(bank)], bank)), facts }
    },
    actions: () => ({
      transfer: { label: 'Transfer 10', run: () => transfer() },
      prepared: {
        label: 'Kill D after the prepare',
        run: () => transfer({ bank: 'Moon', label: /prepare/, when: 'before the decision' }),
      },
      decided: {
        label: 'Kill D after the decision',
        run: () => transfer({ bank: 'Sun', label: /decide commit/, when: 'before it could tell Moon' }),
      },
    }),
  }
}
