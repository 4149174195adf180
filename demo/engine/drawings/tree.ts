/**
 * Draws the B+ tree. All leaves are equally deep, so they are spaced evenly, with each branch
 * centred on its children. If they do not fit side by side, the tree lies on its side.
 */
import { svg } from '../../../integrations/devtools/dom.ts'
import { leavesOf, levelsOf, type PageView, type PoolView, pagesOf } from '../view.ts'

interface Surroundings {
  readonly before: PageView | undefined
  /** Within an event, it is newer than the tree. */
  readonly pool: PoolView | undefined
  readonly width: number
}

interface Box {
  readonly x: number
  readonly y: number
  readonly width: number
  readonly height: number
}

const rowHeight = 14
const levelHeight = 70

export function drawTree(root: PageView, { before, pool, width }: Surroundings): SVGElement {
  const leaves = leavesOf(root)
  const levels = levelsOf(root)
  const pitch = Math.min(96, width / leaves.length)
  const isUpright = pitch >= 30
  const rankOf = (page: PageView): number =>
    page.children.length === 0 ? leaves.indexOf(page) : (rankOf(page.children[0]!) + rankOf(page.children.at(-1)!)) / 2

  const boxOf = (page: PageView): Box => {
    const depth = levels - levelsOf(page)
    const isLeaf = page.children.length === 0
    if (!isUpright) {
      const x = 2 + depth * 56
      return { x, y: 2 + rankOf(page) * 26, width: isLeaf ? Math.min(340, width - x - 16) : 32, height: 22 }
    }
    const middle = width / 2 + (rankOf(page) - (leaves.length - 1) / 2) * pitch
    const size = isLeaf ? { width: pitch * 0.88, height: 28 + page.keys.length * rowHeight } : { width: 64, height: 26 }
    return { x: middle - size.width / 2, y: 2 + depth * levelHeight, ...size }
  }

  const drawEdge = (from: Box, to: Box): SVGElement => {
    const d = isUpright
      ? `M${from.x + from.width / 2} ${from.y + from.height}C${from.x + from.width / 2} ${to.y - 20} ${to.x + to.width / 2} ${to.y - 24} ${to.x + to.width / 2} ${to.y}`
      : `M${from.x + from.width} ${from.y + 11}H${to.x - 12}V${to.y + 11}H${to.x}`
    return svg('path', { class: 'link', d })
  }

  const counts = before && new Map(pagesOf(before).map(({ page, keys }) => [page, keys.length]))
  const drawPage = (page: PageView): SVGElement => {
    const { x, y, width, height } = boxOf(page)
    const frame = pool?.frames.find(one => one.page === page.page)
    const look = frame?.pins ? 'solid' : (pool ? frame : page.isCached) ? 'kept' : 'open'
    const isChanged = counts !== undefined && counts.get(page.page) !== page.keys.length
    const keys = page.children.length > 0 ? [] : page.keys.map(key => key.split(' ')[0] || 'sys')
    const gap = Math.min(34, (width - 32) / keys.length)
    return svg(
      'g',
      {
        class: `shape ${look} ${isChanged ? 'changed' : ''}`,
        transform: `translate(${x} ${y})`,
        'data-testid': 'page',
      },
      svg('rect', { width, height, rx: 5 }),
      svg(
        'text',
        { class: 'number', ...(isUpright ? { x: width / 2, y: 13 } : { x: 16, y: 11 }) },
        `${isUpright && width > 60 ? 'page ' : ''}${page.page}`,
      ),
      ...keys.map((key, n) =>
        svg(
          'text',
          {
            class: 'key',
            ...(isUpright ? { x: width / 2, y: 31 + n * rowHeight } : { x: 30 + (n + 0.5) * gap, y: 11 }),
          },
          isUpright || gap >= 19 ? key : '·',
        ),
      ),
      page.hasFilter
        ? svg('circle', {
            class: 'filter',
            r: 4.5,
            ...(isUpright ? { cx: width / 2, cy: -1 } : { cx: width + 8, cy: 11 }),
          })
        : '',
    )
  }

  const pages = pagesOf(root)
  const height = Math.max(...leaves.map(boxOf).map(box => box.y + box.height)) + 4
  const edges = pages.flatMap(page => page.children.map(child => drawEdge(boxOf(page), boxOf(child))))
  const label = `The tree. Pages: ${pages.length}. Levels: ${levels}.`
  return svg(
    'svg',
    { viewBox: `0 0 ${width} ${height}`, role: 'img', 'aria-label': label },
    ...edges,
    ...pages.map(drawPage),
  )
}
