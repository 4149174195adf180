/**
 * The lock modes and deadlock policies that a caller can choose (`lock-table.ts` explains them). A
 * name's position in its list is its number on the wire.
 */

export const lockModes = ['shared', 'exclusive'] as const
export type LockMode = (typeof lockModes)[number]

export const deadlockPolicies = ['detect', 'wound-wait', 'wait-die'] as const
export type DeadlockPolicy = (typeof deadlockPolicies)[number]
