/**
 * Runs every example in README.md and docs/ for Node or a shell against the build in dist/.
 * test/browser/examples/examples.spec.ts runs those for tabs.
 */
import { execFile, execFileSync } from 'node:child_process'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import ts from 'typescript'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { asJavaScript, examplesIn, missing, promised, readExamples, root } from '../examples/markdown.ts'
import { environmentIn, installNpx, startServing } from '../examples/serving.ts'
import { secret } from '../support/room-secret.ts'

const folder = realpathSync(mkdtempSync(join(tmpdir(), 'harmonydb-examples-')))
const programs = readExamples('ts', 'ts page', 'ts tab', 'ts tabs', 'ts guest', 'ts file').map((example, at) => ({
  ...example,
  at,
}))
const scripts = readExamples('sh', 'sh serves').map((example, at) => ({ ...example, at }))
const beside = readExamples('sh beside')

const file = (at: number, extension: string): string => join(folder, `example-${at}`, `main.${extension}`)
const components = readExamples('tsx', 'tsx page').map((example, i) => ({
  ...example,
  path: join(folder, `component-${i}.tsx`),
}))

beforeAll(() => {
  // A project that has installed the package.
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ private: true, type: 'module' }))
  mkdirSync(join(folder, 'node_modules'))
  symlinkSync(root, join(folder, 'node_modules', 'harmonydb'), 'junction')
  for (const { path, text } of components) writeFileSync(path, text)
  for (const name of ['@types', 'react', 'vite', 'vue', 'zod', 'abstract-level', 'keyv', 'fractional-indexing'])
    symlinkSync(join(root, 'node_modules', name), join(folder, 'node_modules', name), 'junction')
  for (const { at, text } of programs) {
    mkdirSync(join(folder, `example-${at}`))
    writeFileSync(file(at, 'ts'), text)
    writeFileSync(file(at, 'js'), asJavaScript(text))
  }
  installNpx(folder)
})
afterAll(() => rmSync(folder, { recursive: true, force: true }))

describe('examples in TypeScript', () => {
  it('compile under strict', () => {
    const program = ts.createProgram(
      [...programs.map(({ at }) => file(at, 'ts')), ...components.map(({ path }) => path)],
      {
        strict: true,
        noEmit: true,
        skipLibCheck: true,
        target: ts.ScriptTarget.ES2022,
        module: ts.ModuleKind.NodeNext,
        moduleResolution: ts.ModuleResolutionKind.NodeNext,
        lib: ['lib.es2023.d.ts', 'lib.esnext.disposable.d.ts', 'lib.dom.d.ts', 'lib.dom.iterable.d.ts'],
        types: ['node', 'vite/client'],
        jsx: ts.JsxEmit.ReactJSX,
      },
      { ...ts.createCompilerHost({}), getCurrentDirectory: () => folder },
    )
    const problems = ts.getPreEmitDiagnostics(program).map(({ file: source, start = 0, messageText }) => {
      const at =
        programs.find(one => file(one.at, 'ts') === source?.fileName) ??
        components.find(({ path }) => path === source?.fileName)
      const line = source?.getLineAndCharacterOfPosition(start).line ?? 0
      return `${at?.place} line ${line + 1}: ${ts.flattenDiagnosticMessageText(messageText, '\n')}`
    })
    expect(problems).toEqual([])
  })

  it('do in Node what they say', () => {
    const here = programs.filter(({ kind }) => kind === 'ts' || kind === 'ts page')
    expect(here.length).toBeGreaterThan(10)
    const runner = join(root, 'test/examples/run.mjs')
    const out = execFileSync(process.execPath, [runner, ...here.map(({ at }) => file(at, 'js'))], {
      cwd: folder,
      env: { ...process.env, HARMONYDB_HOST_KEY: secret },
      encoding: 'utf8',
      timeout: 120_000,
    })
    const results = JSON.parse(out) as { readonly printed: string[]; readonly error?: string }[]
    const wrong = here.flatMap(({ place, text }, i) => {
      const { printed, error } = results[i] ?? { printed: [], error: 'it did not run' }
      if (error !== undefined) return [`${place}: ${error}`]
      return missing(promised(text), printed).map(line => `${place}: not printed: ${line}; but: ${printed.join(' | ')}`)
    })
    expect(wrong).toEqual([])
  })
})

/** The missing scripts, binaries and files of this checkout that a shell block names. */
function unknownIn(text: string): string[] {
  const { scripts: known } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as {
    readonly scripts: Readonly<Record<string, string>>
  }
  const all = (pattern: RegExp): string[] => [...text.matchAll(pattern)].map(match => match[1] ?? '')
  return [
    ...all(/\bnpm (?:run )?(?!(?:ci|install|pack)\b)([\w-]+)/g).filter(name => known[name] === undefined),
    ...all(/\bnpx ([\w-]+)/g).filter(name => !existsSync(join(root, 'node_modules/.bin', name))),
    ...all(/\s(test\/[\w./-]+)/g).filter(path => !existsSync(join(root, path))),
  ]
}

describe('examples for a shell', () => {
  const environment = environmentIn(folder)
  const directory = (at: number): string => {
    const path = join(folder, `script-${at}`)
    mkdirSync(path)
    return path
  }

  for (const { at, kind, place, text } of scripts) {
    if (!text.includes('npx harmonydb')) {
      // Commands for work on this checkout, such as its tests: it is enough that the files exist.
      it(`${place} names what exists`, () => expect(unknownIn(text)).toEqual([]))
    } else if (kind === 'sh') {
      it(`${place} succeeds`, () => {
        // One seed shows that the command is valid; `harmonydb simulate` has its own tests.
        const quick = text.replace(/simulate --seeds \d+/g, 'simulate --seeds 1 --duration 1')
        const options = { cwd: directory(at), env: environment, encoding: 'utf8', timeout: 120_000 } as const
        execFileSync('bash', ['-euo', 'pipefail', '-c', quick], { ...options, stdio: ['ignore', 'pipe', 'pipe'] })
      })
    } else {
      it(`${place} serves until it is stopped`, async () => {
        const cwd = directory(at)
        const served = await startServing({ kind, place, text }, folder, cwd)
        try {
          const page = place.replace(/\d+$/, '')
          const isFirst = scripts.find(one => one.kind === kind && one.place.startsWith(page))?.at === at
          for (const script of beside.filter(one => isFirst && one.place.startsWith(page)))
            await promisify(execFile)('bash', ['-euo', 'pipefail', '-c', script.text], { cwd, env: environment })
        } finally {
          expect(await served.stop('SIGINT'), served.said()).toBe(0)
        }
      })
    }
  }
})

describe('examples for guests', () => {
  const guests = programs.filter(({ kind }) => kind === 'ts guest')
  for (const page of new Set(guests.map(({ place }) => place.split(':')[0]))) {
    it(`${page}: read from the host that it starts`, async () => {
      const host = scripts.find(({ kind, place }) => kind === 'sh serves' && place.startsWith(`${page}:`))
      const served = await startServing(host!, folder, mkdtempSync(join(folder, 'host-')))
      try {
        const address = /guests +(\S+)/.exec(served.said())?.[1] ?? ''
        for (const { at, text } of guests.filter(({ place }) => place.startsWith(`${page}:`))) {
          const script = join(folder, `example-${at}`, 'guest.js')
          writeFileSync(script, asJavaScript(text.replace(/wss:[^']+/, address)))
          const printed = execFileSync(process.execPath, [script], { encoding: 'utf8', timeout: 60_000 })
          expect(missing(promised(text), printed.split('\n'))).toEqual([])
        }
      } finally {
        await served.stop('SIGKILL')
      }
    })
  }
})

describe('the reading of examples', () => {
  it('refuses a block that nothing would run', () => {
    expect(() => examplesIn('a.md', '```python\nprint(1)\n```')).toThrow('a.md:1')
    expect(() => examplesIn('a.md', 'text\n```ts\n')).toThrow('a.md:2')
  })

  it('joins the blocks of a page, for Node without the components', () => {
    const page = ['ts page\na', 'tsx page\nb', 'ts\nc', 'ts page\nd'].map(block => `\`\`\`${block}\n\`\`\``)
    expect(examplesIn('a.md', page.join('\n'))).toEqual([
      { place: 'a.md:7', kind: 'ts', text: 'c' },
      { place: 'a.md:1', kind: 'ts page', text: 'a\n\nd' },
      { place: 'a.md:1', kind: 'tsx page', text: 'a\n\nb\n\nd' },
    ])
  })

  it('finds what a shell block names in vain', () => {
    expect(unknownIn('npm test\nnpm run build\nnpx vitest run test/package')).toEqual([])
    expect(unknownIn('npm run gone\nnpx gone-too run test/gone')).toEqual(['gone', 'gone-too', 'test/gone'])
  })

  it('finds what is promised and not printed', () => {
    const text = 'console.log(1) // 1\nconsole.log(f(2)) // two\nconsole.log(3)'
    expect(promised(text)).toEqual(['1', 'two'])
    expect(missing(['1', 'two'], ['0', '1', 'two'])).toEqual([])
    expect(missing(['1', 'two'], ['two', '1'])).toEqual(['two'])
  })
})
