/** Validates the option `cluster` of `openDatabase`: a room to join, a guest key, or a host. */
import type { GuestOptions, HostedOptions, OpenOptions } from '../../../api/types.ts'
import { guestNames, hostedNames, optionsOf } from '../../options/option-names.ts'
import { flag, invalid, oneOf, shown } from '../../options/options.ts'
import { coreJoin } from '../../ports/join-options.ts'
import { isGuest } from '../options/open-options.ts'

/** @throws VALIDATION */
export function assertClusterOption(cluster: NonNullable<OpenOptions['cluster']>): void {
  if (isGuest(cluster)) assertGuest(cluster)
  else coreJoin(cluster)
}

function assertGuest(cluster: GuestOptions | HostedOptions): void {
  oneOf(cluster.onConflict ?? 'fail', ['fail', 'discard-local', 'merge'], 'onConflict')
  flag(cluster.compress, 'compress')
  if ('guest' in cluster) optionsOf(cluster, guestNames, 'cluster')
  else assertHosted(cluster)
  const { token, user } = cluster
  if (token !== undefined && token !== null && typeof token !== 'function' && typeof token !== 'string')
    throw invalid(`token must be a token, or a function that returns one, not ${shown(token)}`)
  if (user !== undefined && user !== null) assertUser(user)
}

/** The id has the name of a login, a colon, and the token's subject. */
function assertUser(user: unknown): void {
  const [, login, subject] = (typeof user === 'string' && /^([^:]+):(.*)$/s.exec(user)) || []
  if (subject === undefined)
    throw invalid(`user must be the id that the rules see, such as "app:ada", not ${shown(user)}`)
  // A template string turns a missing id into one of these.
  if (login === 'visitor' || ['', 'undefined', 'null'].includes(subject))
    throw invalid(`user must name a signed-in user, not ${shown(user)}; leave it out if no user is signed in`)
}

function assertHosted(cluster: HostedOptions): void {
  const { host, room, create } = optionsOf(cluster, hostedNames, 'cluster')
  if (typeof host !== 'string') throw invalid(`host must be an address as a string, not ${shown(host)}`)
  // The name becomes part of a URL, which would resolve `.` and `..`, and has no lone surrogates.
  if (typeof room !== 'string' || /^\.{0,2}$|\p{Cs}/u.test(room))
    throw invalid(`room must be the name of a room of the host, not ${shown(room)}`)
  flag(create, 'create')
}
