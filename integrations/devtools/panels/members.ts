/** The members as a list (`mesh-drawing.ts` draws them). Rows are updated in place. */
import type { ClusterStatus, Member } from '../../../src/api/types.ts'
import { el, moveFocus, setData, setText, svg } from '../dom.ts'
import { countOf, formatCount, formatMs, shortId } from '../format.ts'
import { drawMesh, nameOf } from './mesh-drawing.ts'

export interface Members {
  readonly element: HTMLElement
  update(members: readonly Member[], status: ClusterStatus): void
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
    element: el('div', { class: 'stack' }, count, el('div', { class: 'cluster-body' }, figure, list)),
    update(members, status) {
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
        showRow(row, member, status)
        const canLead =
          status.role === 'leader' && !member.self && member.role === 'voter' && member.state === 'connected'
        if (!canLead) moveFocus(row.hand, list)
        row.hand.hidden = !canLead
      })
      setText(count, summary(sorted, status))
      setData(count, 'cluster', status.clusterId)
      const picture = JSON.stringify(sorted.map(m => [m.id, m.role, m.state, m.kind, m.leader, rttText(m)]))
      if (picture !== drawn) drawMesh(mesh, sorted)
      drawn = picture
    },
  }
}

function showRow(row: Row, member: Member, status: ClusterStatus): void {
  const { item } = row
  setData(item, 'role', member.role)
  setData(item, 'leader', String(member.leader))
  setData(item, 'state', member.state)
  setData(item, 'kind', member.kind)
  setText(
    row.note,
    member.self
      ? nameOf(member)
      : member.server
        ? 'server'
        : member.kind === 'node'
          ? 'Node'
          : member.kind === 'tab'
            ? 'tab'
            : 'unknown',
  )
  const rank = member.leader ? 'leader' : member.role
  setText(row.rank, rank)
  setData(row.rank, 'role', rank)
  setText(row.link, linkText(member, status))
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
  if (status.witness !== undefined && members.every(member => member.role === 'learner'))
    return `${countOf(members.length, 'member')}. The witness votes, so any one device can commit`
  if (members.length === 1) return '1 member. With three, any one can crash'
  const voters = members.filter(member => member.role === 'voter').length
  const learners = members.length - voters
  const many = `${members.length} members`
  const quorum = `${Math.floor(voters / 2) + 1} of ${voters} voters make a quorum`
  const text = learners === 0 ? `${many}, ${quorum}` : `${many}, ${quorum}, ${learners} learning`
  return `${text}. ${closing(members, status)}`
}

/** What closing a member means for the others. */
function closing(members: readonly Member[], status: ClusterStatus): string {
  if (status.voters === 'servers' && members.some(member => member.server && member.role === 'voter'))
    return 'Only servers vote: close tabs whenever you like'
  const essential = members.filter(member => member.essential)
  if (essential.length === 0) return 'Any one browser can be lost'
  // One tab can be closed: another tab of its browser then runs its replica.
  if (essential.every(member => member.kind === 'tab')) return 'Writes stop if a browser with a voting tab closes'
  return `Writes stop without ${essential.map(member => shortId(member.id)).join(' or ')}`
}
