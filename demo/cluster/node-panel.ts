/** Shows how to add a Node peer, with or without a signalling server. */
import { onPress, setAvailable, setText } from '../../integrations/devtools/dom.ts'
import { button, part } from '../page/parts.ts'
import type { Settings } from '../page/settings.ts'
import { addressWith } from './address.ts'
import { nodeCommand, ownSignalUrl } from './node-command.ts'

export interface NodePanel {
  /** @param signalUrl Undefined while no server answers. */
  update(signalUrl: string | undefined): void
}

export function createNodePanel(settings: Settings): NodePanel {
  const text = part('node-command', HTMLElement)
  const copied = part('copy-result', HTMLElement)

  async function copy(): Promise<void> {
    try {
      await navigator.clipboard.writeText(text.textContent ?? '')
      setText(copied, 'Copied.')
    } catch {
      getSelection()?.selectAllChildren(text)
      setText(copied, 'The browser refused. The command is selected, so you can copy it yourself.')
    }
  }

  onPress(button('copy-command'), () => void copy())
  return {
    update(signalUrl) {
      const command = nodeCommand(settings, signalUrl)
      if (command !== text.textContent) setText(copied, '')
      setText(text, command ?? 'This address has control characters, which are unsafe to paste. Start a new room.')
      setAvailable(button('copy-command'), command !== undefined)
      part('no-signaling', HTMLElement).hidden = signalUrl !== undefined
      part('own-signaling', HTMLAnchorElement).href = addressWith({ signal: ownSignalUrl })
    },
  }
}
