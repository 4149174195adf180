import { execFileSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { nodeCommand } from '../../../demo/cluster/node-command.ts'
import { readSettings } from '../../../demo/page/settings.ts'

const commandFor = (text: string) =>
  nodeCommand(readSettings(new URL(`http://localhost/?${new URLSearchParams({ room: text, secret: text })}`)), text)

test.each(["Ada's room", '$(echo a) `echo b` $PWD', '"; echo c #', "\\'\\", '../* é!'])(
  'a shell passes %s on as it is',
  text => {
    const words = execFileSync('sh', ['-c', `printf '%s\\n' ${commandFor(text)}`], { encoding: 'utf8' }).split('\n')
    const after = (flag: string) => words[words.indexOf(flag) + 1]
    expect(['--room', '--secret', '--signaling'].map(after)).toEqual([text, text, text])
    expect(after('--dir')).toMatch(/^\.demo\/[\w-]+\.harmony$/)
  },
)

test('text with control characters gets no command', () => {
  for (const text of ['a\nb', 'a\u0003b', 'a\u001bb']) expect(commandFor(text)).toBeUndefined()
})
