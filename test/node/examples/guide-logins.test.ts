/** Tokens in the documented shapes of four providers work with the schemas of the guides. */
import { describe, expect, it, onTestFinished } from 'vitest'
import type { Transaction } from '../../../src/api/types.ts'
import type { Login, Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { newSigner } from '../guests/login-kit.ts'
import { type Hosted, post, startHosted } from '../hosts/hosted-kit.ts'
import { exportsOf, sampleOf } from './guide-kit.ts'

type Provider = Required<Pick<Rules, 'logins' | 'claims'>>
type Claims = Readonly<Record<string, unknown>>
/** What its token has besides `iat` and `exp`, and what the rules must see of that. */
type User = readonly [title: string, token: Claims, seen: Claims]

const guide = 'docs/hosts/logins.md'
const providers = exportsOf<Record<string, Provider>>(sampleOf(guide, 'Clerk, Supabase, Firebase and Auth0'))
const signer = newSigner('one', 'rsa')
const email = 'ada@example.com'
const earlier = 1_700_000_000

const clerk = {
  iss: 'https://clerk.shop.example',
  aud: undefined,
  azp: 'https://shop.example',
  sub: 'user_2ada',
  ...{ sid: 'sess_2one', jti: '5f1c', nbf: earlier, fva: [3, -1], sts: 'active', v: 2 },
}
const organisation = { id: 'org_2acme', slg: 'acme', rol: 'admin', per: 'manage,read', fpm: '3' }

const supabase = {
  iss: 'https://shop.supabase.co/auth/v1',
  aud: 'authenticated',
  sub: '0b8f6c1e-52d4-4a7b-9c33-7e1f0a6d2b45',
  session_id: '6d2a9e40-1c7b-4f58-8a06-3b5c9d7e1f22',
  ...{ role: 'authenticated', aal: 'aal1', email: '', phone: '', is_anonymous: false, user_metadata: {} },
}
const by = (method: string) => ({ amr: [{ method, timestamp: earlier }] })

const firebase = {
  iss: 'https://securetoken.google.com/shop',
  ...{ aud: 'shop', sub: 'Xq3ada', user_id: 'Xq3ada', auth_time: earlier },
}
const through = (provider: string, identities?: object) => ({ firebase: { identities, sign_in_provider: provider } })

const auth0 = {
  iss: 'https://shop.eu.auth0.com/',
  aud: ['https://shop.example/api', 'https://shop.eu.auth0.com/userinfo'],
  ...{ sub: 'auth0|64ada', azp: 'Zk1client', scope: 'openid profile', permissions: [] },
}
const namespaced = { 'https://shop.example/email': email, 'https://shop.example/roles': ['staff'] }

const users: Readonly<Record<string, readonly User[]>> = {
  clerk: [
    ['without an organisation or an address', clerk, {}],
    ['in an organisation', { ...clerk, o: organisation, fea: 'o:orders' }, { o: { id: 'org_2acme', rol: 'admin' } }],
    ['with an added address', { ...clerk, email }, { email }],
    ['whose added address is null', { ...clerk, email: null }, {}],
  ],
  supabase: [
    [
      'with an address and a role',
      {
        ...supabase,
        ...by('password'),
        email,
        app_metadata: { provider: 'email', providers: ['email'], role: 'staff' },
      },
      { email, is_anonymous: false, app_metadata: { role: 'staff' } },
    ],
    [
      'with only a phone',
      { ...supabase, ...by('otp'), phone: '15555550100', app_metadata: { provider: 'phone', providers: ['phone'] } },
      { phone: '15555550100', is_anonymous: false, app_metadata: {} },
    ],
    [
      'who is anonymous',
      { ...supabase, ...by('anonymous'), is_anonymous: true, app_metadata: {} },
      { is_anonymous: true, app_metadata: {} },
    ],
  ],
  firebase: [
    [
      'with an address',
      { ...firebase, email, email_verified: false, ...through('password', { email: [email] }) },
      { email, email_verified: false, ...through('password') },
    ],
    [
      'with only a phone',
      { ...firebase, phone_number: '+15555550100', ...through('phone', { phone: ['+15555550100'] }) },
      { phone_number: '+15555550100', ...through('phone') },
    ],
    ['who is anonymous', { ...firebase, provider_id: 'anonymous', ...through('anonymous', {}) }, through('anonymous')],
  ],
  auth0: [
    ['with namespaced claims', { ...auth0, ...namespaced, org_id: 'org_acme' }, { ...namespaced, org_id: 'org_acme' }],
    [
      'without an address or a role',
      { ...auth0, sub: 'sms|64ada', 'https://shop.example/email': null, 'https://shop.example/roles': [] },
      { 'https://shop.example/roles': [] },
    ],
    ['for whom no Action has run', auth0, {}],
  ],
}

/** The host gets the signer's key in place of each `jwks`, so it contacts no provider. */
async function start(rules: Rules, room = 'shop'): Promise<Hosted> {
  const withKey = ([name, login]: [string, Login]) => [name, { ...login, jwks: { keys: [signer.jwk] } }]
  const hosted = await startHosted({ ...rules, logins: Object.fromEntries(Object.entries(rules.logins!).map(withKey)) })
  onTestFinished(async () => await hosted[Symbol.asyncDispose]())
  await hosted.host.rooms.create(room)
  return hosted
}

describe.for(Object.keys(providers))('the schema for %s', name => {
  const rules: Rules = {
    version: 1,
    strict: true,
    ...providers[name],
    access: () => 'guest',
    calls: { me: { args: null, run: ({ who }: Transaction) => ({ id: who.id, claims: who.claims }) } },
  }

  it.for(users[name]!)('admits a user %s', async ([, claims, seen]) => {
    const hosted = await start(rules)
    const token = signer.token(claims)
    const me = { id: `app:${claims.sub}`, claims: seen }
    expect(await (await hosted.guest('shop', { token })).call.me!()).toEqual(me)
    const { body } = await post(`${hosted.url}/rooms/shop/calls/me`, undefined, { authorization: `Bearer ${token}` })
    expect(body).toEqual(me)
    expect(hosted.reports).toEqual([])
  })

  it('admits an invitation, but no visitor', async () => {
    const hosted = await start(rules)
    const token = await hosted.host.use('shop', db => db.cluster.invite({ sub: 'bob' }))
    expect(await (await hosted.guest('shop', { token })).call.me!()).toEqual({ id: 'invite:bob', claims: {} })
    await expect(hosted.guest('shop')).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  })
})

it("the guide's first rules give each of these users only their own orders", async () => {
  const first = exportsOf<{ default: Rules }>(sampleOf(guide, 'Sign users in')).default
  const logins = Object.fromEntries(Object.entries(providers).map(([name, { logins }]) => [name, logins.app!]))
  const hosted = await start({ ...first, logins })
  for (const [name, ofProvider] of Object.entries(users)) {
    for (const [, claims] of ofProvider) {
      const db = await hosted.guest('shop', { token: signer.token(claims) })
      expect(await db.get(['order', `${name}:${claims.sub}`, 1])).toBeUndefined()
      await expect(db.get(['order', 'another', 1])).rejects.toMatchObject({ code: 'FORBIDDEN' })
    }
  }
})

it("the Supabase recipe admits each of its users to that user's room", async () => {
  const fileOf = (name: string) => sampleOf('docs/hosts/frameworks.md', 'Svelte', `// ${name}`)
  const rules = exportsOf<{ default: { plugins: [unknown, Rules] } }>(fileOf('vite.config.js'), {
    '@sveltejs/vite-plugin-svelte': { svelte: () => undefined },
    'harmonydb/vite': { harmonydb: (options: { rules: Rules }) => options.rules },
    './login.js': { login: { logins: providers.supabase!.logins } },
    './schema.js': exportsOf(fileOf('schema.js')),
  }).default.plugins[1]
  const hosted = await start(rules, 'another')
  for (const [, claims] of users.supabase!) {
    const token = signer.token(claims)
    const db = await hosted.guest(supabase.sub, { token, create: true })
    expect(db.cluster.status().access).toBe('member')
    await expect(hosted.guest('another', { token })).rejects.toMatchObject({ code: 'FORBIDDEN' })
  }
})
