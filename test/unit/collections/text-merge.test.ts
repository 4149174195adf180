/** The merge behind `editText`: its table in the reference, its six laws, and its budget. */
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { mergeText } from '../../../src/base/text-merge.ts'

it.each([
  ['other lines', 'a\nb\nc', 'A\nb\nc', 'a\nb\nC', 'A\nb\nC'],
  ['new lines at one place', 'a', 'a\nmine', 'a\ntheirs', 'a\ntheirs\nmine'],
  ['distant words', 'we meet at noon today', 'they meet at noon today', 'we meet at noon', 'they meet at noon'],
  ['one word', '100 euros', '105 euros', '200 euros', '200 euros\n105 euros'],
  ['a repeated phrase', 'x a b c d e', 'x a b C d e', 'a b c d e a b c d e', 'a b c d e a b c d e\nx a b C d e'],
  ['one line alike', 'a\nb', 'A\nb', 'A\nb', 'A\nb'],
  ['a line that they have deleted', 'a\nb\nc', 'a\nb!\nc', 'a\nc', 'a\nb!\nc'],
  ['a line that I have deleted', 'a\nb\nc', 'a\nc', 'a\nb!\nc', 'a\nb!\nc'],
  ['an empty text', '', 'mine', 'theirs', 'theirs\nmine'],
  ['an empty text, with a line that both type', '', 'Ben\ntea', 'Ann\ntea', 'Ann\ntea\nBen\ntea'],
  ['an empty text, with one title', '', 'Monday\nread', 'Monday\nran', 'Monday\nran\nread'],
  ['an empty last line, with paragraphs', 'a\n', 'a\nBen\n\nb', 'a\nAnn\n\nc', 'a\nAnn\n\nc\nBen\n\nb'],
  ['the last line, above new ones', 'a b c\n\n', 'a b c d\n\n\n\ne', 'z a b c', 'z a b c d\n\ne'],
  [
    'new lines below an edited one',
    'Title\n',
    'Title\nBob\n1 pizza',
    'Title!\nAda\n1 pizza',
    'Title!\nAda\n1 pizza\nBob\n1 pizza',
  ],
  ['an empty line that both fill alike', 'a\n\nb', 'A\nx\nb', 'a\nx\nb', 'A\nx\nb'],
  ['a text whose \\r a textarea has dropped', 'a\r\nb', 'A\nb', 'a\r\nB', 'A\nB'],
  ['such a text, above their new line', 'a\r\nb', 'A\nb', 'a\r\nnew\r\nb', 'A\nnew\nb'],
  ['a line that both have begun alike', 'a\n-', 'a\n- mine', 'a\n-\n-\nb', 'a\n-\n- mine\nb'],
  ['blank lines', 'a\n\n\nb', 'a\n\nmine\nb', 'a\ntheirs\n\nb', 'a\ntheirs\n\nmine\nb'],
  [
    'a passage that I have written anew',
    'Monday\n\nAda\nran',
    'Tuesday\n\nAda\nswam',
    'Monday\n\nAda\nran far',
    'Monday\n\nAda\nran far\nTuesday\n\nAda\nswam',
  ],
  [
    'a passage that they have written anew',
    'Monday\n\nAda\nran',
    'Last Monday\n\nAda\nran far',
    'Tuesday\n\nAda\nswam',
    'Tuesday\n\nAda\nswam\nLast Monday\n\nAda\nran far',
  ],
  [
    'such a passage, which I have deleted',
    'Monday\n\nAda\nran\nend',
    'end',
    'Tuesday\n\nAda\nswam\nend',
    'Tuesday\n\nAda\nswam\nend',
  ],
  ['a passage that both have written anew', 'a\n\nx\nb', 'c\n\nx\nd', 'e\n\nx\nf', 'e\n\nx\nf\nc\n\nx\nd'],
  ['a list, which is no passage', 'milk\neggs\ntea', 'oats\neggs\ncocoa', 'milk\neggs\njam', 'oats\neggs\njam\ncocoa'],
  ['such a passage, alike', 'a\n\nx\nb', 'c\n\nx\nd', 'c\n\nx\nd', 'c\n\nx\nd'],
  [
    'a line between two that I have replaced',
    'milk\neggs\ntea',
    'oats\neggs\ncocoa',
    'milk\n6 eggs\ntea',
    'oats\n6 eggs\ncocoa',
  ],
  [
    'the first of two alike passages, if they have dropped the second',
    'Monday\n\nAda\nran far\nTuesday\n\nAda\nswam',
    'Monday\n\nAda\nran fast\nTuesday\n\nAda\nswam',
    'Monday\n\nAda\nran',
    'Monday\n\nAda\nran\nran fast',
  ],
])('changes of %s, also at the end of a long text', (_, from, to, stored, result) => {
  for (const start of ['', 'a long text\n'.repeat(800)])
    expect(mergeText(start + from, start + to, start + stored)).toBe(start + result)
})

const blank = fc.constantFrom(' ', ' ', ' ', ' ', ' ', '  ', '\t', '\n', '\n\n')
const edits = fc.array(fc.tuple(fc.nat(), fc.nat(3), fc.array(blank, { maxLength: 3 })), { maxLength: 4 })
const wordsOf = (text: string): string[] => text.match(/\S+/g) ?? []

/** `from`, `to` and the stored text. Some words begin or end with others. */
const textsOf = (vocabulary: number) =>
  fc.tuple(fc.array(blank, { maxLength: 30, size: 'max' }), edits, edits, fc.boolean()).map(([blanks, ...rest]) => {
    const [mine, theirs, isTrimmed] = rest
    let count = 0
    const word = (after: string) => `${count++ % vocabulary}${count % 7 === 0 ? '🙂' : ''}${after}`
    const base = blanks.map(word)
    const texts = [[], mine, theirs].map(own => {
      const words = [...base]
      for (const [at, removed, added] of own) words.splice(at % (words.length + 1), removed, ...added.map(word))
      return isTrimmed ? words.join('').trim() : words.join('')
    })
    return texts as [string, string, string]
  })

function expectKeptWords(from: string, to: string, stored: string): void {
  const [old, mine, theirs, result] = [from, to, stored, mergeText(from, to, stored)].map(one => new Set(wordsOf(one)))
  const owed = [...mine!, ...theirs!].filter(word => !old!.has(word) || (mine!.has(word) && theirs!.has(word)))
  expect(owed.filter(word => !result!.has(word))).toEqual([])
}

describe('the laws', () => {
  const short = textsOf(Number.POSITIVE_INFINITY)
  const long = short.map(three => three.map(text => `${`${'x'.repeat(299)}\n`.repeat(30)}${text}`) as typeof three)
  const unique = fc.oneof(short, long)
  const any = fc.oneof(unique, textsOf(3))
  const holds = (texts: typeof any, law: (from: string, to: string, stored: string) => void) =>
    fc.assert(
      fc.property(texts, three => void law(...three)),
      { seed: 1, numRuns: 500 },
    )

  it('for one typist, it gives what plain values would', () =>
    holds(any, (from, to, next) => expect(mergeText(to, next, mergeText(from, to, from))).toBe(next)))

  it('each new word stays, and each word that both have kept', () => holds(unique, expectKeptWords))

  it('no word is made up or cut', () =>
    holds(any, (from, to, stored) => {
      const written = new Set(wordsOf(`${to} ${stored}`))
      expect(wordsOf(mergeText(from, to, stored)).filter(word => !written.has(word))).toEqual([])
    }))

  it('two texts that were typed on the empty last line stay whole', async () => {
    const lines = fc.array(fc.constantFrom('', '', 'tea', 'one cake', '- [ ]'), { maxLength: 5 })
    const base = fc.constantFrom('', 'Orders\n', 'Orders\n\n', 'tea\n\ntea\n', 'a long text\n'.repeat(800))
    await fc.assert(
      fc.property(base, lines, lines, (from, one, other) => {
        const [mine, theirs] = [one, other].map((own, who) => [`name ${who}`, ...own].join('\n')) as [string, string]
        const result = mergeText(from, from + mine, from + theirs)
        for (const text of [mine, theirs]) expect(result).toContain(text.trimEnd())
      }),
      { seed: 1, numRuns: 2000 },
    )
  })

  it('a passage that was written anew stays whole where the other side has changed the old one', async () => {
    const shared = fc.constantFrom([''], ['', 'Ada'], ['Ada', '', ''])
    const passage = (name: string, lines: readonly string[]) =>
      [`${name}1 ${name}2`, ...lines, `${name}3 ${name}4`].join('\n')
    const changes = [
      (old: string) => `${old} more`,
      (old: string) => `first ${old}`,
      () => '',
      (old: string) => old.replaceAll('a', 'c'),
    ]
    await fc.assert(
      fc.property(shared, fc.constantFrom(...changes), fc.boolean(), (lines, change, isMine) => {
        const [from, anew] = [passage('a', lines), passage('b', lines)]
        const result = isMine ? mergeText(from, anew, change(from)) : mergeText(from, change(from), anew)
        expect(result).toContain(anew)
      }),
      { seed: 1, numRuns: 300 },
    )
  })

  it('the result depends on the three texts alone', () =>
    holds(any, (from, to, stored) => {
      const first = mergeText(from, to, stored)
      mergeText(stored, from, to)
      expect(mergeText(from, to, stored, { comparisons: 1e9, check() {} })).toBe(first)
    }))
})

it('all paragraphs share one budget, and keep their words when it is spent', () => {
  const paragraph = (side: string, n: number) => Array.from({ length: 150 }, (_, i) => `${side}${n}.${i}`).join(' ')
  const text = (side: string) => Array.from({ length: 80 }, (_, n) => `${paragraph(side, n)}\n${n}`).join('\n')
  const meter = { comparisons: 0, check() {} }
  mergeText(text('a'), text('b'), text('c'), meter)
  expect(meter.comparisons).toBeGreaterThan(40_000)
  expect(meter.comparisons).toBeLessThan(50_000)
  expectKeptWords(text('a'), text('b'), text('c'))
})

it('distant changes of a long text cost nothing', () => {
  const [text, meter] = ['line\n'.repeat(100_000), { comparisons: 0, check() {} }]
  expect(mergeText(text, `${text}mine`, `theirs ${text}`, meter) === `theirs ${text}mine`).toBe(true)
  expect(meter.comparisons).toBe(0)
})
