/**
 * Applies each rule to the source tree, and to a sample that breaks it, because a rule that cannot
 * fail proves nothing.
 */
import { describe, expect, it } from 'vitest'
import { entriesWithoutStep } from '../../scripts/release/breaks.ts'
import { isolatingComment } from '../runner/isolation.mjs'
import { sharedFakes } from './fakes.ts'
import {
  ambientEffects,
  ambiguousLabels,
  bannedComments,
  bannedConstructs,
  barrels,
  emptyFileNames,
  introspection,
  machinePaths,
  missingHeaders,
  parsedErrors,
  promisesBelowKv,
  wideComments,
} from './language.ts'
import {
  brokenImports,
  collectionFolders,
  cycles,
  draftFolders,
  importDirection,
  raftMeetsStorage,
  tierDirection,
  wholeCores,
} from './layers.ts'
import { brokenLinks, legacySamples, lostPages, missingPages, missingSources, wideLines } from './manual.ts'
import { longPages } from './page-sizes.ts'
import { missingPaths } from './paths.ts'
import { roomsInStore } from './seam.ts'
import { readTree, shown, type Tree, treeOf, type Violation } from './tree.ts'

interface Sample {
  readonly files: Readonly<Record<string, string>>
  /** The expected violations, as `path:line`. */
  readonly breaks: readonly string[]
}

interface Rule {
  readonly title: string
  readonly check: (tree: Tree) => Violation[]
  readonly samples: readonly Sample[]
}

const mark = (...parts: string[]): string => parts.join('')

const rules: readonly Rule[] = [
  {
    title: 'one file reads the text of errors',
    check: parsedErrors,
    samples: [
      '/a/.test(error.message)',
      'message.startsWith(a)',
      'String(error).includes(a)',
      `e.message === 'a b'`,
    ].map(text => ({
      files: { 'src/a.ts': text, 'src/b.ts': 'show(error.message)', 'src/base/error-text.ts': text },
      breaks: ['src/a.ts:1'],
    })),
  },
  {
    title: 'few files read source text or stack traces',
    check: introspection,
    samples: [
      'Function.prototype.toString.call(a)',
      'String(fn)',
      'rule.allow.toString()',
      mark('const f = (a: () => void) => `$', '{a}`'),
      'a(String(a))',
      'new Error().stack',
      'const { stack } = error',
    ].map(text => ({
      files: {
        'src/a.ts': text,
        'src/b.ts': 'String(a) + b.toString()',
      },
      breaks: ['src/a.ts:1'],
    })),
  },
  {
    title: 'the folders of drafts import only lower ones',
    check: draftFolders,
    samples: [
      {
        files: {
          'src/app/drafts/record/a.ts': `import '../lifecycle/c.ts'\nimport type { B } from '../screen/b.ts'`,
          'src/app/drafts/screen/b.ts': '',
          'src/app/drafts/lifecycle/c.ts': `import '../screen/b.ts'`,
        },
        breaks: ['src/app/drafts/record/a.ts:2', 'src/app/drafts/lifecycle/c.ts:1'],
      },
      { files: { 'src/app/drafts/other/a.ts': '' }, breaks: ['src/app/drafts/other/a.ts:1'] },
    ],
  },
  {
    title: 'the folders of collections import only lower ones',
    check: collectionFolders,
    samples: [
      {
        files: {
          'src/app/collections/schema/a.ts': `import '../write/b.ts'\nimport('../c.ts')\nimport type { C } from '../c.ts'`,
          'src/app/collections/write/b.ts': `import '../schema/a.ts'`,
          'src/app/collections/c.ts': `import './write/b.ts'`,
        },
        breaks: ['src/app/collections/schema/a.ts:1', 'src/app/collections/schema/a.ts:2'],
      },
      { files: { 'src/app/collections/other/a.ts': '' }, breaks: ['src/app/collections/other/a.ts:1'] },
    ],
  },
  {
    title: 'consumers take ports, not the whole core',
    check: wholeCores,
    samples: [
      {
        files: {
          'src/kv/database/a.ts': `import type { Data } from 'a'\nimport type { Core as All } from 'a'`,
          'src/kv/rpc/b.ts': `import type { Core } from 'a'\nconst core = data as Core`,
        },
        breaks: ['src/kv/database/a.ts:2', 'src/kv/rpc/b.ts:2'],
      },
    ],
  },
  {
    title: 'no import points to a higher tier',
    check: tierDirection,
    samples: [
      {
        files: {
          'src/engine/raft/a.ts': `import '../../base/b.ts'\nimport type { C } from '../../app/live/c.ts'`,
          'src/base/b.ts': '',
          'src/app/live/c.ts': `import '../../engine/raft/a.ts'\nimport('../../hosting/host/d.ts')`,
          'src/hosting/host/d.ts': '',
          'src/other/e.ts': '',
        },
        breaks: ['src/engine/raft/a.ts:2', 'src/app/live/c.ts:2', 'src/other/e.ts:1'],
      },
    ],
  },
  {
    title: 'the store imports no value from the code of rooms',
    check: roomsInStore,
    samples: [
      {
        files: {
          'platform/browser/worker/store-entry.ts': `import '../../../src/kv/peer/a.ts'`,
          'src/kv/peer/a.ts': `import type { B } from './room/b.ts'\nimport('./room/b.ts')`,
          'src/kv/peer/room/b.ts': `import '../merge/c.ts'`,
          'src/kv/peer/merge/c.ts': '',
        },
        breaks: ['src/kv/peer/a.ts:2'],
      },
    ],
  },
  {
    title: 'layers import only lower layers',
    check: tree => importDirection(tree),
    samples: [
      {
        files: { 'src/engine/raft/a.ts': `import '../storage/b.ts'`, 'src/engine/storage/b.ts': '' },
        breaks: ['src/engine/raft/a.ts:1'],
      },
      {
        files: { 'src/engine/storage/a.ts': `import '../raft/b.ts'`, 'src/engine/raft/b.ts': '' },
        breaks: ['src/engine/storage/a.ts:1'],
      },
      {
        files: { 'src/base/a.ts': `\nexport type { B } from '../platform.ts'`, 'src/platform.ts': '' },
        breaks: ['src/base/a.ts:2'],
      },
      {
        files: { 'src/engine/raft-group/a.ts': `const b = import('../cluster/b.ts')`, 'src/engine/cluster/b.ts': '' },
        breaks: ['src/engine/raft-group/a.ts:1'],
      },
      {
        files: { 'src/engine/raft-group/a.ts': `type B = import('../cluster/b.ts').B`, 'src/engine/cluster/b.ts': '' },
        breaks: ['src/engine/raft-group/a.ts:1'],
      },
      {
        files: { 'src/index.ts': `import '../platform/node/a.ts'`, 'platform/node/a.ts': '' },
        breaks: ['src/index.ts:1'],
      },
      {
        files: { 'platform/node/storage/a.ts': `import '../../../src/index.ts'`, 'src/index.ts': '' },
        breaks: ['platform/node/storage/a.ts:1'],
      },
      {
        files: { 'platform/browser/page/a.ts': `import '../worker/b.ts'`, 'platform/browser/worker/b.ts': '' },
        breaks: ['platform/browser/page/a.ts:1'],
      },
      {
        files: { 'platform/simulation/a.ts': `import '../node/b.ts'`, 'platform/node/b.ts': '' },
        breaks: ['platform/simulation/a.ts:1'],
      },
      {
        files: {
          'src/engine/mesh/a.ts': `import '../raft/b.ts'\nimport '../storage/c.ts'`,
          'src/engine/raft/b.ts': '',
          'src/engine/storage/c.ts': '',
        },
        breaks: ['src/engine/mesh/a.ts:1', 'src/engine/mesh/a.ts:2'],
      },
      {
        files: {
          'src/engine/locks/a.ts': `import '../storage/b.ts'\nimport '../mesh/c.ts'`,
          'src/engine/storage/b.ts': '',
          'src/engine/mesh/c.ts': '',
        },
        breaks: ['src/engine/locks/a.ts:1', 'src/engine/locks/a.ts:2'],
      },
      {
        files: { 'platform/node/a.ts': `import '../../tools/cli/b.ts'`, 'tools/cli/b.ts': '' },
        breaks: ['platform/node/a.ts:1'],
      },
      {
        files: { 'src/engine/raft-group/a.ts': `import '../recovery/b.ts'`, 'src/engine/recovery/b.ts': '' },
        breaks: ['src/engine/raft-group/a.ts:1'],
      },
      {
        files: { 'src/engine/recovery/a.ts': `import '../cluster/b.ts'`, 'src/engine/cluster/b.ts': '' },
        breaks: ['src/engine/recovery/a.ts:1'],
      },
      {
        files: { 'src/engine/cluster/a.ts': `import '../../../test/b.ts'`, 'test/b.ts': '' },
        breaks: ['src/engine/cluster/a.ts:1'],
      },
      { files: { 'demo/start.mjs': `import '../test/b.mjs'`, 'test/b.mjs': '' }, breaks: ['demo/start.mjs:1'] },
      { files: { 'src/other/a.ts': '' }, breaks: ['src/other/a.ts:1'] },
      // Allowed imports: lower layers, the same area, and the public interface from an entry.
      {
        files: {
          'platform/node/entry.ts': `import '../../src/index.ts'\nimport './a.ts'`,
          'platform/node/a.ts': `import '../network/b.ts'\nimport '../../src/platform.ts'`,
          'platform/network/b.ts': '',
          'src/platform.ts': '',
          'src/index.ts': `import './kv/rpc/c.ts'`,
          'src/kv/rpc/c.ts': '',
        },
        breaks: [],
      },
    ],
  },
  {
    title: 'raft and storage meet only in raft-group/ and recovery/',
    check: raftMeetsStorage,
    samples: [
      {
        files: {
          'src/engine/cluster/a.ts': `import { r } from '../raft/r.ts'\nimport { s } from '../storage/s.ts'`,
          'src/engine/raft-group/a.ts': `import { r } from '../raft/r.ts'\nimport { s } from '../storage/s.ts'`,
          'src/engine/recovery/a.ts': `import { r } from '../raft/r.ts'\nimport { s } from '../storage/s.ts'`,
          'src/engine/cluster/types.ts': `import type { r } from '../raft/r.ts'\nimport { type s } from '../storage/s.ts'`,
          'src/engine/raft/r.ts': '',
          'src/engine/storage/s.ts': '',
        },
        breaks: ['src/engine/cluster/a.ts:1'],
      },
    ],
  },
  {
    title: 'paths named in checks, tests and scripts exist',
    check: missingPaths,
    samples: [
      {
        files: {
          'src/base/a.ts': '',
          'test/tidy/rule.ts': [
            `const good = ['src/base/a.ts', 'src/base', 'src/base/', '../../src/base/a.ts', /^src\\/(base|bas[e])\\//]`,
            `const file = 'src/base/b.ts'`,
            `const folder = 'src/bas'`,
            'const alternative = /^src\\/(base|gone)\\//',
            mark('const start = `src/gone/$', '{name}.ts`'),
          ].join('\n'),
        },
        breaks: [2, 3, 4, 5].map(line => `test/tidy/rule.ts:${line}`),
      },
    ],
  },
  {
    title: 'relative imports name a file, with its extension',
    check: brokenImports,
    samples: [
      {
        files: { 'src/base/a.ts': `import './b'\nimport './b.js'\nimport './b.ts'`, 'src/base/b.ts': '' },
        breaks: ['src/base/a.ts:1', 'src/base/a.ts:2'],
      },
    ],
  },
  {
    title: 'there are no import cycles',
    check: cycles,
    samples: [
      {
        files: {
          'src/base/a.ts': `import './b.ts'`,
          'src/base/b.ts': `import type { C } from './c.ts'`,
          'src/base/c.ts': `import './a.ts'\nimport './d.ts'`,
          'src/base/d.ts': '',
        },
        breaks: ['src/base/a.ts:1'],
      },
    ],
  },
  {
    title: 'src/ takes time, randomness and effects only from ports',
    check: ambientEffects,
    samples: [
      {
        files: {
          'src/base/a.ts': [
            'const a = Date.now()',
            'const b = new Date()',
            'const c = Math.random()',
            'setTimeout(() => {}, 1)',
            'console.log(1)',
            'const d = globalThis.performance',
            'const e = process.env',
            'const f = crypto.getRandomValues',
            'const g = "a".localeCompare("b")',
            'queueMicrotask(() => {})',
            'const h = { setTimeout }',
          ].join('\n'),
        },
        breaks: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11].map(line => `src/base/a.ts:${line}`),
      },
      {
        files: {
          'src/base/a.ts':
            'const a = new Date(0)\nfunction f(self: string, o: { window: number }) { return self + o.window }',
          'platform/node/a.ts': 'const a = Date.now()',
        },
        breaks: [],
      },
    ],
  },
  {
    title: 'no promises below kv/',
    check: promisesBelowKv,
    samples: [
      {
        files: {
          'src/engine/cluster/a.ts':
            'export async function f() {}\nexport type P = Promise<void>\nconst g = async () => {}',
          'src/kv/database/a.ts': 'export async function f() {}',
        },
        breaks: ['src/engine/cluster/a.ts:1', 'src/engine/cluster/a.ts:2', 'src/engine/cluster/a.ts:3'],
      },
    ],
  },
  {
    title: 'no any, no enum, no namespace, no export *, no export default',
    check: bannedConstructs,
    samples: [
      {
        files: {
          'src/base/a.ts': [
            'const a: any = 1',
            'enum E { A }',
            `export * from './b.ts'`,
            `export * as c from './b.ts'`,
            'export default 1',
            'namespace N { export const a = 1 }',
            'const any = 2',
            'export default function f() {}',
            'const b = [] as any[]',
          ].join('\n'),
          'vite.config.ts': 'export default {}',
        },
        breaks: [1, 2, 3, 4, 5, 6, 8, 9].map(line => `src/base/a.ts:${line}`),
      },
      {
        files: {
          'src/api/rule-call-types.ts': 'type Unchecked = any\ntype Other = any',
          'src/base/a.ts': 'type Unchecked = any',
        },
        breaks: ['src/api/rule-call-types.ts:2', 'src/base/a.ts:1'],
      },
      // An entry may re-export the public types, as types.
      {
        files: {
          'src/index.ts': [
            `export type * from './api/types.ts'`,
            `export * from './api/types.ts'`,
            `export type * as types from './api/types.ts'`,
            `export type * from './database/core.ts'`,
          ].join('\n'),
          'platform/node/entry.ts': `export type * from '../../src/api/types.ts'`,
          'platform/browser/page/entry.ts': `export type * from '../../../src/api/types.ts'`,
          'src/kv/ports/ports.ts': `export type * from './api/types.ts'`,
        },
        breaks: ['src/index.ts:2', 'src/index.ts:3', 'src/index.ts:4', 'src/kv/ports/ports.ts:1'],
      },
    ],
  },
  {
    title: 'no barrels',
    check: barrels,
    samples: [
      {
        files: {
          'src/base/all.ts': `export { a } from './a.ts'\nexport type { b } from './b.ts'`,
          'src/index.ts': `export { a } from './base/a.ts'`,
        },
        breaks: ['src/base/all.ts:1'],
      },
    ],
  },
  {
    title: 'no comment turns off type checks or postpones work',
    check: bannedComments,
    samples: [
      {
        files: {
          'src/base/a.ts': [
            mark('// @ts-', 'ignore'),
            mark('/* TO', 'DO: more */'),
            // biome-ignore lint/suspicious/noTemplateCurlyInString: a sample of code
            mark('const a = `${ { b: 1 }.b } TO', 'DO`'),
            mark('const c = 1 // FIX', 'ME'),
            '// @ts-expect-error is for tests of types',
          ].join('\n'),
        },
        breaks: ['src/base/a.ts:1', 'src/base/a.ts:2', 'src/base/a.ts:4'],
      },
    ],
  },
  {
    title: 'comments are wrapped',
    check: wideComments,
    samples: [
      {
        files: {
          'src/base/a.ts': [
            `// ${'word '.repeat(20)}`,
            '/**',
            ` * ${'word '.repeat(20)}`,
            ` * name     ${'cell '.repeat(20)}`,
            ` * https://example.com/${'a'.repeat(90)}`,
            ` * ${'word '.repeat(19)}`,
            ' */',
            `const a = \`\n  * ${'word '.repeat(20)}\``,
          ].join('\n'),
        },
        breaks: ['src/base/a.ts:1', 'src/base/a.ts:3'],
      },
    ],
  },
  {
    title: 'labels of rules are unique',
    check: ambiguousLabels,
    samples: [
      {
        files: {
          'src/base/a.ts': '/**\n * Rules:\n *  LOG1  Bytes stay.\n *  LOG2  In order, see LOG1.\n */',
          'src/base/b.ts': '/**\n *  LOG1  Another rule.\n *  PAGE1  Pages stay.\n */',
        },
        breaks: ['src/base/b.ts:2'],
      },
      {
        files: {
          'src/base/a.ts': '/**\n * LOG9   Bytes stay, see\n * LOG10 in this list.\n * LOG10 `end` grows.\n */',
          'src/base/b.ts': '/**\n * LOG9  Another rule.\n * LOG10 Another rule.\n */',
        },
        breaks: ['src/base/b.ts:2', 'src/base/b.ts:3'],
      },
    ],
  },
  {
    title: 'every file of the library has a header comment',
    check: missingHeaders,
    samples: [
      {
        files: {
          'src/base/a.ts': 'const a = 1',
          'src/base/b.ts': '/** Bytes. */\nconst a = 1',
          'src/base/c.ts': '/** What bytes are compared with, here and there and everywhere. */\nconst a = 1',
          'integrations/level/f.ts': 'const a = 1',
          'tools/runs/g.ts': 'const a = 1',
          'tools/cli/d.ts': '#!/usr/bin/env node\n/** The command line: reads its arguments, calls a command. */',
          'test/unit/e.test.ts': 'const a = 1',
        },
        breaks: ['src/base/a.ts:1', 'src/base/b.ts:1', 'integrations/level/f.ts:1', 'tools/runs/g.ts:1'],
      },
    ],
  },
  {
    title: 'file names say what is in the file',
    check: emptyFileNames,
    samples: [
      {
        files: {
          'src/utils/a.ts': '',
          'src/base/helpers.ts': '',
          'src/base/common.test.ts': '',
          'src/base/commons.ts': '',
        },
        breaks: ['src/utils/a.ts:1', 'src/base/helpers.ts:1'],
      },
    ],
  },
  {
    title: 'no file contains a path of one machine',
    check: machinePaths,
    samples: [
      {
        files: {
          'src/base/a.ts': [
            mark(`const a = '`, '/work', `/x'`),
            mark('// see ', '/home', '/me/notes'),
            mark(`const c = 'C:`, `\\Users'`),
            `const b = '/usr/bin/chromium' + 'https://example.com/home/x' + '../src/work/a'`,
          ].join('\n'),
        },
        breaks: ['src/base/a.ts:1', 'src/base/a.ts:2', 'src/base/a.ts:3'],
      },
    ],
  },
  {
    title: 'links in Markdown pages are not broken',
    check: brokenLinks,
    samples: [
      {
        files: {
          'docs/a.md': '# One page\n[b](b.md) [b](b.md#two-words) [src](../src/) [web](https://example.com/x)',
          'docs/b.md': '# Two `words`\n[a](a.md#two)\n[c](c.md)\n```\n[d](d.md)\n```\n[here](#two-words)',
          'src/a.ts': '',
        },
        breaks: ['docs/b.md:2', 'docs/b.md:3'],
      },
    ],
  },
  {
    title: 'pages named in comments, messages and help texts exist, with their headings',
    check: missingPages,
    samples: [
      {
        files: {
          'docs/in/a.md': '# Two `words`',
          'SECURITY.md': '# Keys',
          'src/a.ts': [
            '// See `docs/in/a.md`, docs/in/a.md#two-words and SECURITY.md#keys.',
            `throw new Error('see docs/a.md')`,
            `help('https://example.com/blob/main/docs/in/a.md#two')`,
            '// SECURITY.md#tokens',
          ].join('\n'),
          'deploy/a.yaml': '# node_modules/harmonydb/docs/b.md',
        },
        breaks: ['src/a.ts:2', 'src/a.ts:3', 'src/a.ts:4', 'deploy/a.yaml:1'],
      },
    ],
  },
  {
    title: 'lines of Markdown pages are wrapped',
    check: wideLines,
    samples: [
      {
        files: {
          'docs/a.md': ['word '.repeat(20), 'word '.repeat(21), `| ${'cell '.repeat(21)} |`].join('\n'),
          'README.md': ['```', 'code '.repeat(21), '```', `- ${'item '.repeat(20)}`].join('\n'),
          'test/data.md': 'word '.repeat(21),
        },
        breaks: ['README.md:4', 'docs/a.md:2'],
      },
    ],
  },
  {
    title: 'each page of the manual keeps its size',
    check: longPages,
    samples: [
      {
        files: {
          'docs/README.md': 'word '.repeat(501),
          'docs/keys/watch.md': 'word\n'.repeat(500),
          'docs/new.md': '',
          'README.md': 'word '.repeat(9000),
        },
        breaks: ['docs/README.md:1', 'docs/new.md:1'],
      },
    ],
  },
  {
    title: 'no sample teaches an option of older apps',
    check: legacySamples,
    samples: [
      'defineRules({ version: 1 })',
      'defineRules({ strict: false, write: { strict: true } })',
      'defineRules({ strict: true, strictActions: true })',
      "defineRules({ strict: true, outdatedCalls: 'refuse' })",
      'harmonydb({ rules: { version: 1 } })',
      'createHost({ dir })',
      'collection({ schema, version: 2 })',
      'collection({ schema, migrate(old) {} })',
    ].map(text => ({
      files: {
        'demo/a.mjs': text,
        'docs/a.md': `Text\n\`\`\`ts file\n${text}\n\`\`\``,
        'docs/operate/upgrading.md': `\`\`\`ts\n${text}\n\`\`\``,
        'examples/a.ts': 'createHost({ rules: defineRules({ strict: true }) }), collection({ migrations })',
        'src/a.ts': `/**\n * \`\`\`ts\n * ${text}\n * \`\`\`\n */\n${text}`,
      },
      breaks: ['demo/a.mjs:1', 'docs/a.md:3', 'src/a.ts:3'],
    })),
  },
  {
    title: 'links lead from the README to every page',
    check: lostPages,
    samples: [
      {
        files: {
          'README.md': '[a](docs/a.md#part)',
          'docs/a.md': '[b](in/b.md)',
          'docs/in/b.md': '',
          'docs/lost.md': '[a](a.md)',
          'test/data.md': '',
        },
        breaks: ['docs/lost.md:1'],
      },
    ],
  },
  {
    title: 'source files named in the manual exist',
    check: missingSources,
    samples: [
      {
        files: {
          'docs/internals/a.md': '`raft/a.ts` and `a.ts`\n`raft/b.ts`\n`ft/a.ts`',
          'docs/b.md': '`your-file.ts`',
          'src/engine/raft/a.ts': '',
        },
        breaks: ['docs/internals/a.md:2', 'docs/internals/a.md:3'],
      },
    ],
  },
  {
    title: 'a test file that fakes timers or globals has its own process',
    check: sharedFakes,
    samples: ['vi.useFakeTimers()', `vi.stubGlobal('a', 1)`, `vi.spyOn(Date, 'now')`, 'Date.now = a'].map(text => ({
      files: {
        'test/unit/kit.ts': text,
        'test/unit/a.test.ts': `import './kit.ts'`,
        'test/unit/b.test.ts': `${isolatingComment('test/unit/b.test.ts')}\n${text}`,
        'test/unit/copy.test.ts': `${isolatingComment('test/unit/b.test.ts')}\n${text}`,
      },
      breaks: ['test/unit/a.test.ts:1', 'test/unit/copy.test.ts:1'],
    })),
  },
  {
    title: 'each entry under "Before you upgrade" has an upgrade step',
    check: tree => entriesWithoutStep(tree.get('CHANGELOG.md')?.text ?? ''),
    samples: [
      {
        files: {
          'CHANGELOG.md': [
            '## 0.8.0 (unreleased)\n### Before you upgrade',
            '- No step.',
            '- An empty step. **Upgrade:**',
            '- Two\n  lines. **Upgrade:** rename it.',
            '\nA paragraph.',
            '### New\n- A feature.\n## 0.7 (2030-01-01)\n### Before you upgrade\n- An old entry.',
            '## 0.6.0 (unreleased)\n### Before you upgrade\n- Below the section of a patch.',
          ].join('\n'),
        },
        breaks: [3, 4, 8].map(line => `CHANGELOG.md:${line}`),
      },
    ],
  },
]

const tree = readTree()

describe('the source tree', () => {
  it('is read', () => {
    expect(tree.size).toBeGreaterThan(100)
    expect(tree.get('src/index.ts')?.imports.length).toBeGreaterThan(5)
  })
  for (const { title, check } of rules) {
    it(title, () => {
      expect(shown(check(tree))).toBe('')
    })
  }
})

describe('each rule finds the violations in its samples', () => {
  for (const { title, check, samples } of rules) {
    it(title, () => {
      for (const { files, breaks } of samples) {
        const found = check(treeOf(files)).map(({ path, line }) => `${path}:${line}`)
        expect(found.sort()).toEqual([...breaks].sort())
      }
    })
  }
})
