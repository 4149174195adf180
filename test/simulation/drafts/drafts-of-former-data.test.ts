/** D40, D41: a draft belongs to the data that its user saw, and the screen shows what is there. */
import { describe, expect, test } from 'vitest'
import { z } from 'zod'
import { FieldDriver } from '../../../integrations/bindings/field.ts'
import { simulate } from '../../../platform/simulation/cluster.ts'
import type { Draft, Mutator } from '../../../src/api/types.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { editText } from '../../../src/index.ts'
import { via } from '../witnesses/witness-world.ts'

const collections = { notes: { schema: z.object({ id: z.string(), text: z.string() }), key: 'id' } } as const
type OfNotes = Mutator<string, typeof collections>
const shout: OfNotes = async ({ collections }, id) => {
  await collections.notes.update(id, { text: 'shout' })
}
const add: OfNotes = async ({ collections }, id) => {
  await collections.notes.insert({ id, text: 'added' })
}

type Note = { readonly id: string; readonly text: string }
const textOf = (notes: unknown): string => (notes as readonly Note[]).map(({ id, text }) => `${id}=${text}`).join(' ')
const ids = ['a', 'b', 'c', 'd', 'e']
const untouched = 'a=laptop b=laptop c=laptop d=laptop e=laptop'

/** A laptop in its room, and a phone in none. Both have notes under the same ids. */
async function world(seed: string) {
  const cluster = simulate(seed)
  const queue = { isHeld: false }
  const hold = (): void => {
    if (queue.isHeld) throw new HarmonyError('TIMEOUT', 'held', { retryable: true })
  }
  const device = async (name: string, notes: readonly string[]) => {
    const inSpace: OfNotes = (tx, id) => shout(tx.in(peer.db.space('s')) as typeof tx, id)
    const mutators = { shout, add, hold, inSpace } as object as Record<string, Mutator<string>>
    const peer = cluster.peer(name, { collections, mutators, offline: true })
    await peer.open()
    await cluster.run(peer.db.collections.notes.insertMany(notes.map(id => ({ id, text: name }))))
    return peer
  }
  const [laptop, phone] = [await device('laptop', ids), await device('phone', ids)]
  const link = await cluster.run(laptop.db.cluster.share({ via }))
  const show = async (): Promise<() => string> => {
    const live = phone.db.collections.notes.live()
    live.subscribe(() => {})
    await cluster.run(live.ready)
    return () => textOf(live.current)
  }
  /** One draft of each kind. */
  const edit = (): Promise<unknown> => {
    const { notes } = phone.db.draft
    const drafts: Draft[] = [
      notes.update('a', { text: 'edit' }),
      notes.put({ id: 'b', text: 'edit' }),
      notes.upsert('c', { text: 'edit' } as never),
      notes.delete('d'),
      phone.db.mutate.shout!('e'),
    ]
    return cluster.run(Promise.all(drafts.map(({ kept }) => kept)))
  }
  /** Resolves when the phone has dropped its store, and is cut off. */
  const untilDropped = async (): Promise<void> => {
    const { clusterId } = phone.db.cluster.status()
    while (phone.db.cluster.status().clusterId === clusterId) await cluster.advance(1)
    cluster.isolate('phone')
  }
  const room = async (): Promise<string> => {
    await cluster.advance(5000)
    return textOf(await cluster.run(laptop.db.collections.notes.find()))
  }
  const listed = () => phone.db.drafts.current!.map(({ code, state }) => code ?? state).join()
  return { cluster, queue, device, laptop, phone, link, show, edit, untilDropped, room, listed }
}

const allRefused = ids.map(() => 'ABSENT').join()

type World = Awaited<ReturnType<typeof world>>

/** Both devices get the note `both` in a space. Only the laptop has `a` there. */
async function fillSpace({ cluster, laptop, phone }: World): Promise<void> {
  const theirs = ['a', 'both'].map(id => ({ id, text: 'laptop' }))
  await cluster.run(laptop.db.space('s').collections.notes.insertMany(theirs))
  await cluster.run(phone.db.space('s').collections.notes.insert({ id: 'both', text: 'phone' }))
}

async function spaceOfRoom({ cluster, laptop }: World): Promise<string> {
  await cluster.advance(5000)
  return textOf(await cluster.run(laptop.db.space('s').collections.notes.find()))
}

describe('discard-local', () => {
  /** The phone looks for the room, and still has its data. */
  async function seeking(seed: string, prepare?: (w: World) => Promise<unknown>) {
    const w = await world(seed)
    await prepare?.(w)
    w.cluster.isolate('phone')
    const stop = new AbortController()
    const joining = w.phone.db.cluster.join(w.link, { onConflict: 'discard-local', signal: stop.signal })
    joining.catch(() => {})
    await w.cluster.advance(500)
    return { ...w, joining, stop }
  }

  test.each(['shown', 'unread', 'reloaded'])('refuses the edits of what it drops: %s', async how => {
    const w = await seeking(how, async ({ phone, show }) => {
      phone.crash()
      await phone.open()
      if (how === 'shown') await show()
    })
    await w.edit()
    await w.cluster.advance(100)
    w.cluster.heal()
    if (how === 'reloaded') {
      await w.untilDropped()
      await w.cluster.advance(100)
      w.phone.crash()
      w.cluster.heal()
      await w.phone.open()
      await w.cluster.run(w.phone.db.cluster.join(w.link))
    } else await w.cluster.run(w.joining)
    expect([await w.room(), w.listed()]).toEqual([untouched, allRefused])
    expect(w.phone.db.drafts.current![0]!.args).toMatchObject({ change: { text: 'edit' } })
  })

  test('takes new documents, and their edits', async () => {
    const w = await seeking('new', ({ show }) => show())
    const { draft, mutate } = w.phone.db
    draft.notes.insert({ id: 'x', text: 'new' })
    mutate.add!('y')
    draft.notes.put({ id: 'z', text: 'new' })
    await w.cluster.advance(100)
    mutate.shout!('x')
    for (const id of ['y', 'z']) draft.notes.update(id, { text: 'edit' })
    await w.cluster.advance(100)
    w.cluster.heal()
    await w.cluster.run(w.joining)
    expect([await w.room(), w.listed()]).toEqual([`${untouched} x=shout y=edit z=edit`, ''])
  })

  test('refuses a mutator that follows the drop on the former screen, unless its document is new', async () => {
    let screen = (): string => ''
    const w = await seeking('late', async ({ show }) => {
      screen = await show()
    })
    const { mutate } = w.phone.db
    mutate.add!('x')
    w.cluster.heal()
    await w.untilDropped()
    expect(screen()).toContain('a=phone')
    mutate.shout!('a')
    mutate.add!('y')
    for (const id of ['x', 'y']) mutate.shout!(id)
    w.cluster.heal()
    await w.cluster.run(w.joining)
    expect([await w.room(), w.listed()]).toEqual([`${untouched} x=shout y=shout`, 'ABSENT'])
  })

  test('takes the edits of documents that only the room has', async () => {
    const theirs = ['x', 'y'].map(id => ({ id, text: 'laptop' }))
    const w = await seeking('known', ({ cluster, laptop }) =>
      cluster.run(laptop.db.collections.notes.insertMany(theirs)),
    )
    w.phone.db.draft.notes.update('x', { text: 'edit' })
    w.phone.db.mutate.shout!('y')
    await w.cluster.advance(100)
    w.cluster.heal()
    await w.cluster.run(w.joining)
    expect([await w.room(), w.listed()]).toEqual([`${untouched} x=edit y=shout`, ''])
  })

  test('takes an edit that follows the join at once', async () => {
    const w = await seeking('at once', ({ show }) => show())
    w.cluster.heal()
    await w.cluster.run(w.joining.then(() => w.phone.db.draft.notes.update('a', { text: 'edit' }).committed))
  })

  test('refuses the edits on a screen that lags behind the join, and resolves after that screen', async () => {
    const w = await world('lag')
    const { cluster, phone } = w
    await fillSpace(w)
    // The former data have higher versions than the room's.
    for (let n = 0; n < 50; n++) await cluster.run(phone.db.put('n', n))
    let gate = Promise.resolve()
    let open = (): void => {}
    const live = phone.db.live(['slow'], ({ collections }) => gate.then(() => collections.notes.find()))
    live.subscribe(() => {})
    await cluster.run(live.ready)
    gate = new Promise(resolve => {
      open = resolve
    })
    const joining = phone.db.cluster.join(w.link, { onConflict: 'discard-local' }).then(() => textOf(live.current))
    while (phone.db.cluster.status().health !== 'ok') await cluster.advance(10)
    await cluster.advance(500)
    expect(textOf(live.current)).toContain('a=phone')
    await w.edit()
    phone.db.mutate.inSpace!('both')
    open()
    expect(await cluster.run(joining)).not.toContain('phone')
    expect([await w.room(), w.listed()]).toEqual([untouched, `${allRefused},ABSENT`])
    expect(await spaceOfRoom(w)).toBe('a=laptop both=laptop')
  })

  test.each(['signal', 'timeoutMs'] as const)(
    'stops waiting for the screen at its %s, and stays joined',
    async limit => {
      const { cluster, phone, link } = await world('bounded')
      let joining: Promise<unknown> = Promise.resolve()
      const live = phone.db.live(['slow'], ({ collections }) => joining.then(() => collections.notes.find()))
      live.subscribe(() => {})
      await cluster.run(live.ready)
      const stop = new AbortController()
      const limits = { signal: stop.signal, timeoutMs: 5000 }
      const events: string[] = []
      joining = phone.db.cluster
        .join(link, { onConflict: 'discard-local', [limit]: limits[limit] })
        .then(() => events.push('joined'))
      await cluster.advance(4900)
      events.push('limit')
      stop.abort()
      await cluster.advance(200)
      expect([events, phone.db.cluster.status().health]).toEqual([['limit', 'joined'], 'ok'])
    },
  )

  test('judges what a mutator writes in a space', async () => {
    const w = await seeking('space', fillSpace)
    for (const id of ['a', 'both']) w.phone.db.mutate.inSpace!(id)
    await w.cluster.advance(500)
    w.cluster.heal()
    await w.cluster.run(w.joining)
    expect([await spaceOfRoom(w), w.listed()]).toEqual(['a=shout both=laptop', 'ABSENT'])
  })

  test('leaves the edits to their data if it is cancelled before the drop', async () => {
    const w = await seeking('cancelled', ({ show }) => show())
    await w.edit()
    w.stop.abort()
    w.cluster.heal()
    await w.cluster.advance(1000)
    await w.cluster.run(w.phone.db.cluster.share({ via }))
    await w.cluster.run(w.phone.db.cluster.move())
    expect(textOf(await w.cluster.run(w.phone.db.collections.notes.find()))).toBe('a=edit b=edit c=edit e=shout')
  })

  test('keeps the edits of a device that returns to its room', async () => {
    const w = await seeking('return', async ({ cluster, phone, link, show }) => {
      await cluster.run(phone.db.cluster.join(link, { onConflict: 'discard-local' }))
      await cluster.run(phone.db.cluster.leave())
      await show()
    })
    await w.edit()
    w.cluster.heal()
    await w.cluster.run(w.joining)
    expect([await w.room(), w.listed()]).toEqual(['a=edit b=edit c=edit e=shout', ''])
  })

  test.each([false, true])('keeps the edits of a device that returns from a copy; moved: %s', async isMoved => {
    const { cluster, laptop, phone, link, show, edit, room, listed } = await world('copy')
    await cluster.run(phone.db.cluster.join(link, { onConflict: 'discard-local' }))
    await cluster.run(phone.db.cluster.leave())
    await cluster.run(phone.db.cluster.share({ via }))
    await cluster.run(phone.db.cluster.leave())
    await show()
    const present = isMoved ? await cluster.run(laptop.db.cluster.move()) : link
    cluster.isolate('phone')
    const joining = phone.db.cluster.join(present, { onConflict: 'discard-local' })
    await cluster.advance(500)
    await edit()
    cluster.heal()
    await cluster.run(joining)
    expect([await room(), listed()]).toEqual(['a=edit b=edit c=edit e=shout', ''])
  })

  test.each([false, true])(
    'empties the screen at the drop, which goes on to show drafts; cancel: %s',
    async cancels => {
      let screen = (): string => ''
      const w = await seeking('screen', async ({ show }) => {
        screen = await show()
      })
      w.cluster.heal()
      await w.untilDropped()
      await w.cluster.advance(500)
      expect(screen()).toBe('')
      if (cancels) w.stop.abort()
      w.phone.db.draft.notes.insert({ id: 'x', text: 'new' })
      await w.cluster.advance(3000)
      expect(screen()).toBe('x=new')
      w.cluster.heal()
      // After a cancelled join, another link works.
      const other = await w.device('other', ['o'])
      const link = await w.cluster.run(other.db.cluster.share({ via }))
      await w.cluster.run<unknown>(cancels ? w.phone.db.cluster.join(link, { onConflict: 'merge' }) : w.joining)
      await w.cluster.advance(5000)
      expect(screen()).toBe(`${cancels ? 'o=other' : untouched} x=new`)
    },
  )

  /** The phone shows no note, because it has dropped its data, and lacks those of the room. */
  async function emptied(seed: string, prepare: (w: World) => Promise<unknown>) {
    const w = await seeking(seed, prepare)
    w.cluster.heal()
    await w.untilDropped()
    await w.cluster.advance(500)
    return w
  }

  test("keeps a put or an upsert on the emptied screen from replacing the room's document", async () => {
    const w = await emptied('blank', ({ show }) => show())
    const { notes } = w.phone.db.draft
    notes.insert({ id: 'y', text: 'new' })
    for (const text of ['t', 'ty']) {
      for (const id of ['a', 'x', 'y']) notes.upsert(id, { text } as never)
      for (const id of ['b', 'z']) notes.put({ id, text })
      await w.cluster.advance(100)
    }
    notes.upsert('c', { text: editText('', 'typed') } as never)
    w.cluster.heal()
    await w.cluster.run(w.joining)
    expect(await w.room()).toBe('a=laptop b=laptop c=laptop\ntyped d=laptop e=laptop x=ty y=ty z=ty')
    expect(w.listed()).toBe('ABSENT,ABSENT,ABSENT,ABSENT')
  })

  test.each(['a', 'new'])("an input on the emptied screen loses neither the room's text nor its own: %s", async id => {
    const save = (text: string): Draft => w.phone.db.draft.notes.upsert(id, { text } as never)
    const field = new FieldDriver(undefined, save, {})
    field.startTimer = () => () => {}
    field.subscribe(() => {})
    const w = await emptied('blank input', ({ cluster, phone }) => {
      const live = phone.db.collections.notes.liveOne(id)
      live.subscribe(note => field.receive((note as Note | null)?.text ?? '', save, {}))
      return cluster.run(live.ready)
    })
    expect(field.current().text).toBe('')
    let [keys, isJoined] = [0, false]
    const type = async (): Promise<void> => {
      field.set(`${field.current().text}x`)
      keys++
      await w.cluster.advance(50)
    }
    await type()
    w.cluster.heal()
    void w.joining.then(() => {
      isJoined = true
    })
    while (!isJoined) await type()
    for (let key = 0; key < 10; key++) await type()
    if (id === 'a') expect(await w.room()).toMatch(/^a=laptopx* b=/)
    else expect([await w.room(), w.listed()]).toEqual([`${untouched} new=${'x'.repeat(keys)}`, ''])
  })
})

describe('a merge', () => {
  /** The phone has staged its data, and lost its connection. */
  async function merging(seed: string, isShown = true, prepare?: (w: World) => Promise<unknown>) {
    const w = await world(seed)
    await prepare?.(w)
    await w.cluster.run(w.phone.db.collections.notes.insert({ id: 'own', text: 'phone' }))
    for (const { db } of [w.laptop, w.phone]) await w.cluster.run(db.collections.notes.insert({ id: 'same', text: '' }))
    if (isShown) await w.show()
    const joining = w.phone.db.cluster.join(w.link, { onConflict: 'merge' })
    joining.catch(() => {})
    await w.untilDropped()
    await w.cluster.advance(100)
    return { ...w, joining }
  }
  const merged = `${untouched} own=phone same=`

  test.each([true, false])('refuses the edits of what becomes a conflict; shown: %s', async isShown => {
    const w = await merging('conflict', isShown)
    await w.edit()
    w.cluster.heal()
    await w.cluster.run(w.joining)
    expect([await w.room(), w.listed()]).toEqual([merged, allRefused])
  })

  test('judges what a mutator writes in a space by the conflicts of that space', async () => {
    const w = await merging('space', true, fillSpace)
    for (const id of ['a', 'both']) w.phone.db.mutate.inSpace!(id)
    w.cluster.heal()
    await w.cluster.run(w.joining)
    expect([await spaceOfRoom(w), w.listed()]).toEqual(['a=shout both=laptop', 'ABSENT'])
  })

  test('refuses them also if the data have come back meanwhile', async () => {
    const w = await merging('came back')
    await w.edit()
    await w.cluster.advance(20_000)
    w.cluster.heal()
    await w.cluster.run(w.joining)
    expect([await w.room(), w.listed()]).toEqual([merged, allRefused])
  })

  test('keeps its verdict over dismiss and a crash', async () => {
    const w = await merging('dismissed')
    w.queue.isHeld = true
    w.phone.db.mutate.hold!('')
    await w.edit()
    w.cluster.heal()
    const { conflicts } = await w.cluster.run(w.joining)
    expect(conflicts).toHaveLength(ids.length)
    await w.cluster.run(Promise.all(conflicts.map(({ dismiss }) => dismiss())))
    expect(w.listed()).not.toContain('ABSENT')
    w.phone.crash()
    w.queue.isHeld = false
    await w.phone.open()
    await w.cluster.run(w.phone.db.cluster.join(w.link))
    expect([await w.room(), w.listed()]).toEqual([merged, allRefused])
  })

  /** The phone has merged. Its drafts wait, and one of them edits a note that was added. */
  async function mergedWithDrafts(seed: string, offlineMs = 0) {
    const w = await merging(seed)
    w.queue.isHeld = true
    w.phone.db.mutate.hold!('')
    w.phone.db.draft.notes.update('own', { text: 'edit' })
    await w.edit()
    await w.cluster.advance(offlineMs)
    w.cluster.heal()
    await w.cluster.run(w.joining)
    await w.cluster.advance(5000)
    expect(w.listed()).not.toContain('ABSENT')
    return w
  }

  test.each([
    { how: 'a move', offlineMs: 0, moves: 1 },
    { how: 'two moves', offlineMs: 0, moves: 2 },
    { how: 'a move, if the data had come back', offlineMs: 20_000, moves: 1 },
  ])('keeps its verdict over a crash and $how', async ({ how, offlineMs, moves }) => {
    const { cluster, laptop, phone, ...w } = await mergedWithDrafts(how, offlineMs)
    phone.crash()
    await phone.open()
    for (let n = 0; n < moves; n++) {
      await cluster.advance(5000)
      await cluster.run(phone.db.cluster.join(await cluster.run(laptop.db.cluster.move())))
    }
    w.queue.isHeld = false
    await cluster.advance(30_000)
    expect([await w.room(), w.listed()]).toEqual([`${untouched} own=edit same=`, allRefused])
  })

  test('keeps its verdict over a recovery', async () => {
    const { cluster, laptop, phone, ...w } = await mergedWithDrafts('recovery')
    laptop.crash()
    await cluster.advance(5000)
    await cluster.run(phone.db.cluster.recover({ confirmDataLoss: true }))
    w.queue.isHeld = false
    await cluster.advance(30_000)
    const notes = textOf(await cluster.run(phone.db.collections.notes.find()))
    expect([notes, w.listed()]).toEqual([`${untouched} own=edit same=`, allRefused])
  })

  test("takes an edit of what it has added, although another device's stale copy loses against that", async () => {
    const { cluster, laptop, phone, link, ...w } = await world('stale copy')
    const tablet = await w.device('tablet', [])
    await cluster.run(phone.db.collections.notes.insert({ id: 'own', text: 'stale' }))
    await cluster.run(tablet.db.cluster.join(await cluster.run(phone.db.cluster.share({ via }))))
    await cluster.run(tablet.db.cluster.leave())
    await cluster.run(phone.db.collections.notes.update('own', { text: 'phone' }))
    await cluster.run(phone.db.cluster.leave())
    w.queue.isHeld = true
    phone.db.mutate.hold!('')
    await cluster.run(phone.db.draft.notes.update('own', { text: 'edit' }).kept)
    await cluster.run(phone.db.cluster.join(link, { onConflict: 'merge' }))
    const { conflicts } = await cluster.run(tablet.db.cluster.join(link, { onConflict: 'merge' }))
    expect(conflicts).toContainEqual(expect.objectContaining({ code: 'EXISTS', value: { id: 'own', text: 'stale' } }))
    await cluster.run(phone.db.cluster.join(await cluster.run(laptop.db.cluster.move())))
    w.queue.isHeld = false
    await cluster.advance(30_000)
    expect([await w.room(), w.listed()]).toEqual([`${untouched} own=edit`, ''])
  })

  test('takes the edits of what it adds, or finds equal, beside a refused one', async () => {
    const w = await merging('added')
    for (const id of ['own', 'a', 'same']) w.phone.db.draft.notes.update(id, { text: 'edit' })
    w.cluster.heal()
    await w.cluster.run(w.joining)
    expect([await w.room(), w.listed()]).toEqual([`${untouched} own=edit same=edit`, 'ABSENT'])
  })

  test('takes the drafts that settle its conflicts', async () => {
    const w = await merging('settled')
    w.cluster.heal()
    await w.cluster.run(
      w.joining.then(({ conflicts }) => conflicts.map(one => w.phone.db.draft.notes.put(one.value as Note))),
    )
    expect([await w.room(), w.listed()]).toEqual([merged.replaceAll('laptop', 'phone'), ''])
  })

  test('refuses no draft after a move', async () => {
    const w = await world('move')
    const { cluster, laptop, phone, link } = w
    await cluster.run(phone.db.cluster.join(link, { onConflict: 'merge' }))
    await cluster.advance(5000)
    await w.show()
    cluster.isolate('phone')
    await cluster.advance(5000)
    await w.edit()
    const moved = await cluster.run(laptop.db.cluster.move())
    cluster.heal()
    await cluster.run(phone.db.cluster.join(moved, { onConflict: 'merge' }))
    expect([await w.room(), w.listed()]).toEqual(['a=edit b=edit c=edit e=shout', ''])
  })
})

test.each(['discard-local', 'merge'] as const)(
  "%s never shows an edit of the former data on the room's document, where the next key would store it",
  async onConflict => {
    const w = await world(`shown ${onConflict}`)
    const screen = await w.show()
    const joining = w.phone.db.cluster.join(w.link, { onConflict })
    if (onConflict === 'merge') await w.untilDropped()
    else w.cluster.isolate('phone')
    await w.cluster.advance(500)
    w.queue.isHeld = true
    w.phone.db.mutate.hold!('')
    await w.edit()
    w.phone.db.mutate.add!('x')
    w.phone.db.mutate.shout!('x')
    await w.cluster.advance(100)
    expect(screen()).toBe('a=edit b=edit c=edit e=shout x=shout')
    w.cluster.heal()
    expect(await w.cluster.run(joining.then(screen))).toBe(`${untouched} x=shout`)
    expect(w.phone.db.drafts.current!.flatMap(({ wouldBeRefused }) => wouldBeRefused?.code ?? []).join()).toBe(
      allRefused,
    )
  },
)

describe.each(['discard-local', 'merge'] as const)('FLD10 typing through a join with %s', onConflict => {
  /** Types into the phone's note until the join is over, and the input has had time to follow. */
  async function typedThrough(w: World, id: string, isComposing: boolean): Promise<FieldDriver> {
    const { cluster, phone } = w
    const live = phone.db.collections.notes.liveOne(id)
    const save = (text: string) => phone.db.draft.notes.update(id, { text })
    const field = new FieldDriver(undefined, save, {})
    field.startTimer = () => () => {}
    field.subscribe(() => {})
    live.subscribe(note => field.receive((note as Note | null)?.text, save, {}))
    await cluster.run(live.ready)
    const target = { value: 'phone', selectionStart: null, selectionEnd: null }
    if (isComposing) field.onCompositionStart({ target })
    const type = async (): Promise<void> => {
      target.value = `${field.current().text}x`
      // Without a note, the input is read-only.
      if (live.current && isComposing) field.onInput({ target })
      else if (live.current) field.set(target.value)
      await cluster.advance(10)
    }
    await type()
    let isJoined = false
    void phone.db.cluster.join(w.link, { onConflict }).then(() => {
      isJoined = true
    })
    for (let key = 0; key < 300 && !isJoined; key++) await type()
    expect(isJoined).toBe(true)
    for (let key = 0; key < 20; key++) await type()
    return field
  }

  test.each([false, true])("leaves the room's text in place; in one composition: %s", async isComposing => {
    const w = await world(`typing ${onConflict}`)
    await typedThrough(w, 'a', isComposing)
    expect(await w.room()).toMatch(/^a=laptopx* b=laptop /)
  })

  test.runIf(onConflict === 'merge')('keeps each key in a note that the room lacks', async () => {
    const w = await world('typing in its own')
    await w.cluster.run(w.phone.db.collections.notes.insert({ id: 'own', text: 'phone' }))
    const field = await typedThrough(w, 'own', false)
    expect([(await w.room()).split('own=')[1], w.listed()]).toEqual([field.current().text, ''])
  })
})
