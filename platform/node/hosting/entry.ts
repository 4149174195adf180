/** What `import 'harmonydb/host'` provides: a host of many rooms, for Node. */
export type {
  BackupStats,
  CellStats,
  CreateRoomOptions,
  HostLimits,
  HostStats,
  Labels,
  ListRoomsOptions,
  Moment,
  RestoredRoom,
  RestoreOptions,
  RestoreRoomOptions,
  RoomChanges,
  RoomInfo,
  RoomLimits,
  RoomList,
  Rooms,
  VerifiedBackup,
  VerifyBackupOptions,
} from '../../../src/hosting/host/types.ts'
export type { MetricsOptions } from '../metrics/endpoint.ts'
export type { BackupOptions } from './buckets/open-bucket.ts'
export { createHost, type Host, type HostOptions } from './create-host.ts'
export type { MountOptions, RequestOptions } from './front.ts'
export { type TestHost, type TestHostOptions, testHost } from './testing/test-host.ts'
