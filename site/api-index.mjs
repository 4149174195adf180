/** The first page and the sidebar of the API reference. They list calls as users type them. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** The objects whose members have a row on the first page, with their types, by import. */
const objects = {
  harmonydb: {
    db: ['Database'],
    'db.collections.tasks': ['Collection', 'TotalReader', 'LiveTotalReader'],
    'db.draft.tasks': ['DraftCollection'],
    tx: ['Transaction'],
    'db.cluster': ['Cluster'],
    'db.presence': ['Presence'],
    'db.timers': ['Timers'],
  },
  'harmonydb/host': { host: ['Host'], 'host.rooms': ['Rooms'] },
  'harmonydb/locks': { locks: ['Locks'], lock: ['Lock'] },
  'harmonydb/level': { level: ['HarmonyLevel'] },
  'harmonydb/simulation': { cluster: ['SimulatedCluster'], peer: ['SimulatedPeer'] },
}

const introduction = `# API reference

These pages are generated from the comments that your editor shows. The examples use [a database
with the collection \`tasks\`](../docs/keys/keys.md#the-database-of-the-examples).
[API basics](../docs/keys/keys.md) explains keys, values and consistency.`

const objectsOf = ({ name, children }) =>
  Object.entries(objects[name] ?? {}).map(([text, names]) => ({
    text,
    types: names.map(type => children.find(child => child.name === type)),
  }))

const listOf = (calls, prefix = '') =>
  calls
    .filter(({ summary }) => summary !== '')
    .map(({ name, link, summary }) => `- [\`${prefix}${name}\`](../${link}): ${summary}`)
    .join('\n')

function sectionOf(entry) {
  return [
    `## ${entry.name}`,
    listOf(entry.children.filter(child => child.isFunction)),
    `[All exports of \`${entry.name}\`](../${entry.link})`,
    ...objectsOf(entry).flatMap(({ text, types }) => [
      `### ${text}`,
      listOf(
        types.flatMap(type => type.children),
        text === 'db' ? 'db.' : '',
      ),
    ]),
  ]
}

function groupOf(entry, at) {
  const items = [
    ...objectsOf(entry).map(({ text, types }) => ({ text, link: `/${types[0].link}` })),
    ...entry.children
      .filter(child => child.isFunction)
      .map(({ name, link }) => ({ text: `${name}()`, link: `/${link}` })),
    { text: 'All exports', link: `/${entry.link}` },
  ]
  return { text: entry.name, items, collapsed: at > 0 }
}

/** @param imports From `writeApi`. */
export function writeApiIndex(folder, imports) {
  writeFileSync(join(folder, 'api/index.md'), `${[introduction, ...imports.flatMap(sectionOf)].join('\n\n')}\n`)
  const sidebar = [{ text: 'Overview', link: '/api/' }, ...imports.map(groupOf)]
  writeFileSync(join(folder, 'api/sidebar.json'), JSON.stringify(sidebar))
}
