/**
 * Folding and splitting are part of the stored format: peers of every release keep each other's
 * indexes. If a test here fails, the build is wrong.
 */
import { createHash } from 'node:crypto'
import { expect, test } from 'vitest'
import { entryKeys } from '../../src/app/collections/format/layout.ts'
import { provideTextRules } from '../../src/app/collections/words/loaded.ts'
import { textRules } from '../../src/app/collections/words/text-rules.ts'
import { seededRandom } from '../../src/base/random.ts'
import { encodeKey } from '../../src/kv/encoding/key.ts'
import { samples } from '../conformance/word-samples.ts'

const { folded, addWords } = textRules
provideTextRules(textRules)

function wordsOf(text: string): string[] {
  const words = new Set<string>()
  addWords(words, text, Number.POSITIVE_INFINITY)
  return [...words]
}

test.each(samples)('%j', (text, fold, words) => {
  expect(folded(text)).toBe(fold.normalize('NFD'))
  expect(wordsOf(text).join(' ')).toBe(words.normalize('NFD'))
})

test('every code point is folded and split as it always was', () => {
  const hash = createHash('sha256')
  // Planes 4 to 13 are empty, and 15 and 16 are for private use.
  for (const plane of [0, 1, 2, 3, 4, 14, 15]) {
    const step = plane < 2 || plane === 14 ? 1 : 251
    let text = ''
    for (let point = plane << 16; point < (plane === 14 ? 0xe1010 : (plane + 1) << 16); point += step) {
      const character = String.fromCodePoint(point)
      // The neighbours show its kind, and the marks its combining class.
      text += `${folded(`\u0316${character}\u0301\u05b8`)}|${wordsOf(`a${character}あい`).join(' ')}\n`
    }
    hash.update(text, 'utf16le')
  }
  expect(hash.digest('hex')).toBe('a7a7b110e271496c50aa234f42e4a58c30773ed54017ddf5efe45fbc6e76efe1')
})

test('the bytes of entries', () => {
  const document = { owner: 'Ö', title: 'Été', body: ['東京', null, 7] }
  const hexOf = (index: object): string[] =>
    entryKeys({ number: 17, on: ['owner'], unique: false, ...index }, document, encodeKey('i')).map(key =>
      Buffer.from(key).toString('hex'),
    )
  expect(hexOf({ fold: true, unique: true })).toEqual(['600011206fcc8800'])
  expect(hexOf({ words: ['title', 'body'] })).toEqual(
    ['08', '2065746500', '20e69db1e4baac00', '20e4baac00'].map(word => `60001120c39600${word}206900`),
  )
})

test('texts that the platform takes for equivalent are folded alike', () => {
  const random = seededRandom(1)
  // These blocks were complete long before any platform that runs this test.
  const blocks = [0x40, 0xc0, 0x100, 0x1c0, 0x300, 0x390, 0x400, 0x1e80, 0x1ec0, 0x3040, 0xac00, 0xfb00, 0xff20]
  for (let i = 0; i < 5000; i++) {
    const text = String.fromCodePoint(...Array.from({ length: 5 }, () => random.pick(blocks) + random.below(0x40)))
    const forms = [text.normalize('NFC'), text.normalize('NFKD'), text.toLowerCase(), folded(text)]
    expect(new Set(forms.map(folded)), text).toEqual(new Set([folded(text)]))
  }
})
