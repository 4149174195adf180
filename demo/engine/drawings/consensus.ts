/** Draws peers with their messages, and logs aligned by index. */
import { el, svg } from '../../../integrations/devtools/dom.ts'
import type { LogTable, LogView, MessageView, PeerView } from '../view.ts'

type Point = readonly [x: number, y: number]

const layouts: Readonly<Record<number, readonly Point[]>> = {
  3: [
    [200, 56],
    [80, 190],
    [320, 190],
  ],
  4: [
    [100, 56],
    [100, 190],
    [300, 190],
    [300, 56],
  ],
  5: [
    [200, 52],
    [115, 196],
    [285, 196],
    [58, 86],
    [342, 86],
  ],
}
const radius = 25

const hueOf = (term: number): string => `term-${term % 4}`
const noteOf = ({ duty, role, term }: PeerView): string => duty ?? (role === 'joining' ? role : `${role}, term ${term}`)

export function drawPeers(peers: readonly PeerView[], messages: readonly MessageView[]): SVGElement {
  const at = (name: string): Point => layouts[peers.length]![peers.findIndex(peer => peer.name === name)]!
  const links = peers.flatMap((one, n) =>
    peers.slice(0, n).flatMap(other => {
      const [[x1, y1], [x2, y2]] = [at(one.name), at(other.name)]
      const isCut = one.isCutOff || other.isCutOff
      const line = svg('line', { x1, y1, x2, y2, class: isCut ? 'link cut' : 'link' })
      return isCut
        ? [line, svg('path', { class: 'cross', d: `M${(x1 + x2) / 2 - 8} ${(y1 + y2) / 2 - 6}l16 12m0 -12l-16 12` })]
        : [line]
    }),
  )
  const circles = peers.map(peer => {
    const [x, y] = at(peer.name)
    return svg(
      'g',
      { class: `peer ${peer.role} ${peer.duty ? '' : hueOf(peer.term)}`, transform: `translate(${x} ${y})` },
      svg('circle', { r: radius }),
      svg('text', { class: 'name' }, peer.name),
      svg('text', { y: y < 120 ? -39 : 39 }, noteOf(peer)),
    )
  })
  const label = peers.map(peer => `${peer.name}: ${noteOf(peer)}${peer.isCutOff ? ', cut off' : ''}`).join('. ')
  const arrows = messages.map(message => drawMessage(message, at(message.from), at(message.to)))
  return svg(
    'svg',
    { class: 'peers', viewBox: '0 0 400 248', role: 'img', 'aria-label': label },
    ...links,
    ...circles,
    ...arrows,
  )
}

function drawMessage({ label, isBlocked }: MessageView, [x1, y1]: Point, [x2, y2]: Point): SVGElement {
  const length = Math.hypot(x2 - x1, y2 - y1)
  const tip = isBlocked ? length / 2 - 18 : length - radius - 5
  const transform = `translate(${x1} ${y1}) rotate(${(Math.atan2(y2 - y1, x2 - x1) * 180) / Math.PI})`
  const [x, y, width] = [(x1 + x2) / 2, (y1 + y2) / 2, label.length * 7 + 18]
  return svg(
    'g',
    { class: isBlocked ? 'message blocked' : 'message' },
    svg('path', { transform, pathLength: 1, d: `M${radius + 3} 0H${tip}l-8 -5l8 5l-8 5` }),
    svg('rect', { x: x - width / 2, y: y - 11, width, height: 22, rx: 11 }),
    svg('text', { x, y }, label),
  )
}

export function drawLogs({ indexes, rows }: LogTable): HTMLElement {
  const heads = indexes.map((index, n) =>
    el('th', { scope: 'col' }, n > 0 && indexes[n - 1] !== index - 1 ? `… ${index}` : String(index)),
  )
  return el(
    'table',
    { class: 'logs' },
    el('tr', {}, el('th', { scope: 'col' }, 'entry'), ...heads),
    ...rows.map(log =>
      el(
        'tr',
        { 'data-testid': `log-${log.name}` },
        el('th', { scope: 'row' }, log.name),
        ...indexes.map(at => drawEntry(log, at)),
      ),
    ),
  )
}

function drawEntry({ entries, first, commit }: LogView, at: number): HTMLElement {
  if (at < first) return el('td', { class: 'box gone', 'aria-label': 'compacted' })
  const entry = entries.find(({ index }) => index === at)
  if (entry === undefined) return el('td')
  const isCommitted = at <= commit
  return el(
    'td',
    {
      class: `box ${isCommitted ? 'kept' : 'open'} ${hueOf(entry.term)}`,
      title: isCommitted ? 'committed' : 'not known to be committed',
    },
    el('b', {}, entry.label),
    el('small', {}, `term ${entry.term}`),
  )
}
