/** The list of scenes. The manual links them by these ids. */

export const catalog = {
  partitions: { name: 'Partitions', question: 'Why is there no split brain?', source: 'src/engine/raft/election.ts' },
  reads: {
    name: 'Linearizable and local reads',
    question: 'Can a read be stale?',
    source: 'src/engine/raft/read-index.ts',
  },
  compaction: {
    name: 'Log compaction',
    question: 'How does a peer catch up once the log is cut?',
    source: 'src/engine/raft-group/snapshot/source.ts',
  },
  membership: {
    name: 'Joint consensus, leadership transfer',
    question: 'Who decides while the voters change?',
    source: 'src/engine/raft/configuration.ts',
  },
  wal: { name: 'Write-ahead log', question: 'What survives a power cut?', source: 'src/engine/storage/wal/wal.ts' },
  btree: { name: 'B+ tree', question: 'How does the tree grow?', source: 'src/engine/storage/btree/insertion.ts' },
  'buffer-pool': {
    name: 'Buffer pool',
    question: 'Which page leaves when memory is full?',
    source: 'src/engine/storage/buffer-pool/replacement.ts',
  },
  mvcc: {
    name: 'MVCC',
    question: 'When is an old version garbage?',
    source: 'src/engine/storage/mvcc/mvcc.ts',
  },
  filters: {
    name: 'Bloom filters, compression',
    question: 'How much work is the disk spared?',
    source: 'src/engine/storage/btree/bloom-filters.ts',
  },
  'two-phase-commit': {
    name: 'Two-phase commit',
    question: 'What if the coordinator dies?',
    source: 'src/engine/two-phase-commit/resolver.ts',
  },
} as const

export type SceneId = keyof typeof catalog

export const sceneIds = Object.keys(catalog) as SceneId[]
