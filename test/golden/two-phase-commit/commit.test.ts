/** Runs the transcripts in this folder. */
import { describe } from 'vitest'
import { testTranscripts } from '../blocks.ts'
import { CommitScript } from './script.ts'

describe('transcripts of commits across spaces', () => {
  testTranscripts(import.meta.dirname, () => new CommitScript())
})
