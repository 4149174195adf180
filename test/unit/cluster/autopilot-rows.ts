/** The form of the autopilot's table (`autopilot.test.ts`), and its rows for rooms with servers. */

export interface Row {
  readonly title: string
  /** The first voter leads. */
  readonly voters: string
  readonly learners?: string
  readonly outgoing?: string
  /** Peers that ask for admission. */
  readonly asking?: string
  readonly behind?: string
  /** Silent for a moment, but not long enough to lose a seat. */
  readonly quiet?: string
  readonly silent?: string
  /** Arrived a moment ago. */
  readonly fresh?: string
  readonly vanished?: string
  readonly demote?: string
  readonly remove?: string
  readonly wantsLearner?: string
  readonly wantsVoter?: string
  readonly tabs?: string
  readonly servers?: string
  /** Members that this leader has never met. */
  readonly strangers?: string
  /** Failure domains: the members of each. */
  readonly domains?: readonly string[]
  /** The rule is set, and is to be set where that differs. */
  readonly everyone?: boolean
  readonly toEveryone?: boolean
  readonly pending?: boolean
  /** Voters and learners after the change; undefined: no change. */
  readonly expected: readonly [string, string] | undefined
}

export const serverRows: readonly Row[] = [
  {
    title: 'PILOT9 gives the only vote to a server, once it is steady',
    voters: 'abc',
    learners: 's',
    tabs: 'abc',
    servers: 's',
    expected: ['s', 'abc'],
  },
  {
    title: 'PILOT9 leaves the votes with the tabs while the server has just arrived',
    voters: 'abc',
    learners: 's',
    tabs: 'abc',
    servers: 's',
    fresh: 's',
    expected: undefined,
  },
  {
    title: 'PILOT9 leaves the votes with the tabs while the server is behind',
    voters: 'abc',
    learners: 's',
    tabs: 'abc',
    servers: 's',
    behind: 's',
    expected: undefined,
  },
  {
    title: 'PILOT9 makes no tab a voter beside a server',
    voters: 's',
    learners: 'abc',
    tabs: 'abc',
    servers: 's',
    expected: undefined,
  },
  {
    title: 'PILOT9 makes no other Node peer a voter beside a server',
    voters: 's',
    learners: 'ab',
    servers: 's',
    expected: undefined,
  },
  {
    title: 'PILOT9 takes the votes of the tabs from a leading server',
    voters: 'abc',
    tabs: 'bc',
    servers: 'a',
    expected: ['a', 'bc'],
  },
  {
    title: 'PILOT9 one of two servers votes',
    voters: 's',
    learners: 'at',
    tabs: 'a',
    servers: 'st',
    expected: undefined,
  },
  {
    title: 'PILOT9 three servers vote',
    voters: 's',
    learners: 'atu',
    tabs: 'a',
    servers: 'stu',
    expected: ['stu', 'a'],
  },
  {
    title: 'PILOT9 does not give the seat of a silent server to a tab',
    voters: 'stu',
    learners: 'ab',
    tabs: 'ab',
    servers: 'stu',
    silent: 'u',
    expected: undefined,
  },
  {
    title: 'PILOT9 nor that of a silent voter that the leader never met',
    voters: 'stu',
    learners: 'ab',
    tabs: 'ab',
    servers: 'st',
    strangers: 'u',
    silent: 'u',
    expected: undefined,
  },
  {
    title: 'PILOT9 keeps the vote of a closing server without another one',
    voters: 's',
    learners: 'ab',
    tabs: 'ab',
    servers: 's',
    demote: 's',
    expected: undefined,
  },
  {
    title: 'PILOT9 gives the vote of a closing server to another one that has just arrived',
    voters: 's',
    learners: 'abt',
    tabs: 'ab',
    servers: 'st',
    fresh: 't',
    demote: 's',
    expected: ['t', 'abs'],
  },
  {
    title: 'PILOT9 gives the vote of the last server that leaves to the tabs',
    voters: 's',
    learners: 'abc',
    tabs: 'abc',
    servers: 's',
    remove: 's',
    expected: ['abc', ''],
  },
  {
    title: 'PILOT9 keeps tabs as voters in a room for everyone',
    voters: 'abc',
    tabs: 'bc',
    servers: 'a',
    everyone: true,
    expected: undefined,
  },
  {
    title: 'PILOT9 lets everyone vote on request',
    voters: 's',
    learners: 'ab',
    tabs: 'ab',
    servers: 's',
    toEveryone: true,
    expected: ['abs', ''],
  },
  {
    title: 'PILOT9 lets only servers vote on request',
    voters: 'abc',
    tabs: 'bc',
    servers: 'a',
    everyone: true,
    toEveryone: false,
    expected: ['a', 'bc'],
  },
  {
    title: 'PILOT10 gives one vote to each of three browsers',
    voters: 'abc',
    learners: 'de',
    tabs: 'abcde',
    domains: ['abc', 'd', 'e'],
    expected: ['ade', 'bc'],
  },
  {
    title: 'PILOT10 has five voters only if no browser holds most of the votes',
    voters: 'ade',
    learners: 'bcf',
    tabs: 'abcdef',
    domains: ['abcf', 'd', 'e'],
    expected: undefined,
  },
  {
    title: 'PILOT10 gives two votes to one of two browsers',
    voters: 'a',
    learners: 'bcd',
    tabs: 'abcd',
    domains: ['abc', 'd'],
    expected: ['abd', 'c'],
  },
  {
    title: 'PILOT10 makes three voters of the tabs of a single browser',
    voters: 'a',
    learners: 'bc',
    tabs: 'abc',
    domains: ['abc'],
    expected: ['abc', ''],
  },
]
