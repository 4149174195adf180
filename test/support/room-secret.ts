/**
 * For tests that are not about pass phrases. It has the form of a generated secret, so peers do not
 * stretch it with scrypt, which takes longer than the rest of a join.
 */
export const secret = 'hs1_abcdefghijklmnopqrstuvwxyz'
