/** How the code for browsers is minified. */
import type { InputOptions, MinifyOptions, Plugin } from 'rolldown'

export const browserTarget = 'es2024'

export const forBrowsers = {
  // No bundled package has side effects, but the bundler misses some of the notes that say so.
  treeshake: { moduleSideEffects: [{ test: /node_modules/, sideEffects: false }] },
  optimization: { inlineConst: { mode: 'all', pass: 3 } },
  // Otherwise the name of each field is in the script twice. A tsconfig would overrule this.
  tsconfig: false,
  transform: {
    target: browserTarget,
    assumptions: { setPublicClassFields: true },
    typescript: { removeClassFieldsWithoutInitializer: true },
  },
} satisfies InputOptions

/** Functions and classes keep their names for stack traces, which costs 4 %. */
const keepNames = { function: true, class: true }

/**
 * One character beyond Latin-1 makes a browser keep the whole script with two bytes for each. The
 * minifier escapes none in tagged templates and legal comments, so a test checks the result.
 */
export const withNames = {
  mangle: { keepNames },
  compress: { target: browserTarget, keepNames },
  codegen: { legalComments: 'inline', asciiOnly: true },
} as const satisfies MinifyOptions

/**
 * Repairs `import()` for the bundlers of apps. Some follow only a path in quotes, where the
 * minifier writes a template. And two comments tell them to leave the import of an address alone,
 * in `src/kv/database/layers/load-part.ts`.
 */
export const importsForBundlers: Plugin = {
  name: 'imports-for-bundlers',
  generateBundle(_, bundle) {
    for (const file of Object.values(bundle))
      if (file.type === 'chunk')
        file.code = file.code
          .replace(/\bimport\(`(\.\/[\w.-]+)`\)/g, 'import("$1")')
          .replace(/\bimport\((?=`\$\{)/g, '$&/*webpackIgnore:true*//*@vite-ignore*/')
  },
}
