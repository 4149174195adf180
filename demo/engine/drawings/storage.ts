/** Draws the write-ahead log, the buffer pool, the page file and past versions. */
import { el, svg } from '../../../integrations/devtools/dom.ts'
import type { PageView, PoolView, Shelf, WalView } from '../view.ts'

export function drawWal({ records, durable }: WalView): HTMLElement {
  const boxes = records.map(({ label, from, to }) =>
    el(
      'li',
      { class: `box ${to <= durable ? 'kept' : 'open dirty'}` },
      el('b', {}, label),
      el('small', {}, `${from}–${to}`),
    ),
  )
  boxes.splice(
    records.filter(({ to }) => to <= durable).length,
    0,
    el('li', { class: 'synced' }, `synced up to byte ${durable}`),
  )
  return el('ol', { class: 'wal' }, ...boxes)
}

export function drawPool({ frames, hand, victim }: PoolView): SVGElement {
  const boxes = frames.map(({ page, pins, isDirty, isUsed }, n) => {
    const angle = (2 * Math.PI * n) / frames.length
    const [x, y] = [Math.sin(angle), -Math.cos(angle)]
    const kind = n === victim ? 'victim' : pins > 0 ? 'solid' : page === 0 ? 'open' : isDirty ? 'dirty' : 'kept'
    return svg(
      'g',
      { class: `shape ${kind}`, 'data-page': page },
      svg('rect', { x: 116 * x - 18, y: 116 * y - 18, width: 36, height: 36, rx: 14 }),
      svg('text', { x: 116 * x, y: 116 * y }, page === 0 ? 'free' : String(page)),
      isUsed ? svg('circle', { cx: 87 * x, cy: 87 * y, r: 3.5 }) : '',
    )
  })
  // The hand has already moved on when the pool reports its victim.
  const transform = `rotate(${(360 * (victim ?? hand)) / frames.length})`
  const label = `Pages in the frames: ${frames.map(({ page }) => page || 'free').join(', ')}`
  return svg(
    'svg',
    { class: 'pool', viewBox: '-140 -140 280 280', role: 'img', 'aria-label': label },
    ...boxes,
    svg('path', { class: 'hand', transform, d: 'M-5 0L0 -78L5 0a5 5 0 0 1 -10 0' }),
  )
}

export function drawFile(pages: readonly PageView[]): HTMLElement {
  const boxes = pages
    .toSorted((a, b) => a.page - b.page)
    .map(({ page, sectors }) =>
      el(
        'li',
        { title: `Sectors of page ${page}: ${sectors}` },
        el(
          'span',
          {},
          ...Array.from({ length: sectors || 1 }, () => el('i', { class: sectors > 0 ? 'box solid' : 'box open' })),
        ),
        String(page),
      ),
    )
  return el('ul', { class: 'file' }, ...boxes)
}

const shelves = {
  garbage: ['Collected', 'gone'],
  run: ['Run on disk', 'kept term-2'],
  memory: ['In memory', 'dirty'],
  current: ['Current', 'solid'],
  snapshot: ['Snapshot', 'kept'],
} as const

export function drawShelves(all: readonly Shelf[]): HTMLElement {
  const drawn = all.map(({ kind, bytes, values }) => {
    const [title, look] = shelves[kind]
    const labels = values.length > 2 ? [`${values[0]}…${values.at(-1)}`] : values
    return el(
      'li',
      { 'data-testid': `shelf-${kind}` },
      el('span', {}, title),
      ...labels.map(label => el('b', { class: `box ${look}` }, `x=${label}`)),
      el('small', {}, bytes ? `${bytes} bytes` : values.length === 0 ? 'none' : ''),
    )
  })
  return el('ol', { class: 'shelves' }, ...drawn)
}
