/**
 * `.serve.json` in the directory of a peer, `.host.json` in that of a host, and `.witness.json` in
 * that of a witness: the address and token of the control channel of the running process. Only its
 * owner can read it.
 *
 * Format: {"pid": number, "url": "ws://…/control", "token": 64 hex digits}. It is written under
 * another name and renamed. A process that was killed leaves it behind, so nothing, or another
 * program, may listen at that address.
 */
import { randomBytes } from 'node:crypto'
import { readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { renameDurably } from '../storage/durable-rename.ts'
import type { ControlAddress } from './client.ts'

export const serveFile = '.serve.json'
export const hostFile = '.host.json'
export const witnessFile = '.witness.json'
const fileBytesMax = 4096

export interface ServeFile extends ControlAddress {
  readonly pid: number
}

export const newToken = (): string => randomBytes(32).toString('hex')

/** @returns Removes the file, unless another process has replaced it. Never rejects. */
export async function announceControl(
  dir: string,
  name: string,
  address: ControlAddress,
): Promise<() => Promise<void>> {
  const temporary = join(dir, `${name}.${process.pid}`)
  await writeFile(temporary, `${JSON.stringify({ pid: process.pid, ...address })}\n`, { mode: 0o600, flush: true })
  renameDurably(temporary, join(dir, name))
  return async () => {
    if ((await readAddressFile(dir, name))?.token === address.token) await rm(join(dir, name)).catch(() => {})
  }
}

/** Undefined if the file is missing or malformed. */
export async function readAddressFile(dir: string, name: string): Promise<ServeFile | undefined> {
  try {
    return decodeServeFile(await readFile(join(dir, name), 'utf8'))
  } catch {
    return undefined
  }
}

export function decodeServeFile(text: string): ServeFile | undefined {
  if (text.length > fileBytesMax) return undefined
  try {
    const { pid, url, token } = JSON.parse(text) as Record<string, unknown>
    if (!Number.isSafeInteger(pid) || typeof url !== 'string' || typeof token !== 'string') return undefined
    // The token becomes part of a header.
    if (!/^[0-9a-f]{64}$/.test(token) || !/^ws:\/\/[^\s/]+\/control$/.test(url)) return undefined
    return { pid: pid as number, url, token }
  } catch {
    return undefined
  }
}
