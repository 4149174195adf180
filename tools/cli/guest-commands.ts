/**
 * `harmonydb invite`, `revoke` and `rules explain`: what the operator of a host does for guests.
 */

import { unwrap } from '../../src/base/errors.ts'
import { parseKey, parseValue, signedInvitation } from '../../src/index.ts'
import { type CommonOptions, withTarget } from './data-commands.ts'
import { CommandExit, describe, exitStatus, usage } from './exit-status.ts'
import { askHost, hasHost, hostDirDefault } from './host-target.ts'
import type { Output } from './output.ts'

export interface InviteOptions extends CommonOptions {
  readonly sub: string
  readonly for: number
  readonly claims: Readonly<Record<string, unknown>> | undefined
  readonly secret: string | undefined
}

export async function invite({ sub, claims, secret, ...options }: InviteOptions, output: Output): Promise<void> {
  const invitation = { sub, expiresInMs: options.for, ...(claims === undefined ? {} : { claims }) }
  const token = await (secret === undefined
    ? fromHost(invitation, options)
    : signed(invitation, secret, options, output))
  await output.line(options.json ? JSON.stringify({ token }) : token)
}

type Invitation = Parameters<typeof signedInvitation>[1]

function fromHost(invitation: Invitation, { dir = hostDirDefault, room, timeoutMs }: CommonOptions): Promise<string> {
  if (room !== undefined && hasHost(dir)) return askHost({ dir, timeoutMs }, 'invite', room, invitation)
  throw usage(
    'invite needs the secret of the room: --secret-file or HARMONYDB_SECRET; or --room and the --dir of a host',
  )
}

async function signed(invitation: Invitation, secret: string, options: CommonOptions, output: Output): Promise<string> {
  const room = options.room ?? (await withTarget(options, 'existing', output, async db => db.cluster.status().room))
  if (room === undefined) throw usage('invite needs --room, or the directory of a peer that serves one')
  return signedInvitation({ room, secret }, invitation, Date.now())
}

export async function revoke(id: string, options: CommonOptions, output: Output): Promise<void> {
  await withTarget(options, 'existing', output, db => db.cluster.revoke(id))
  await output.line(options.json ? JSON.stringify({ revoked: id }) : `blocked ${id}`)
}

export interface ExplainOptions extends CommonOptions {
  readonly as: string
  readonly claims: Readonly<Record<string, unknown>> | undefined
}

/** Decides about a write in the present state of the database, and writes nothing. */
export async function explainRules(
  file: string,
  operation: 'put' | 'delete',
  key: string,
  value: string | undefined,
  options: ExplainOptions,
  output: Output,
): Promise<void> {
  if ((operation === 'put') !== (value !== undefined))
    throw usage(operation === 'put' ? 'put needs a value' : 'delete takes no value')
  const { loadRules } = await import('./rules-file.ts')
  const { rules } = await loadRules(file)
  const parts = unwrap(parseKey(key))
  const write =
    value === undefined
      ? { type: 'delete' as const, key: parts }
      : { type: 'put' as const, key: parts, value: unwrap(parseValue(value)) }
  await withTarget(options, 'existing', output, async state => {
    const report = (error: unknown): void => output.note(describe((error as Error).cause))
    const room = options.room ?? state.cluster.status().room
    const who = { id: options.as, claims: options.claims ?? {}, ...(room === undefined ? {} : { room }) }
    const { explainRule } = await import('../../platform/node/guests/explain-rule.ts')
    const { allowed, rule, reason, reads } = await explainRule(rules, who, write, state, report)
    const by = rule === undefined ? '' : ` by the rule "${rule}"`
    const text = allowed ? `allowed${by}` : `refused${by}: ${reason}`
    const lines = [text, ...reads.map(read => `  it has read ${JSON.stringify(read)}`)]
    for (const line of options.json ? [JSON.stringify({ allowed, rule, reason, reads })] : lines)
      await output.line(line)
    if (!allowed) throw new CommandExit(exitStatus.refused, '')
  })
}
