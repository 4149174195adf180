/** The host of the set-up `member`. It has the same build as its page, and one empty room. */
import { mkdtempSync } from 'node:fs'
import type { Server } from 'node:http'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { z } from 'zod'
import type * as api from '../../../platform/node/entry.ts'
import type * as hosting from '../../../platform/node/hosting/entry.ts'
import type { SuiteOptions } from '../suite-options.ts'
import { distOf, membership } from './apps.ts'

export async function attachHost(options: SuiteOptions, engine: string, server: Server): Promise<hosting.Host> {
  const load = (file: string) => import(pathToFileURL(join(distOf(options, engine), 'node', file)).href)
  const { collection, defineRules, generateSecret }: typeof api = await load('index.js')
  const { createHost }: typeof hosting = await load('host.js')
  const schema = z.object({ id: z.number(), name: z.string() })
  const rules = defineRules({
    version: 1,
    strict: true,
    members: { write: 'allow' },
    collections: { items: collection({ schema, key: 'id', indexes: { byName: ['name'] } }) },
    authenticate: async (sub: string) => ({ sub, expiresMs: Date.now() + 86_400_000 }),
    access: () => 'member',
  })
  const dir = mkdtempSync(join(options.dir, 'host-'))
  const host = await createHost({ dir, key: generateSecret(), rules, control: false })
  host.attach(server, { path: membership.host })
  await host.rooms.create(membership.room)
  return host
}
