/** Runs the transcripts of the consensus core in this folder. */
import { testTranscripts } from '../blocks.ts'
import { RaftScript } from './script.ts'

testTranscripts(import.meta.dirname, () => new RaftScript())
