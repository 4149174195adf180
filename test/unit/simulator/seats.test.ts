/**
 * The law of seats excuses a second sale only as far as the product could not know of the first.
 */
import { describe, expect, it } from 'vitest'
import {
  judgeSeats,
  type Purchase,
  SeatHistory,
  type Side,
  type Sighting,
} from '../../../tools/runs/lifetime/oracle/seats.ts'
import { eventKinds } from '../../../tools/runs/lifetime/plan.ts'

const sale = (device: string, cluster: string, madeMs: number, rest: Partial<Purchase> = {}): Purchase => ({
  ...{ seat: 12, device, madeMs, confirmedMs: madeMs + 1, clusters: [cluster, cluster] },
  ...{ side: undefined, situation: undefined, isRepeated: false, asksMerge: false, ...rest },
})

const sideOf = (cluster: string, parent?: Side, ...sales: Purchase[]): Side => ({
  cluster,
  parent,
  inherited: new Set(sales),
})

const room = sideOf('room')

function isLawful(purchases: Purchase[], sides: Side[] = [], facts: Partial<SeatHistory> = {}): boolean {
  const known = { events: new Set(eventKinds), sides: new Map([room, ...sides].map(one => [one.cluster, one])) }
  return judgeSeats(Object.assign(new SeatHistory(), known, { purchases }, facts)).violations.length === 0
}

const first = sale('ada', 'room', 10)

it('a room confirms one purchase of a seat, also to a device that has asked for a merge', () => {
  expect(isLawful([first, sale('bob', 'room', 20, { seat: 13 })])).toBe(true)
  expect(isLawful([first, sale('bob', 'room', 20)])).toBe(false)
  expect(isLawful([first, sale('bob', 'room', 20, { asksMerge: true })])).toBe(false)
})

it('a device sells outside the room only if its app has asked for merge or bootstrap', () => {
  expect(isLawful([first, sale('bob', 'alone', 20)])).toBe(false)
  expect(isLawful([first, sale('bob', 'alone', 20, { asksMerge: true })])).toBe(true)
  expect(isLawful([first, sale('bob', 'created', 20)], [sideOf('created')])).toBe(true)
})

describe('after a recovery', () => {
  const recovered = sideOf('recovered', room)
  const met = (device: string, own: Side, other: Side, atMs: number) => ({ device, own, other, atMs })

  it.each([recovered, sideOf('twice', recovered)])('the old side sells until it meets $cluster', other => {
    const sales = [first, sale('bob', other.cluster, 20)]
    expect(isLawful(sales, [other], { meetings: [met('ada', room, other, 11), met('bob', other, room, 5)] })).toBe(true)
    expect(isLawful(sales, [other], { meetings: [met('ada', room, other, 9)] })).toBe(false)
  })

  it('a sale that the recovering device had stays', () => {
    expect(isLawful([first, sale('bob', 'recovered', 20)], [sideOf('recovered', room, first)])).toBe(false)
  })

  it('either of two branches may go on, but not both', () => {
    const rival = sideOf('rival', room)
    const sales = [sale('ada', 'recovered', 10), sale('bob', 'rival', 20)]
    const meetings = [met('ada', recovered, rival, 15), met('bob', rival, recovered, 15)]
    expect(isLawful(sales, [recovered, rival], { meetings })).toBe(true)
    expect(isLawful([sale('ada', 'recovered', 16), sales[1]!], [recovered, rival], { meetings })).toBe(false)
  })
})

describe('after the restore of a witness', () => {
  const sales = [first, sale('cy', 'room', 50)]
  const restores = [{ fromMs: 5, atMs: 20 }]
  const seen = (untilMs: number, rest: Partial<Sighting> = {}) => ({
    restores,
    sightings: [{ atMs: 30, sales: new Set([first]), stay: { fromMs: 21, untilMs }, isStored: false, ...rest }],
  })

  it('only a sale between the backup and the restore may be lost', () => {
    expect(isLawful(sales, [], { restores })).toBe(true)
    expect(isLawful(sales, [], { restores: [{ fromMs: 12, atMs: 20 }] })).toBe(false)
    expect(isLawful(sales, [], { restores: [{ fromMs: 5, atMs: 9 }] })).toBe(false)
  })

  it('a connected device that has the sale prevents another', () => {
    expect(isLawful(sales, [], seen(60))).toBe(false)
    expect(isLawful(sales, [], seen(60, { sales: new Set() }))).toBe(true)
    expect(isLawful(sales, [], seen(40))).toBe(true)
  })

  it('a sale that the witness has got back stays when the device goes', () => {
    expect(isLawful(sales, [], seen(40, { isStored: true }))).toBe(false)
  })
})
