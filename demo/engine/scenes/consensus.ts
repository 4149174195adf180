/** The scenes about one Raft group: partitions, reads, log compaction and membership. */
import { entriesOf, lastIndexes, raftOf } from '../inside.ts'
import { list } from '../narration.ts'
import { type Action, answerOf, type Scene, type Stage } from '../stage.ts'
import { Room } from './room.ts'

const cut = (room: Room, role: 'leader' | 'follower'): Action => ({
  label: role === 'leader' ? 'Cut off the leader' : 'Cut off a follower',
  refusal: room.cutOff !== undefined && `${room.cutOff.name} is cut off already. Heal the network first.`,
  async run() {
    const peer = room[role]
    room.cut(peer)
    return `${peer.name} is cut off. It has not noticed yet, and still acts as ${role}.`
  },
})

const heal = (room: Room, run: Action['run']): Action => ({
  label: 'Heal the network',
  refusal: room.cutOff === undefined && 'The network is whole. Cut off a peer first.',
  run,
})

const write = (stage: Stage, room: Room, label: string): Action => ({
  label,
  async run() {
    const outcome = await stage.finish(room.write(room.leader))
    await room.settle()
    return `${outcome} ${list(room.connected.map(peer => peer.name))} have the same log.`
  },
})

const leadership = ({ leader }: Room): string => `${leader.name} leads in term ${raftOf(leader)!.term}.`

export async function partitions(stage: Stage): Promise<Scene> {
  const room = await Room.ofThree(stage)
  const uncommitted = () => {
    const { lastIndex, commit } = raftOf(room.cutOff!)!
    return entriesOf(room.cutOff!, lastIndexes(lastIndex, lastIndex - commit))
  }
  const writeBoth = async (): Promise<string> => {
    const outcomes = await stage.finish(Promise.all([room.write(room.cutOff!), room.write(room.leader)]))
    await room.settle()
    const stuck = list(uncommitted().map(entry => entry.label))
    const logs =
      stuck && `The logs have diverged: ${room.cutOff!.name} holds ${stuck}, but cannot commit without a majority.`
    return [...outcomes, leadership(room), logs].join(' ').trim()
  }
  const rejoin = async (): Promise<string> => {
    const peer = room.cutOff!
    const before = uncommitted()
    await room.heal()
    const value = await stage.finish(peer.db.get('x'))
    await room.settle()
    const gone = before.filter(({ index, term }) => entriesOf(peer, [index]).some(entry => entry.term !== term))
    const fate =
      gone.length === 0
        ? `${peer.name} is back.`
        : `${peer.name}’s uncommitted ${list(gone.map(entry => entry.label))} was replaced by the majority’s log.`
    return `${fate} All logs agree, and ${peer.name} reads x=${value}.`
  }
  return {
    opening: `Three peers keep one log. ${leadership(room)} An entry is committed once a majority has stored it.`,
    tour: ['cut', 'write', 'heal'],
    view: room.view,
    isSteady: room.isSteady,
    actions: () => ({
      cut: cut(room, 'leader'),
      write: room.cutOff ? { label: 'Write on both sides', run: writeBoth } : write(stage, room, 'Write'),
      heal: heal(room, rejoin),
    }),
  }
}

export async function reads(stage: Stage): Promise<Scene> {
  const room = await Room.ofThree(stage)
  let reader = room.follower
  const read = async (consistency: 'local' | 'linearizable'): Promise<string> => {
    stage.say(`A client asks ${reader.name} for a ${consistency} read of x.`)
    const answer = await stage.finish(answerOf(reader.db.get<number>('x', { consistency, timeoutMs: 3000 })))
    if (!answer.ok)
      return `The ${consistency} read is refused (${answer.code}): no majority confirms that ${reader.name} is up to date.`
    const verdict = answer.value! < room.confirmed ? `stale: x=${room.confirmed} is confirmed` : 'current'
    return `The ${consistency} read gives x=${answer.value}, which is ${verdict}.`
  }
  return {
    opening:
      'A local read takes what one peer has. A linearizable read first makes sure that nothing newer is committed.',
    tour: ['cut', 'write', 'read', 'heal', 'read'],
    view: room.view,
    isSteady: room.isSteady,
    actions() {
      reader = room.cutOff ?? reader
      return {
        cut: cut(room, 'leader'),
        write: write(stage, room, 'Write on the majority'),
        read: {
          label: `Read both ways on ${reader.name}`,
          run: async () => `${await read('local')} ${await read('linearizable')}`,
        },
        heal: heal(room, async () => {
          await room.heal()
          return `${reader.name} is back, and has the whole log. ${leadership(room)}`
        }),
      }
    },
  }
}

export async function compaction(stage: Stage): Promise<Scene> {
  const snapshots: number[] = []
  const room = await Room.ofThree(stage, {
    checkpointBytes: 1024,
    onEvent: event => event.type === 'snapshot' && snapshots.push(event.index),
  })
  let written = 0
  const writeSix = async (): Promise<string> => {
    // While the link is open, the entries would only be held up on it, and arrive after the cut.
    const hasLostLink = () => room.leader.db.cluster.members().some(({ state }) => state === 'unreachable')
    if (room.cutOff !== undefined) await stage.until(hasLostLink)
    for (let n = 0; n < 6; n++) await stage.finish(room.leader.db.put(`doc ${++written}`, 'text '.repeat(100)))
    await stage.wait(200)
    await room.settle()
    const { firstIndex } = raftOf(room.leader)!
    const begin = `The leader’s log begins at entry ${firstIndex}.`
    if (room.cutOff === undefined) return `${begin} All peers are up to date.`
    const needed = raftOf(room.cutOff)!.lastIndex + 1
    return `${begin} ${room.cutOff.name} needs entry ${needed}, which is ${needed < firstIndex ? 'gone: a checkpoint has replaced it' : 'still there'}.`
  }
  const rejoin = async (): Promise<string> => {
    const { name } = room.cutOff!
    const before = snapshots.length
    await room.heal()
    if (snapshots.length === before) return `${name} is up to date, and needed no snapshot.`
    return `${name} installed a snapshot of the data as of entry ${snapshots.at(-1)}, and follows the log from there.`
  }
  return {
    opening:
      'A log cannot grow for ever. A checkpoint stores the data, and then old entries can go. Here that happens very often.',
    tour: ['cut', 'write', 'heal'],
    view: () => ({
      ...room.view(),
      facts: { 'The leader’s log begins at': raftOf(room.leader)!.firstIndex, 'Snapshots installed': snapshots.length },
    }),
    isSteady: room.isSteady,
    actions: () => ({
      cut: cut(room, 'follower'),
      write: { label: 'Write six documents', run: writeSix },
      heal: heal(room, rejoin),
    }),
  }
}

export async function membership(stage: Stage): Promise<Scene> {
  const room = await Room.ofThree(stage)
  const add = async (): Promise<string> => {
    const before = raftOf(room.leader)!.lastIndex
    const added = [await stage.open('D'), await stage.open('E')]
    room.peers.push(...added)
    await stage.finish(Promise.all(added.map(peer => peer.enter())))
    await room.settle()
    const { lastIndex, configuration } = raftOf(room.leader)!
    const joint = entriesOf(room.leader, lastIndexes(lastIndex, lastIndex - before)).find(entry =>
      entry.label.startsWith('joint'),
    )
    const way = joint
      ? `Entry ${joint.index} was the joint configuration: it needed a majority of the old voters, and a majority of the new.`
      : 'They were added one at a time, which needs no joint configuration.'
    return `There are ${configuration.voters.length} voters now. ${way}`
  }
  const transfer = async (): Promise<string> => {
    const { leader } = room
    const beganMs = stage.cluster.nowMs
    const answer = await stage.finish(answerOf(leader.db.cluster.transferLeadership()))
    const tookMs = Math.round(stage.cluster.nowMs - beganMs)
    await room.settle()
    return `${leader.name} ${answer.ok ? `transferred leadership in ${tookMs} simulated ms` : `could not transfer leadership (${answer.code})`}. ${leadership(room)}`
  }
  return {
    opening:
      'If three voters became five at once, two old ones and three of the five could each elect a leader. Watch what a commit needs on the way.',
    tour: ['add', 'transfer'],
    view: room.view,
    isSteady: room.isSteady,
    actions: () => ({
      add: { label: 'Add two peers', refusal: room.peers.length > 3 && 'D and E have joined already.', run: add },
      transfer: { label: 'Transfer leadership', run: transfer },
      write: write(stage, room, 'Write'),
    }),
  }
}
