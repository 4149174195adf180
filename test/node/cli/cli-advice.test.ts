/** Commands advise commands and flags, and not the functions and options of the library. */
import { readdirSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import * as advice from '../../../src/base/advice.ts'
import { forCommands } from '../../../tools/cli/advice.ts'

const ofLibrary = /\bcluster\.(recover|join|leave|move|share|members|setWitness)\b|onConflict|'merge'|'discard-local'/

test('each advice has other words on the command line, which a second exchange leaves alone', () => {
  for (const text of Object.values(advice)) {
    const here = forCommands(text)
    expect(here).not.toBe(text)
    expect(here).not.toMatch(ofLibrary)
    expect(forCommands(here)).toBe(here)
  }
})

/** Parts of messages that only a call of a program can cause. */
const onlyForPrograms = [
  'bootstrap: true needs a server that answers',
  'Call cluster.join or cluster.share first',
  'Join that room and share it',
  'there is none to move',
  'ends it after cluster.share',
]

test('the messages of a peer take such advice from the list', () => {
  const sentence = /`[^`\n]*`|"[^"\n]*"|'[^'\n]*'/g
  const areas = [
    'src/engine/cluster',
    'src/kv/peer',
    'src/engine/recovery',
    'src/engine/raft-group',
    'src/engine/mesh',
    'src/app/backup',
  ]
  const found = areas.flatMap(area => {
    const folder = new URL(`../../../${area}/`, import.meta.url)
    return readdirSync(folder, { recursive: true, encoding: 'utf8' })
      .filter(name => name.endsWith('.ts'))
      .flatMap(name => readFileSync(new URL(name, folder), 'utf8').split('\n'))
      .filter(line => !/^\s*(\/?\*|\/\/)/.test(line))
      .flatMap(line => line.match(sentence) ?? [])
      .filter(text => ofLibrary.test(text) && text.split(' ').length > 3)
  })
  expect(found.filter(text => !onlyForPrograms.some(known => text.includes(known)))).toEqual([])
})
