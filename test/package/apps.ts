/** Small applications for `bundlers.test.ts`, as texts. */

export interface App {
  /** Pinned, because a new version of a framework must not fail the tests of an old commit. */
  readonly packages: readonly string[]
  readonly files: Readonly<Record<string, string>>
}

const storeOnServer = `
  const db = await openDatabase({ name: 'server' })
  await db.put('a', 1)
  const value = await db.get('a')
  await db.close()
`

export const plain: App['files'] = {
  'page.js': `
import { openDatabase } from 'harmonydb'
export const render = () => (typeof openDatabase === 'function' ? 'rendered' : 'broken')
export const start = () => openDatabase('app')
`,
  'server.js': `
import { openDatabase } from 'harmonydb'
async function run() {${storeOnServer}
  console.log(JSON.stringify({ value }))
}
run()
`,
}

export const webpack: App = {
  packages: ['webpack@5.114.6'],
  files: {
    ...plain,
    'build.mjs': `
import webpack from 'webpack'
const output = { path: import.meta.dirname + '/dist' }
webpack({ mode: 'production', context: import.meta.dirname, entry: './page.js', output }, (error, stats) => {
  if (error !== null || stats.hasErrors()) {
    console.error(error ?? stats.toString())
    process.exitCode = 1
  }
})
`,
  },
}

export const svelteKit: App = {
  packages: ['@sveltejs/kit@3.7.1', '@sveltejs/vite-plugin-svelte@7.5.0', 'svelte@5.66.0', 'vite@8.4.6'],
  files: {
    'vite.config.js': `
import { sveltekit } from '@sveltejs/kit/vite'
export default { plugins: [sveltekit()] }
`,
    'src/app.html': `<!doctype html><html lang="en"><head>%sveltekit.head%</head><body>%sveltekit.body%</body></html>`,
    'src/routes/+page.js': 'export const prerender = true\n',
    'src/routes/+page.svelte': `
<script>
  import { openDatabase } from 'harmonydb'
  import { onMount } from 'svelte'
  let visits = $state('')
  onMount(async () => {
    const db = await openDatabase('app')
    await db.put('visits', ((await db.get('visits')) ?? 0) + 1)
    visits = await db.get('visits')
  })
</script>
<p>{visits}</p>
`,
  },
}

export const next: App = {
  packages: ['next@16.5.3', 'react@19.3.1', 'react-dom@19.3.1'],
  files: {
    // By default, a build asks the public registry for advisories.
    'next.config.mjs': 'export default { experimental: { agentUpgrade: false } }\n',
    'app/layout.js': `
export default function Layout({ children }) {
  return <html lang="en"><body>{children}</body></html>
}
`,
    'app/page.js': `
'use client'
import { openDatabase } from 'harmonydb'
import { useEffect, useState } from 'react'
export default function Page() {
  const [visits, setVisits] = useState('')
  useEffect(() => {
    openDatabase('app').then(async db => {
      await db.put('visits', ((await db.get('visits')) ?? 0) + 1)
      setVisits(await db.get('visits'))
    })
  }, [])
  return <p>{visits}</p>
}
`,
    'app/api/server/route.js': `
import { openDatabase } from 'harmonydb'
export const dynamic = 'force-dynamic'
export async function GET() {${storeOnServer}
  return Response.json({ value })
}
`,
  },
}
