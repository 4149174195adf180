/** `import text from './file.css?raw'`, as Vite understands it. */
import { readFileSync } from 'node:fs'
import type { Plugin } from 'rolldown'

export const rawFiles: Plugin = {
  name: 'raw-files',
  load: {
    filter: { id: /\?raw$/ },
    handler: id => ({ code: readFileSync(id.replace(/\?raw$/, ''), 'utf8'), moduleType: 'text' }),
  },
}
