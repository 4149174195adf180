/** The members as a list (`mesh-drawing.ts` draws them). Rows are updated in place. */
import type { ClusterStatus, Member } from '../../../src/api/types.ts'
import type { Adopters } from '../adopted.ts'
import { el, moveFocus, setData, setText, svg } from '../dom.ts'
import { countOf, formatCount, formatMs, shortId } from '../format.ts'
import { drawMesh, nameOf } from './mesh-drawing.ts'

export interface Members {
  readonly element: HTMLElement
  update(members: readonly Member[], status: ClusterStatus, adopters: Adopters): void
}

interface Row {
  readonly item: HTMLLIElement
  readonly name: HTMLElement
  readonly note: HTMLElement
  readonly rank: HTMLElement
  readonly link: HTMLElement
  readonly hand: HTMLButtonElement
}

export function createMembers(handOver: (id: string) => void): Members {
  const list = el('ul', { class: 'members', 'data-testid': 'members', 'aria-label': 'Members', tabindex: -1 })
  const count = el('p', { class: 'quiet', 'data-testid': 'member-count', role: 'status' })
  const mesh = svg('svg', { class: 'mesh', 'data-testid': 'mesh', viewBox: '0 0 400 330', role: 'img' })
  const legend = Object.entries({ tab: 'tab', node: 'Node', lead: 'leader', link: 'own links' }).map(([name, text]) =>
    el('span', { class: `key key-${name}` }, text),
  )
  const figure = el('figure', {}, mesh, el('figcaption', {}, ...legend))
  const adoption = el(
    'p',
    { class: 'quiet', 'data-testid': 'adoption', hidden: true },
    'The data of a closed tab are still on disk. An open tab runs that replica, so its vote still counts.',
  )
  const rows = new Map<string, Row>()
  let drawn = ''

  const makeRow = (id: string): Row => {
    const name = el('span', { class: 'member-id mono', title: id }, shortId(id))
    const note = el('span', { class: 'member-note' })
    const rank = el('span', { class: 'badge' })
    const link = el('span', { class: 'member-link' })
    const hand = el('button', { type: 'button', class: 'small', 'data-testid': 'make-leader' }, 'Make leader')
    hand.setAttribute('aria-label', `Make leader: ${shortId(id)}`)
    hand.addEventListener('click', () => handOver(id))
    const item = el('li', { 'data-testid': 'member', 'data-id': id })
    item.append(el('span', { class: 'member-dot', 'aria-hidden': 'true' }), name, note, rank, link, hand)
    return { item, name, note, rank, link, hand }
  }

  return {
    element: el('div', { class: 'stack' }, count, el('div', { class: 'cluster-body' }, figure, list), adoption),
    update(members, status, adopters) {
      const sorted = [...members].sort((a, b) => (a.id < b.id ? -1 : 1))
      for (const [id, row] of rows) {
        if (sorted.some(member => member.id === id)) continue
        moveFocus(row.item, list)
        row.item.remove()
        rows.delete(id)
      }
      sorted.forEach((member, i) => {
        const row = rows.get(member.id) ?? makeRow(member.id)
        rows.set(member.id, row)
        if (list.children[i] !== row.item) list.insertBefore(row.item, list.children[i] ?? null)
        const adopter = member.self ? undefined : adopters.get(member.id)
        showRow(row, member, status, adopter)
        const canLead =
          status.role === 'leader' && adopter === undefined && member.role === 'voter' && member.state === 'connected'
        if (!canLead) moveFocus(row.hand, list)
        row.hand.hidden = !canLead
      })
      setText(count, summary(sorted, status))
      setData(count, 'cluster', status.clusterId)
      adoption.hidden = !sorted.some(({ id }) => adopters.has(id))
      const picture = JSON.stringify(
        sorted.map(m => [m.id, m.role, m.state, m.kind, m.leader, rttText(m), adopters.get(m.id)]),
      )
      if (picture !== drawn) drawMesh(mesh, sorted, adopters)
      drawn = picture
    },
  }
}

function showRow(row: Row, member: Member, status: ClusterStatus, adopter: string | undefined): void {
  const { item } = row
  setData(item, 'role', member.role)
  setData(item, 'leader', String(member.leader))
  setData(item, 'state', member.state)
  setData(item, 'kind', member.kind)
  setData(item, 'adopted', String(adopter !== undefined))
  setText(row.note, adopter === undefined ? kindText(member) : `closed; runs in ${adopter}`)
  const rank = member.leader ? 'leader' : member.role
  setText(row.rank, rank)
  setData(row.rank, 'role', rank)
  setText(row.link, linkText(member, status))
}

function kindText(member: Member): string {
  if (member.self) return nameOf(member)
  if (member.server) return 'server'
  return member.kind === 'node' ? 'Node' : member.kind
}

function linkText(member: Member, status: ClusterStatus): string {
  if (member.state === 'unreachable') return 'unreachable'
  if (member.state === 'connecting') return 'connecting'
  const behind = member.matchIndex === undefined ? 0 : Math.max(0, status.lastIndex - member.matchIndex)
  if (behind > 0 && !member.self) return `${formatCount(behind)} behind`
  return member.self ? '' : [member.link, rttText(member)].filter(Boolean).join(', ') || 'connected'
}

const rttText = (member: Member): string => (member.rttMs === undefined ? '' : formatMs(member.rttMs))

function summary(members: readonly Member[], status: ClusterStatus): string {
  if (members.length === 0) return 'no members yet'
  if (status.health === 'left') return 'This peer has left. These are the members that it knew last'
  if (status.witness !== undefined && members.every(member => member.role === 'learner'))
    return `${countOf(members.length, 'member')}. The witness votes, so any one device can commit`
  if (members.length === 1) return '1 member. With three, any one can crash'
  const voters = members.filter(member => member.role === 'voter').length
  const learners = members.length - voters
  const many = `${members.length} members`
  const quorum =
    voters === 1 ? 'the only voter commits alone' : `${Math.floor(voters / 2) + 1} of ${voters} voters make a quorum`
  const text = learners === 0 ? `${many}, ${quorum}` : `${many}, ${quorum}, ${learners} learning`
  return `${text}. ${closing(members, status)}`
}

/** What closing a member means for the others. */
function closing(members: readonly Member[], status: ClusterStatus): string {
  // Without a leader, this peer cannot tell whether the others write.
  if (status.health === 'no-quorum') return 'This peer cannot write until it has a quorum'
  if (status.health === 'electing') return 'Writes wait for a leader'
  if (status.voters === 'servers' && members.some(member => member.server && member.role === 'voter'))
    return 'Only servers vote: close tabs whenever you like'
  // An absent tab is `essential` if its browser is, although writes go on without it.
  const present = members.filter(({ state }) => state === 'self' || state === 'connected')
  const essential = present.filter(member => member.essential)
  if (essential.length === 0) return 'Any one browser can be lost'
  // One tab can be closed: another tab of its browser then runs its replica.
  const tabs = essential.filter(({ kind }) => kind === 'tab')
  const others = essential.filter(({ kind }) => kind !== 'tab')
  const isAnyBrowser = present.every(one => one.essential || one.kind !== 'tab' || one.role !== 'voter')
  const causes = [
    tabs.length > 0 && `if ${isAnyBrowser ? 'a browser with a voting tab' : `the browser of ${anyOf(tabs)}`} closes`,
    others.length > 0 && `without ${anyOf(others)}`,
  ]
  return `Writes stop ${causes.filter(Boolean).join(', or ')}`
}

const anyOf = (members: readonly Member[]): string => members.map(({ id }) => shortId(id)).join(' or ')
