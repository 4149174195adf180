/**
 * The public API, listed by name. Each platform's entry file (`platform/node`,
 * `platform/browser/page`) adds `open`, because opening depends on the platform. The last block is
 * for those files, not for users.
 */

export type * from './api/types.ts'
export { type Assembly, assemble } from './assembly/assemble.ts'
export { createDatabase } from './assembly/create-database.ts'
export { loadTransfers } from './assembly/transfers.ts'
export { checkExport, type ExportReport } from './backup/check.ts'
export { SeenKeys } from './backup/seen-keys.ts'
export { type ErrorCode, HarmonyError, type Issue, isHarmonyError } from './base/errors.ts'
export { generateSecret as secretFrom } from './base/secret.ts'
export { readSlotEntry, readStoredPeer } from './cluster/adopted-replica.ts'
export { collection } from './collections/define.ts'
export {
  addField,
  convertField,
  deriveFields,
  dropField,
  keepMutators,
  renameField,
} from './collections/migrations/define.ts'
export { arrayRemove, arrayUnion, editText, increment, patch } from './collections/operators.ts'
export { anyOf } from './collections/query/any-of.ts'
export { shareDecodedBlobs } from './core-ports/encoding/blobs.ts'
export { decodeValue } from './core-ports/encoding/value-decode.ts'
export { encodeValue } from './core-ports/encoding/value-encode.ts'
export { coreJoin, isDirectOnly } from './core-ports/join-options.ts'
export { batchBytesMax, batchOpsMax, getManyKeysMax, keyBytesMax, valueBytesMax } from './core-ports/limits.ts'
export { decodeLink } from './core-ports/link.ts'
export {
  type CoreMethod,
  implemented,
  invoke,
  type MethodTable,
  peerMethods,
  spaceMethods,
} from './core-ports/methods.ts'
export { optionsOf } from './core-ports/option-names.ts'
export { invalid, shown } from './core-ports/options.ts'
export type { Backend, Core, CoreJoin, ReplicaStore, SpaceCore } from './core-ports/ports.ts'
export { outsideCore } from './database/callbacks.ts'
export type { CollectionLayer, DeclaredCollection } from './database/collection-layer.ts'
export { closeDeleted, deletionWarning } from './database/core-database.ts'
export { signedInvitation } from './database/guest-access.ts'
export { joinOnOpen, roomOfDrafts } from './database/joins.ts'
export type { LayersAbove } from './database/layers-above.ts'
export {
  deleteOptions,
  hasTimerCode,
  historyBytesOf,
  isGuest,
  leaseDriftMaxOf,
  listOptions,
  openOptions,
} from './database/options/open-options.ts'
export { rendezvousOf } from './database/own-signaling.ts'
export { loadPresence } from './database/presence/facade.ts'
export { hasInexactNumber, parseJson } from './database/text/exact-json.ts'
export { invalidKey, invalidValue } from './database/text/invalid.ts'
export {
  jsonOf,
  keyFromJson,
  keyToText,
  parseKey,
  parseValue,
  valueFromJson,
  valueToText,
} from './database/text/tagged-json.ts'
export { createLivePage } from './live/live-page.ts'
export { meetingsOn } from './mesh/meeting.ts'
export { nostrRelayAt } from './mesh/nostr-meeting.ts'
export { type CheckServer, diagnoseAsVisitor } from './peer-core/diagnosis/diagnose.ts'
export { LocalCore, openLocalCore } from './peer-core/local-core.ts'
export type { LocalCoreOptions } from './peer-core/options.ts'
export { type NamedRecoveryPlan, recoveryPlanOf } from './peer-core/recovery-plan.ts'
export { hasReplica } from './peer-core/replica-guard.ts'
export { storeFileKind } from './peer-files/files.ts'
export { type Finding, type StoreReport, verifyStore } from './peer-files/verify.ts'
export { connectCore } from './rpc/client.ts'
export { isRpcMessage, type RpcPort } from './rpc/protocol.ts'
export { createReadThreads, type ReadOrder, type ReadThread, serveReads } from './rpc/read-threads.ts'
export { ReconnectingClient } from './rpc/reconnect.ts'
export { endClients, exposeCore, type OpenedCore, serveClient } from './rpc/service.ts'
export { SharedRoom } from './rpc/shared-room.ts'
export { CacheBudget } from './storage/buffer-pool/cache-budget.ts'
export type { SharedPool } from './storage/buffer-pool/pool-memory.ts'
export { helpToWrite, type WriteHelpers, type WriteOrder } from './storage/threads/parallel-batch.ts'
export type { RulesResult, RulesTest } from './sync/rules/explain.ts'
export type { GuestLimits, MemberLimits } from './sync/rules/limits.ts'
export type {
  Change,
  Login,
  RuleRead,
  RuleState,
  Rules,
  WhoInRoom,
  WriteRule,
} from './sync/rules/rules.ts'
export type { DefinedRules, RuleCall, RuleTransaction } from './sync/rules/typed-rules.ts'
export { defineRules } from './sync/rules/typed-rules.ts'
export type { TimerCounts } from './timers/runner.ts'
