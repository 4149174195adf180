/** Hot transactions at a leader run one after the other, and each runs once. */
import { posix } from 'node:path'
import { type SceneMutation, testScenes } from '../scenes.ts'
import { scenes } from './line-scenes.ts'

const mutation = (name: string, file: string, scene: string, ...edits: [string, string][]): SceneMutation => ({
  name,
  file: posix.join('src/kv/database/transaction', `${file}.ts`),
  edits,
  scene,
})

testScenes('test/simulation/transactions/line-scenes.ts', scenes, [
  mutation('LINE1 a first read does not wait', 'line', 'runs once, however', ["this.state === 'past' ||", 'true ||']),
  mutation('LINE1 the head leaves after its read', 'line', 'runs once, however', [
    '    this.line.watch()\n',
    '    this.leave()\n',
  ]),
  mutation('LINE1 the function waits, too', 'call', 'starts at its call', [
    '    void this.attempt(this.begin(reads, undefined, mayWait ? this.deps.lineToJoin() : undefined))',
    '    queueMicrotask(() => this.attempt(this.begin(reads, undefined, mayWait ? this.deps.lineToJoin() : undefined)))',
  ]),
  mutation('LINE1 the read of an attempt that has ended fails', 'transaction-reads', 'a read is answered', [
    'this.joinable === undefined ? take()',
    'this.joinable === undefined ? (this.transaction.assertOpen(), take())',
  ]),
  mutation('LINE2 a head stays, whatever it waits for', 'transaction', 'leaves at once', [
    'return this.reads.isReading ||',
    'return true ||',
  ]),
  mutation('LINE2 a head leaves during its own read', 'transaction', 'keeps its place', [
    'return this.reads.isReading ||',
    'return',
  ]),
  mutation('LINE2 a head that reads never leaves', 'line', 'not for ever', ['busyMsMax = 20', 'busyMsMax = 60_000']),
  mutation('LINE2 the line goes on at a follower', 'line', 'no longer leads', ['!core.leadsHere!()', 'false']),
  mutation('LINE3 a commit does not check the pending writes that it has read', 'transaction-reads', 'LINE3', [
    '    this.seen.key(key, this.chained?.versionOf',
    '    if (!this.chained?.linkAt(key)) this.seen.key(key, this.chained?.versionOf',
  ]),
  mutation('LINE4 the second run of a reader is a retry', 'call', 'without a retry', [
    '!tx.hasWritten && isHarmonyError',
    'false && isHarmonyError',
  ]),
  mutation('LINE4 a reader uses all its time for its checks', 'transaction', 'longer than it has', [
    'this.isInLine ? 2 : 1',
    '1',
  ]),
  mutation('LINE5 the line goes on while the chain is full', 'line', 'longer than the chain', [
    '!this.chain.isFull && ',
    '',
  ]),
  mutation('LINE5 the line runs beside a retry', 'line', 'no further ones', [
    ' && this.turns.grants === this.grants',
    '',
  ]),
  mutation('the line takes no notice of turns', 'call', 'starves no call', [
    'tx.isInLine && !this.deps.turns.isIdle',
    'false',
  ]),
  mutation('CHAIN3 every attempt in the line is chained', 'chained-run', 'CHAIN3', [
    "if (link === undefined) return 'none'",
    "if (link === undefined) return 'joins'",
  ]),
  mutation('CHAIN4 what the head has read of pending writes is not confirmed', 'transaction-reads', 'without a retry', [
    'this.presumption = this.chained = joinable',
    'this.chained = joinable',
  ]),
  mutation('CHAIN5 the head builds on a doubtful commit', 'chained-run', 'bound to lose', [
    'if (doubtful !== undefined) return onDoubt?.(state, doubtful) ?? state',
    'if (doubtful !== undefined && onDoubt) return onDoubt(state, doubtful)',
  ]),
  mutation('CHAIN5 the head joins the chain after a scan', 'transaction-reads', 'has scanned', [
    '    this.joinable = undefined\n    this.place?.leave()',
    '    this.place?.leave()',
  ]),
  mutation('CHAIN7 direct writes stay out of the chain', 'transactions', 'a pending put', [
    'this.directLeft === 0',
    'true',
  ]),
  mutation('CHAIN7 a borrowed value is recorded', '../writes/direct-writes', 'used again', [
    'keyed || borrows',
    'keyed',
  ]),
  mutation('LINE4 a reader that waits is confirmed only at its end', 'transaction-reads', 'still runs once', [
    'this.chained?.confirmEarly()',
    'void 0',
  ]),
  mutation('LINE4 early checks also confirm later reads', 'chained-run', 'after the wait', [
    'early?.count === attempt.reads.checks.length',
    'early',
  ]),
  mutation('CHAIN5 a run misses the commits that the chain has forgotten', 'chained-run', 'after the wait', [
    'newestIn(this.links!, keyText(key), this.isOnTop) ?? null',
    'newestIn(this.chain.links, keyText(key), this.isOnTop) ?? null',
  ]),
  mutation('LINE5 the line waits for a full chain without a limit', 'line', 'stands still', [
    'if (this.head === undefined) this.dissolve()',
    '',
  ]),
  mutation('the line hides the contention', 'transactions', 'starves no call', ['this.heat > rareConflicts ||', '']),
  mutation('the line overtakes a call that cannot chain', 'call', 'starves no call', [
    'turns.isAwaited(touched)',
    'false',
  ]),
  mutation('CHAIN6 a scan misses the pending writes', 'transaction-reads', 'none of its steps', [
    'this.chained.beneath(written, request)',
    'written',
  ]),
  mutation('CHAIN6 a void run is committed', 'transaction', 'commits nothing', [
    'this.reads.chained?.failure !== undefined',
    'false',
  ]),
  mutation('CHAIN7 a direct write holds on any snapshot', 'chain', 'covers a later write', [
    '{ ops, checks, tag }, {',
    '{ ops, checks: [], tag }, {',
  ]),
  mutation('CHAIN7 a write that may wait is recorded', 'transactions', 'waits for a prepared', [
    'outgoingOf(core).isPrompt(write.ops)',
    'true',
  ]),
  mutation('CHAIN6 a run misses a pending addition', 'transaction-reads', 'pending addition', [
    'link?.addition !== undefined',
    'false',
  ]),
  mutation('CHAIN6 a run that has read a pending write locks', 'transaction', 'pending addition', [
    "this.reads.chained === undefined ? 'exclusive' : undefined",
    "'exclusive'",
  ]),
  mutation('CHAIN4 a rejection without a reason is a refusal', 'attempt-end', 'without a reason', [
    'tx.refusal === undefined || ',
    '',
  ]),
  mutation('LINE4 the first run of a reader uses up its time', 'call', 'first run back', [
    'this.beganMs += this.runMs',
    '',
  ]),
])
