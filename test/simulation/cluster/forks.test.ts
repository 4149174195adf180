/** A voter's files are put back, and it writes another history than its follower has. */

import { beforeAll, describe, expect, it } from 'vitest'
import { joinOnOpen } from '../../../src/kv/database/cluster/joins.ts'
import { lastRelease } from '../../released/fixture.ts'
import { type Build, type Device, MixedRoom, releasedBuild, thisBuild } from '../releases/mixed-builds.ts'
import { putBackDisks } from '../releases/stored-disks.ts'

const local = { consistency: 'local' } as const
const errorsOf = ({ events }: Device): string[] =>
  events.flatMap(event => (event.type === 'error' ? [event.error.code] : []))

let old: Build
beforeAll(async () => {
  old = await releasedBuild(lastRelease)
})

class Household extends MixedRoom {
  /** The only voter, unless further devices join. */
  readonly laptop = this.device({ checkpointBytes: 4096 })
  readonly phone = this.device({ checkpointBytes: 4096 })

  async begin(): Promise<this> {
    await this.laptop.start(thisBuild)
    await this.write(this.laptop, 'free')
    await this.phone.start(thisBuild)
    await this.cluster.advance(2000)
    return this
  }

  /** @returns Kills the device, and puts the copy in the place of its files. */
  backUp(device: Device): () => void {
    const { disk } = this.device().process
    disk.copyFrom(device.process.disk)
    return () => {
      if (device.isOpen) device.crash()
      device.process.disk.copyFrom(disk)
    }
  }

  async write({ db }: Device, value: string, times = 1): Promise<void> {
    for (let i = 0; i < times; i++) await this.cluster.run(db.put('seat', value))
  }

  /** The value, or the code of the error. */
  read({ db }: Device, options = {}): Promise<unknown> {
    return this.cluster.run(db.get('seat', options).catch(error => error.code))
  }

  async restart(device: Device, build = thisBuild): Promise<void> {
    if (device.isOpen) await this.kill(device)
    await device.start(build)
  }

  async kill(device: Device): Promise<void> {
    await this.cluster.advance(2000)
    device.crash()
  }

  /** Opens and joins, whether or not the join succeeds. */
  async meet(device: Device): Promise<void> {
    await device.open(thisBuild)
    device.enter().catch(() => {})
    await this.cluster.advance(8000)
  }

  /** The phone has "ada" from a history that the laptop has lost. The laptop writes "bob". */
  async fork({ lostTerms = 1, newTerms = 1, writes = 3, compacts = false } = {}): Promise<this> {
    const { laptop, phone, cluster } = this
    const putBack = this.backUp(laptop)
    for (let i = 0; i < lostTerms; i++) await this.restart(laptop)
    await cluster.advance(3000)
    await this.write(laptop, 'ada', 2)
    await cluster.run(laptop.db.put('only here', 1))
    await cluster.advance(1000)
    if (compacts) await cluster.run(phone.core.compact())
    await this.kill(phone)
    putBack()
    return this.writeAnother({ newTerms, writes, compacts })
  }

  async writeAnother({ newTerms = 1, writes = 3, compacts = false }): Promise<this> {
    const { laptop, phone, cluster } = this
    for (let i = 0; i < newTerms; i++) {
      await this.restart(laptop)
      await this.write(laptop, 'bob', writes)
    }
    if (compacts) await cluster.run(laptop.core.compact())
    await this.meet(phone)
    return this
  }

  async expectForked(device: Device, seat: string): Promise<void> {
    expect(errorsOf(device)).toEqual(['ROOM_CONFLICT'])
    expect(device.status).toMatchObject({ health: 'no-quorum', room: undefined })
    expect(await this.read(device)).toBe('NO_QUORUM')
    await expect(this.write(device, 'eve')).rejects.toMatchObject({ code: 'NO_QUORUM' })
    expect(await this.read(device, local)).toBe(seat)
  }

  async expectWell(device: Device, seat: string): Promise<void> {
    expect(await this.read(device)).toBe(seat)
    expect([device.status.health, ...errorsOf(device)]).toEqual(['ok'])
  }
}

const household = (): Promise<Household> => new Household(1).begin()

describe('a fork is found on connecting', () => {
  it.each([
    ['has written nothing', { writes: 0 }],
    ['is behind', { writes: 1 }],
    ['is level', {}],
    ['is ahead', { writes: 10 }],
    ['would send a snapshot', { writes: 300, compacts: true }],
    ['has a lower term', { lostTerms: 3, writes: 10 }],
    ['has begun many epochs since', { newTerms: 18, writes: 1 }],
    ['was copied in the middle of the epoch', { lostTerms: 0, writes: 300, compacts: true }],
  ])('if the restored voter %s', async (_, how) => {
    const home = await (await household()).fork(how)
    await home.expectForked(home.phone, 'ada')
    await home.expectWell(home.laptop, 'writes' in how && how.writes === 0 ? 'free' : 'bob')
  })

  // On 0.3, the laptop was copied in the middle of its epoch, and that copy was put back.
  it('if the copy is one of release 0.3', async () => {
    const home = new Household(1)
    await putBackDisks(home, '0.3', 'fork')
    await home.writeAnother({ writes: 300, compacts: true })
    await home.expectForked(home.phone, 'ada')
  })

  it.each([0, 5])('if the voter uses the term of an uncommitted entry again, for %i writes', async writes => {
    const home = await household()
    const { laptop, phone, cluster } = home
    const putBack = home.backUp(laptop)
    await home.restart(laptop)
    await cluster.advance(3000)
    const raft = () => phone.core.peer.summary().raft
    const writing = laptop.db.put('seat', 'ada')
    while (raft().lastIndex === raft().commit) await cluster.advance(0.05)
    phone.core.partition(true)
    await cluster.run(writing)
    await home.kill(phone)
    putBack()
    await home.restart(laptop)
    await home.write(laptop, 'bob', writes)
    await home.meet(phone)
    await home.expectForked(phone, 'free')
  })

  it('if only a space differs', async () => {
    const home = await household()
    const { laptop, phone, cluster } = home
    const book = (name: string) => cluster.run(laptop.db.space('hall').put('seat', name))
    await book('free')
    await home.kill(laptop)
    const putBack = home.backUp(laptop)
    await home.restart(laptop)
    await cluster.advance(3000)
    await book('ada')
    await home.kill(phone)
    putBack()
    await home.restart(laptop)
    await book('bob')
    await home.meet(phone)
    await home.expectForked(phone, 'free')
    expect(await cluster.run(phone.db.space('hall').get('seat', local))).toBe('ada')
  })

  it('if the voter is a copy from before two others voted, which go on', async () => {
    const home = new Household(2)
    const { laptop, cluster } = home
    await laptop.start(thisBuild)
    await home.write(laptop, 'free')
    const putBack = home.backUp(laptop)
    const others = await home.start([thisBuild, thisBuild])
    await cluster.advance(5000)
    putBack()
    await cluster.advance(5000)
    await home.write(others[0], 'ada')
    for (let i = 0; i < 4; i++) {
      await home.write(await laptop.open(thisBuild), 'bob')
      await home.kill(laptop)
    }
    await home.meet(laptop)
    await home.expectForked(laptop, 'bob')
    for (const other of others) await home.expectWell(other, 'ada')
    await cluster.run(laptop.db.cluster.recover({ confirmDataLoss: true }))
    expect(await home.read(laptop)).toBe('bob')
  })
})

describe('a forked peer', () => {
  it('remembers the verdict without its room, and the last release opens its store', async () => {
    const home = await (await household()).fork({ compacts: true })
    const { laptop, phone, cluster } = home
    laptop.crash()
    phone.crash()
    await home.meet(phone)
    await home.expectForked(phone, 'ada')
    await expect(cluster.run(phone.enter())).rejects.toMatchObject({ code: 'ROOM_CONFLICT' })
    await cluster.run(phone.db.cluster.leave())
    await expect(cluster.run(phone.enter())).rejects.toMatchObject({ code: 'ROOM_CONFLICT' })
    await phone.close()
    expect(await home.read(await phone.open(old), local)).toBe('ada')
  })

  it.each(['merge', 'discard-local'] as const)('returns with %s, and sends its drafts', async onConflict => {
    const home = await (await household()).fork()
    const { laptop, phone, cluster } = home
    await cluster.run(phone.db.mutate.note({ list: 'a', text: 'milk' }).kept)
    await home.kill(phone)
    await phone.start(thisBuild, { onConflict })
    await home.until('the draft is sent', () => phone.db.drafts.current?.length === 0)
    expect(await cluster.run(laptop.db.get(['notes', 'a']))).toEqual(['milk'])
    expect(await cluster.run(laptop.db.get('only here'))).toBe(onConflict === 'merge' ? 1 : undefined)
    await home.restart(phone)
    await home.expectWell(phone, 'bob')
  })

  it('merges only what was written after the fork', async () => {
    const home = await household()
    const { laptop, phone, cluster } = home
    const inBoth = <T>(call: (space: Pick<Device['db'], 'get' | 'put' | 'delete'>) => Promise<T>) =>
      cluster.run(Promise.all([laptop.db, laptop.db.space('hall')].map(call)))
    await inBoth(space => Promise.all([space.put('deleted', 1), space.put('changed', 1)]))
    const putBack = home.backUp(laptop)
    await inBoth(space => space.put('lost', 1))
    await home.kill(phone)
    putBack()
    await home.restart(laptop)
    await inBoth(space => Promise.all([space.delete('deleted'), space.put('changed', 2)]))
    await phone.start(thisBuild, { onConflict: 'merge' })
    const found = await inBoth(space => Promise.all(['deleted', 'changed', 'lost'].map(key => space.get(key))))
    for (const values of found) expect(values).toEqual([undefined, 2, 1])
    expect(await cluster.run(phone.core.conflicts(undefined))).toBeUndefined()
  })

  it('follows the option of an opening by link that finds the fork', async () => {
    const home = new Household(3)
    const { laptop, phone, cluster } = home
    await home.write(await laptop.open(thisBuild), 'free')
    const link = await cluster.run(laptop.db.cluster.share({ via: 'wss://app.example/signal' }))
    await cluster.run((await phone.open(thisBuild)).db.cluster.join(link))
    const putBack = home.backUp(laptop)
    await cluster.run(phone.db.put('only here', 1))
    await home.kill(phone)
    putBack()
    for (const device of [laptop, phone]) {
      const { core } = await device.open(thisBuild)
      core.rejoin()
      await cluster.run(joinOnOpen(core, { link, onConflict: 'discard-local' }))
    }
    await cluster.advance(15_000)
    expect(await cluster.run(phone.db.get('only here'))).toBeUndefined()
    expect(phone.events.filter(({ type }) => type === 'replaced')).toHaveLength(1)
  })

  it('discards nothing for a join that was complete before, and can be recovered', async () => {
    const home = await household()
    const { laptop, phone, cluster } = home
    await home.kill(phone)
    await phone.start(thisBuild, { onConflict: 'discard-local' })
    const putBack = home.backUp(laptop)
    await home.write(phone, 'ada')
    putBack()
    await home.meet(laptop)
    await home.expectForked(phone, 'ada')
    laptop.crash()
    await cluster.run(phone.db.cluster.recover({ confirmDataLoss: true }))
    await home.until('it is in its room again', () => phone.status.health === 'ok')
    await home.restart(phone)
    await home.expectWell(phone, 'ada')
  })
})

describe('there is no fork', () => {
  it('for a restored learner, also after leaders and checkpoints of the last release', async () => {
    const home = await household()
    const { laptop, phone, cluster } = home
    const putBack = home.backUp(phone)
    for (const [i, build] of [thisBuild, old, thisBuild, old, thisBuild].entries()) {
      putBack()
      await home.restart(laptop, build)
      await home.write(laptop, `guest ${i}`, 100)
      await cluster.run(laptop.core.compact())
      await phone.start(i === 2 ? old : thisBuild)
      await home.restart(phone)
      await home.expectWell(phone, `guest ${i}`)
    }
  })

  // The laptop has changed between 0.3 and a later build, with a checkpoint on each. The phone was
  // put back each time. Either the laptop or the phone has last run on 0.3.
  it.each([
    ['a voter', 'guest 3'],
    ['a learner', 'guest 2'],
  ])('for a restored learner, with the store of %s of 0.3', async (role, seat) => {
    const home = new Household(1)
    await putBackDisks(home, '0.3', `${role} of 0.3`)
    for (const device of [home.laptop, home.phone]) await home.restart(device)
    await home.expectWell(home.phone, seat)
  })

  it('for a deposed leader with entries that were never committed', async () => {
    const home = await household()
    const { laptop, phone, cluster } = home
    await home.start([thisBuild])
    await cluster.advance(5000)
    laptop.core.partition(true)
    laptop.db.put('seat', 'ada').catch(() => {})
    await home.kill(laptop)
    await cluster.advance(5000)
    await home.write(phone, 'bob')
    await home.restart(laptop)
    await home.expectWell(laptop, 'bob')
  })

  it('if the restored voter has lost elections, but no write', async () => {
    const home = await household()
    const { laptop, phone, cluster } = home
    const putBack = home.backUp(laptop)
    for (let i = 0; i < 3; i++) await home.restart(laptop)
    await cluster.advance(3000)
    putBack()
    await home.meet(laptop)
    await home.write(laptop, 'bob')
    await home.expectWell(phone, 'bob')
  })
})

describe('the only voter is a copy from before it got the vote', () => {
  async function passVote(isPutBack: boolean): Promise<Household> {
    const home = await household()
    const { laptop, phone, cluster } = home
    const putBack = home.backUp(phone)
    await home.write(laptop, 'ada')
    await cluster.run(laptop.db.close())
    await home.kill(phone)
    laptop.crash()
    if (isPutBack) putBack()
    for (const device of [laptop, phone]) {
      await device.open(thisBuild)
      device.enter().catch(() => {})
    }
    // Shorter than the wait for an election, which must not delay the way out.
    await cluster.advance(1000)
    return home
  }

  it('both peers say so, until the one with the data has recovered', async () => {
    const home = await passVote(true)
    const { laptop, phone, cluster } = home
    const explained = { message: expect.stringMatching(/old copy.*recover/) }
    for (const device of [laptop, phone]) {
      expect(errorsOf(device)).toEqual(['ROOM_CONFLICT'])
      await expect(home.write(device, 'eve')).rejects.toMatchObject({ code: 'NO_QUORUM', ...explained })
      const { checks } = await cluster.run(device.db.cluster.diagnose())
      expect(checks).toContainEqual(expect.objectContaining({ result: 'failed', subject: phone.core.peer.id }))
      for (const onConflict of ['merge', 'discard-local'] as const)
        await expect(cluster.run(device.enter({ onConflict }))).rejects.toMatchObject(explained)
    }
    await cluster.run(laptop.db.cluster.recover({ confirmDataLoss: true }))
    await cluster.advance(8000)
    expect(await home.read(laptop)).toBe('ada')
    expect(phone.core.peer.room!.voteCheck.verdict).toBeUndefined()
  })

  it('is not said of a voter that has only restarted', async () => {
    const home = await passVote(false)
    for (const device of [home.laptop, home.phone]) await home.expectWell(device, 'ada')
  })
})
