/** The names that callers choose from when they lock. */

export const lockModes = ['shared', 'exclusive'] as const
export type LockMode = (typeof lockModes)[number]

export const deadlockPolicies = ['detect', 'wound-wait', 'wait-die'] as const
export type DeadlockPolicy = (typeof deadlockPolicies)[number]
