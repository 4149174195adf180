/** Runs the transcripts in this folder. */
import { testTranscripts } from '../blocks.ts'
import { WitnessScript } from './script.ts'

testTranscripts(import.meta.dirname, () => new WitnessScript())
