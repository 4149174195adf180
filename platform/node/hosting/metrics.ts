/**
 * The numbers of a host for Prometheus. They are sums: a label for each room would make ten
 * thousand series, and tell the names of the rooms. `docs/operate/operating.md` says what to
 * alert on.
 */

import type { RequestCounts } from '../../../src/base/request-counts.ts'
import type { HostLimits, HostStats } from '../../../src/hosting/host/types.ts'
import { addRequestCounts } from '../metrics/requests.ts'
import { counter, gauge, MetricsText } from '../metrics/text.ts'
import { addTimerCounts } from '../metrics/timers.ts'

export function metricsOfHost(stats: HostStats, limits: HostLimits, requests: RequestCounts): string {
  const text = new MetricsText()
  text.add('ready', stats.ready, gauge('1 if this host serves users, as /ready says.'))
  text.add('rooms', stats.rooms, gauge('Rooms that exist.'))
  text.add('rooms_max', limits.roomsMax, gauge('The limit roomsMax.'))
  text.add('rooms_awake', stats.awake, gauge('Rooms that are open on this host.'))
  text.add('rooms_awake_max', limits.awakeMax, gauge('The limit awakeMax.'))
  text.add('rooms_overdue', stats.overdue, gauge('Sleeping rooms whose time to wake has come.'))
  text.add('rooms_wakes_total', stats.wakes, counter('Wakes of rooms.'))
  text.add('rooms_wake_failures_total', stats.wakeFailures, counter('Wakes that have failed.'))
  text.add('corruptions_total', stats.corruptions, counter('Stores that were found damaged or lost.'))
  text.add('rooms_sleeps_total', stats.sleeps, counter('Rooms that went to sleep.'))
  text.add('rooms_evictions_total', stats.evictions, counter('Sleeps that awakeMax has caused.'))
  text.add('rooms_creations_total', stats.creations, counter('Rooms that this host has created.'))
  text.add('rooms_deletions_total', stats.deletions, counter('Rooms that this host has deleted.'))
  text.add('guests_connections', stats.links, gauge('Connections to all rooms.'))
  text.addEach('refusals_total', 'limit', stats.refusals, counter('Requests that a limit has refused.'))
  addRequestCounts(text, requests.series)
  addTimerCounts(text, stats.timers)
  const { cell, backup } = stats
  if (cell !== undefined) {
    text.add('cell_hosts_linked', cell.hostsLinked, gauge('Other hosts to which this one is connected, of 2.'))
    text.add('cell_rooms_behind', cell.roomsBehind, gauge('Rooms that this host has yet to get, or to catch up in.'))
    text.add('cell_rooms_led', cell.roomsLed, gauge('Awake rooms of which this host is the leader.'))
  }
  if (backup !== undefined) {
    text.add('backup_lag_seconds', backup.lagSeconds, gauge('Age of the oldest commit that this host has to upload.'))
    text.add('backup_unsent_rooms', backup.unsentRooms, gauge('Rooms whose backup lacks a commit, or is damaged.'))
    text.add('backup_fenced', backup.fenced, gauge('1 if this host is superseded or behind, and so saves nothing.'))
    text.add('backup_objects_total', backup.objects, counter('Uploaded objects.'))
    text.add('backup_bytes_total', backup.bytes, counter('Uploaded bytes.'))
    text.add('backup_failures_total', backup.failures, counter('Uploads that have failed.'))
  }
  const { user, system } = process.cpuUsage()
  text.add('process_cpu_seconds_total', (user + system) / 1e6, counter('Processor time of the process.'))
  text.add('process_memory_bytes', process.memoryUsage.rss(), gauge('Resident memory of the process.'))
  return text.finish()
}
