/** A board of members with a login, without a bundler or a framework: its server and its page. */

export const boardServer = `import { createServer } from 'node:http'
import { defineRules } from 'harmonydb'
import { createHost } from 'harmonydb/host'
import { z } from 'zod'

const rules = defineRules({
  version: 1,
  strict: true,
  logins: { app: { issuer: 'https://login.example', audience: 'boards', jwks: 'https://login.example/jwks' } },
  create: who => who.id.startsWith('app:'), // everybody who has signed in
  setUp: (tx, who) => tx.put(['role', who.id], 'owner'),
  access: async (who, read) => ((await read.get(['role', who.id])) ? 'member' : false),
  members: { write: 'allow' }, // a merge writes the cards themselves
  write: {
    roles: {
      prefix: ['role'],
      allow: async (who, _, read) => (await read.get(['role', who.id])) === 'owner' || 'ask the owner',
    },
  },
  calls: {
    addCard: {
      args: z.object({ id: z.string(), text: z.string() }),
      run: (tx, card) => tx.put(['card', card.id], card.text),
    },
  },
})

export const server = createServer() // or the one that serves your pages
export const host = await createHost({ dir: './rooms', key: process.env.HARMONYDB_HOST_KEY, rules })
host.attach(server, { path: '/db' })
server.listen(8080)
`

export const boardPage = `import { deleteDatabase, openDatabase, type Transaction } from 'harmonydb'

document.body.innerHTML = \`<p></p><ul></ul><input>
  <button>Add</button><button>Invite</button><button>Remove</button><button>Forget</button>\`
const [status, list, input] = [document.querySelector('p')!, document.querySelector('ul')!, document.querySelector('input')!]
const room = location.hash.slice(1) || 'plans'

const db = await openDatabase({
  name: room,
  cluster: {
    host: 'https://app.example/db',
    room,
    create: true,
    onConflict: sessionStorage.onConflict,
    user: 'app:USER', // lets the copy open while there is no token
    token: async () => (await fetch('/token')).text(), // from your login
  },
  mutators: {
    addCard: (tx: Transaction, card: { id: string; text: string }) => tx.put(['card', card.id], card.text),
  },
})

db.cluster.subscribe(({ access, health }) => {
  status.textContent = access === false ? 'removed' : health === 'ok' ? 'online' : 'offline'
})
db.drafts.subscribe(drafts => {
  document.title = drafts.map(({ state }) => state).join()
})
db.live(['cards'], state => state.scan<string>({ prefix: 'card' }).toArray()).subscribe((cards = []) => {
  list.replaceChildren(...cards.map(({ value }) => Object.assign(document.createElement('li'), { textContent: value })))
})

const actions: Record<string, () => unknown> = {
  Add: () => db.mutate.addCard({ id: \`\${Date.now()} \${crypto.randomUUID()}\`, text: input.value }),
  Invite: () => db.put(['role', \`app:\${input.value}\`], 'editor'),
  Remove: () => db.delete(['role', \`app:\${input.value}\`]),
  Forget: () => deleteDatabase(room),
}
for (const button of document.querySelectorAll('button')) button.onclick = actions[button.textContent!]!
`
