/** Runs npm for a test. It is the only program of the tests that may need another host. */
import { execFileSync } from 'node:child_process'

/** Returns what npm has printed. */
export function npm(args: readonly string[], cwd: string): string {
  return execFileSync('npm', [...args], { cwd, encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] })
}
