/** How `serve` and `host` print what happens: as text, or as one JSON object for each event. */
import { inspect } from 'node:util'
import type { DatabaseEvent } from '../../src/index.ts'
import { forCommands } from './advice.ts'
import { describe } from './exit-status.ts'
import type { Output } from './output.ts'

export type Tell = (event: string, fields: Readonly<Record<string, unknown>>, lines: readonly string[]) => void

/** The process keeps running if standard output is closed. */
export function teller(json: boolean, output: Output): Tell {
  return (event, fields, lines) => {
    const { message } = fields
    // The error of a job is the app's own text.
    const worded = event === 'timerFailed' ? String : forCommands
    const advised = typeof message === 'string' && { message: worded(message) }
    // Messages may have several lines, and parts from others. None must look like an event.
    const texts = json
      ? [JSON.stringify({ event, ...fields, ...advised, time: new Date().toISOString() })]
      : lines.map(line => worded(line).replaceAll('\n', '\n    '))
    for (const text of texts) output.line(text).catch(() => {})
  }
}

export function tellEvent(event: DatabaseEvent, tell: Tell): void {
  switch (event.type) {
    case 'paused':
      return tell('paused', { code: event.code, message: event.message }, [`paused ${event.code}: ${event.message}`])
    case 'repaired':
      return tell('repaired', { message: event.message }, [`repaired: ${event.message}`])
    case 'signaling':
      return tell('signaling', { state: event.state, message: event.message }, [
        `signalling ${event.state}: ${event.message}`,
      ])
    case 'peerOutdated': {
      const { side, peer, message } = event
      return tell('peerOutdated', { side, peer, message }, [
        `${side === 'self' ? 'this peer' : `peer ${peer}`} is outdated: ${message}`,
      ])
    }
    case 'quorumMissing':
    case 'roomMoved':
    case 'quorumLost': {
      const { type, ...fields } = event
      return tell(type, fields, [`no quorum: ${event.message}`])
    }
    case 'member':
      return tell('member', { id: event.id, change: event.change }, [`member ${event.id} ${event.change}`])
    case 'error':
      return tell('error', { code: event.error.code, message: event.error.message }, [`error ${describe(event.error)}`])
    case 'duplicate': {
      const { collection, index } = event
      const ids = event.ids.map(id => inspect(id))
      return tell('duplicate', { collection, index, ids }, [
        `the index "${index}" of "${collection}" cannot be unique: ${ids.join(' and ')} have the same values`,
      ])
    }
    case 'timerFailed': {
      const { id, name, tries, isFinal, message } = event
      return tell('timerFailed', { id, name, tries, isFinal, message }, [`timer: ${message}`])
    }
    default: // shown by the status, or too frequent
  }
}
