/**
 * The demo's build: `npx vite demo` for development, `npx vite build demo` into dist/demo. The page
 * takes `harmonydb` from the source tree, and loads files only from its own origin.
 */
import { defineConfig, type Plugin } from 'vite'

/** The built page forbids other origins itself; peers and signalling may be on other hosts. */
const policy = [
  "default-src 'self'",
  "connect-src 'self' ws: wss:",
  "style-src 'self'",
  "img-src 'self' data:",
  "base-uri 'none'",
  "form-action 'none'",
].join('; ')

const contentSecurityPolicy: Plugin = {
  name: 'content-security-policy',
  apply: 'build',
  transformIndexHtml: () => [
    { tag: 'meta', attrs: { 'http-equiv': 'Content-Security-Policy', content: policy }, injectTo: 'head-prepend' },
  ],
}

/** The demos, in the order of the navigation. */
const pages = {
  'index.html': 'Box office',
  'witness.html': 'Witness',
  'bank.html': 'Bank',
  'cluster.html': 'Cluster',
  'engine.html': 'Engine',
}

const styles = ['./page/style.css', './page/parts.css']
const head = `
    <meta charset="utf-8" />
    <meta name="viewport" content="width=device-width, initial-scale=1" />
    <meta name="color-scheme" content="light dark" />
    <link rel="icon" href="./mark.svg" type="image/svg+xml" />
    ${styles.map(path => `<link rel="stylesheet" href="${path}" />`).join('\n    ')}`

/** Adds what all pages have in common: the beginning of their heads, and the navigation. */
const sharedParts: Plugin = {
  name: 'shared-parts',
  transformIndexHtml: {
    order: 'pre',
    handler(html, { filename }) {
      const links = Object.entries(pages).map(([file, name]) => {
        const current = filename.endsWith(`/${file}`) ? ' aria-current="page"' : ''
        return `<a href="./${file}"${current}>${name}</a>`
      })
      const navigation = `<nav class="pages" aria-label="Demos">${links.join(' ')}</nav>`
      return html.replace('<head>', `<head>${head}`).replace('<!-- pages -->', navigation)
    },
  },
}

const here = (path: string): string => decodeURIComponent(new URL(path, import.meta.url).pathname)

export default defineConfig({
  root: here('.'),
  base: './',
  resolve: { alias: { harmonydb: here('../platform/browser/page/entry.ts') } },
  plugins: [sharedParts, contentSecurityPolicy],
  worker: { format: 'es' },
  server: { host: '127.0.0.1', fs: { allow: [here('..')] } },
  build: {
    outDir: here('../dist/demo'),
    emptyOutDir: true,
    target: 'es2024',
    sourcemap: true,
    // In kB. The core is one chunk.
    chunkSizeWarningLimit: 1000,
    // Hides the build's timing warnings from visitors who start the demo.
    rolldownOptions: {
      input: [...Object.keys(pages), 'spectator.html'].map(here),
      checks: { pluginTimings: false },
    },
  },
})
