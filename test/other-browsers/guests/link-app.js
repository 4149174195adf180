/**
 * The app of `guest-links.spec.ts`: one page for owners and guests, which says what has happened.
 * Its address ends in the link. `?tab=` names an owner's tab, and only a named tab has the rules.
 */
import { defineRules, openRoom } from 'harmonydb'
import { z } from 'zod'

const query = new URLSearchParams(location.search)
const tab = query.get('tab')

function show(id, text) {
  const place =
    document.getElementById(id) ?? document.body.appendChild(Object.assign(document.createElement('p'), { id }))
  place.textContent = text
}

const showError = ({ code, message }) => show('error', `${code}: ${message}`)

async function claim(tx, cell) {
  const cells = await tx.get('board')
  if (cells[cell] !== null) throw tx.abort('That cell is taken.')
  tx.put('board', cells.with(cell, tx.who.id))
}

const rules = defineRules({
  version: 1,
  strict: true,
  visitors: true,
  access: 'member',
  calls: { claim: { args: z.int().min(0).max(3), run: claim }, servingTab: { args: null, run: () => tab } },
})

const sentences = { ok: 'online', 'no-quorum': 'no owner is online', left: 'the link has ended' }

async function start() {
  const db = await openRoom({
    link: location.hash,
    via: query.get('via') ?? undefined,
    witness: true,
    create: tx => tx.put('board', Array(4).fill(null)),
    rules: tab === null ? undefined : rules,
    mutators: { claim },
    onEvent: event => event.type === 'error' && showError(event.error),
  })
  globalThis.db = db
  db.cluster.subscribe(({ health, signalingDown }) =>
    show('state', signalingDown ? 'the server is down' : (sentences[health] ?? health)),
  )
  const board = db.live(['board'], state => state.get('board'))
  board.subscribe(
    cells => cells && show('board', cells.map(id => id?.split(':')[0] ?? '-').join(' ')),
    () => {},
  )
  db.drafts.subscribe(drafts => drafts && show('drafts', drafts.map(({ state }) => state).join(' ')))
  globalThis.appear = () => {
    db.presence.set({})
    db.presence.live().subscribe(
      tabs =>
        tabs &&
        show(
          'present',
          tabs
            .map(({ who }) => who.id)
            .sort()
            .join(' '),
        ),
    )
  }
}

start().catch(showError)
