/** Names with the ids of users, which would collide if they were taken as paths or patterns. */
export const userNames = [
  'a',
  'a/0',
  'a*2f0',
  'a%2F0',
  'a/deleted',
  'a/../../a',
  'login|Ab+/=@room',
  'login|aB+/=@room',
  'user:é\\"<?>',
  '語'.repeat(512),
].sort()
