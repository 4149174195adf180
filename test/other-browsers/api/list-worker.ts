/** Writes the list of slots until it is terminated. */
import { writeMain } from '../../../platform/browser/tabs/list.ts'

async function keepWriting(): Promise<void> {
  for (;;) {
    await writeMain('notes', { slot: 0, generation: 'first', leaves: 0 })
    postMessage('written')
  }
}

void keepWriting()
