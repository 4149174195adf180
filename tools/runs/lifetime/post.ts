/**
 * The post of the simulated app, which all users like and tag with operators. Each like also counts
 * under its own number, so that the oracle has a register for it, whose value must be 1.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import type { MigrationStep } from '../../../src/api/types.ts'
import { arrayRemove, arrayUnion, increment, patch } from '../../../src/index.ts'
import type { Values } from './oracle/history.ts'
import type { Fields } from './releases.ts'
import { declared, numbered, picked, renames, type Versions } from './versions.ts'

export const postId = 'p'

interface Post {
  readonly id?: string
  readonly likes?: number
  readonly tags?: readonly number[]
  readonly counts?: Readonly<Record<string, number>>
}

const names = ['likes', 'tags', 'counts']

function validate(versions: Versions, input: unknown): StandardSchemaV1.Result<unknown> {
  const { id, likes = 0, tags = [], counts = {} } = picked(versions, input, names) as Post
  const isValid =
    typeof id === 'string' && Array.isArray(tags) && [likes, ...tags, ...Object.values(counts)].every(Number.isInteger)
  return isValid ? { value: numbered(versions, { id, likes, tags, counts }) } : { issues: [{ message: 'invalid' }] }
}

/** Its migrations only rename, so they excuse no refusal. */
export const postsCollection = (versions: Versions, keep: MigrationStep) => ({
  schema: { '~standard': { version: 1, vendor: 'harmonydb', validate: (input: unknown) => validate(versions, input) } },
  key: 'id',
  ...declared(versions, version => [...renames(versions, version, names), keep]),
})

export const like = (edit: number) => ({
  text: 'like',
  change: { likes: increment(1), tags: arrayUnion(edit), counts: patch({ [edit]: increment(1) }) },
  writes: { [`p${edit}.like`]: 1, [`p${edit}.tag`]: 1 },
})

export const untag = (tag: number) => ({
  text: `removal of the tag ${tag}`,
  change: { tags: arrayRemove(tag) },
  writes: { [`p${tag}.tag`]: undefined },
})

export function valuesOfPost(versions: Versions, [post = {}]: readonly Fields[] = []): Values {
  const { likes = 0, tags = [], counts = {} } = picked(versions, post, names) as Post
  const values: Record<string, number> = {}
  for (const [edit, count] of Object.entries(counts)) values[`p${edit}.like`] = count
  for (const tag of tags) values[`p${tag}.tag`] = (values[`p${tag}.tag`] ?? 0) + 1
  if (likes !== Object.keys(counts).length) values['a wrong number of likes'] = likes
  return values
}
