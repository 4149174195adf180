/** The series that a scraper finds in the text format of Prometheus. */

/** Prometheus takes names as they stand. Python appends `_total` to a counter without it. */
const scrapers = ['prometheus', 'python'] as const

/** Each series is its name with its labels. */
function seriesIn(text: string, scraper: (typeof scrapers)[number]): string[] {
  const counters = new Set([...text.matchAll(/^# TYPE (\w+) counter$/gm)].map(([, name]) => name))
  return [...text.matchAll(/^(\w+)({.*})? \S+$/gm)].map(([, name = '', labels = '']) => {
    const isRenamed = scraper === 'python' && counters.has(name) && !name.endsWith('_total')
    return `${name}${isRenamed ? '_total' : ''}${labels}`
  })
}

export const repeatedSeries = (text: string): string[] =>
  scrapers.flatMap(scraper => seriesIn(text, scraper).filter((one, at, all) => all.indexOf(one) < at))
