/** Arranges the drawings of a moment, each with its title and legend. */
import { el } from '../../../integrations/devtools/dom.ts'
import type { Moment, View } from '../view.ts'
import { drawLogs, drawPeers } from './consensus.ts'
import { drawFile, drawPool, drawShelves, drawWal } from './storage.ts'
import { drawTree } from './tree.ts'

const glossary =
  'A term is one leader’s time in office, and begins with a “no-op”. A “session” lets a client retry safely.'

/** @param legend Its keys are the classes of the samples. */
function figure(title: string, legend: Readonly<Record<string, string>>, ...content: Element[]): HTMLElement {
  const samples = Object.entries(legend).map(([kind, text]) => el('span', {}, el('i', { class: `box ${kind}` }), text))
  return el('figure', {}, el('figcaption', {}, el('b', {}, title), ...samples), ...content)
}

export function draw({ view, messages }: Moment, before: View | undefined, width: number): Element[] {
  const { peers, logs, wal, tree, pool, file, shelves } = view
  const facts = el(
    'dl',
    { class: 'facts' },
    ...Object.entries(view.facts).map(([name, value]) =>
      el('div', {}, el('dt', {}, name), el('dd', {}, String(value))),
    ),
  )
  const disk = file && figure('Page file', { solid: 'a sector', open: 'not written yet' }, drawFile(file))
  const frames =
    pool && figure('Frames', { kept: 'clean', dirty: 'dirty', solid: 'pinned', used: 'used lately' }, drawPool(pool))
  const lead = peers ? drawPeers(peers, messages) : frames
  const treeLegend = file
    ? { kept: 'in memory', open: 'only on the disk', filter: 'has a Bloom filter' }
    : { kept: 'a page; leaves list their keys', changed: 'just changed' }
  return [
    lead ? el('div', { class: 'beside' }, lead, el('div', { class: 'drawing' }, facts, disk ?? '')) : facts,
    logs &&
      figure(
        'Raft logs',
        { kept: 'committed', open: 'not known to be committed', gone: 'compacted' },
        el('div', { class: 'log-tables' }, ...logs.map(drawLogs)),
      ),
    wal &&
      figure(
        wal.isOn ? 'The end of the log' : 'The log when the power failed',
        { kept: 'synced', 'open dirty': 'not synced' },
        drawWal(wal),
      ),
    (logs ?? wal) && el('p', { class: 'fine' }, glossary),
    tree && figure('Pages of the tree', treeLegend, drawTree(tree, { before: before?.tree, pool, width })),
    lead ? undefined : disk,
    shelves && figure('Versions of x', {}, drawShelves(shelves)),
  ].filter(drawing => drawing !== undefined)
}
