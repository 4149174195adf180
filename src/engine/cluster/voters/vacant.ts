/**
 * Placeholders in the configuration that never answer. They keep the majority from shrinking while
 * a real voter is missing (PILOT11, SERVERS3). No peer's key gives such an id.
 */
import { type PeerId, peerId } from '../../../base/ids.ts'

export const vacantVoters = [peerId('0'.repeat(32)), peerId('1'.padStart(32, '0'))] as const

export const isVacant = (id: PeerId): boolean => vacantVoters.includes(id)
