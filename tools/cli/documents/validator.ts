/** The schema that checks an import: that of `--rules`, that of the running server, or both. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { ControlAddress } from '../../../platform/node/control/client.ts'
import { askControl } from '../../../platform/node/control/operations.ts'
import {
  type Candidate,
  encodingFailure,
  fieldNamesOf,
  type Validated,
  validateWith,
} from '../../../platform/node/hosting/schemas.ts'
import { type CollectionDefinition, HarmonyError, isHarmonyError } from '../../../src/index.ts'
import type { CollectionOption } from '../document-commands.ts'
import type { ImportOptions } from '../import-input.ts'

export interface Validator {
  /** The names of the fields, as far as the schema tells them. */
  readonly fields: readonly string[]
  /** @throws HarmonyError if the server does not answer. */
  validate(candidate: Candidate): Promise<Validated>
}

/** Limits one request, because the server's users wait while it validates. */
const candidatesMax = 250

/** @param server Must accept the document too, because the rules file may be outdated. */
export const validatorOf = (schema: CollectionDefinition['schema'], server: Validator | undefined): Validator => ({
  fields: fieldNamesOf(schema),
  async validate(candidate) {
    const own = await validateWith(schema, candidate)
    if (server === undefined || own.output === undefined) return own
    const remote = await server.validate(candidate)
    return remote.output === undefined ? remote : own
  },
})

/** Undefined for a server before 0.5. Calls within one turn of the event loop share a request. */
export async function validatorAt(
  address: ControlAddress,
  { collection, room = '', timeoutMs }: ImportOptions & CollectionOption,
): Promise<Validator | undefined> {
  const prepared = await askControl(address, 'prepareImport', [collection, room], timeoutMs).catch(error => {
    if (!isHarmonyError(error, 'VERSION_MISMATCH')) throw error
  })
  if (!prepared) return undefined
  let open: { readonly candidates: Candidate[]; readonly results: Promise<readonly Validated[]> } | undefined
  async function send(candidates: readonly Candidate[]): Promise<readonly Validated[]> {
    await nextTurn()
    if (open?.candidates === candidates) open = undefined
    const answer = await askControl(address, 'validate', [collection, candidates], timeoutMs)
    if (answer === undefined) throw new HarmonyError('CLOSED', 'lost the connection to the running server')
    return answer.value as readonly Validated[]
  }
  return {
    fields: prepared.value as readonly string[],
    async validate(candidate) {
      const failure = encodingFailure(candidate.input)
      if (failure !== undefined) return failure
      if (open === undefined || open.candidates.length >= candidatesMax) {
        const candidates: Candidate[] = []
        open = { candidates, results: send(candidates) }
      }
      const position = open.candidates.push(candidate) - 1
      return (await open.results)[position]!
    },
  }
}
