/** Runs npm for a test. It is the only program of the tests that may need another host. */
import { execFileSync } from 'node:child_process'

/** Returns what npm has printed. */
export function npm(args: readonly string[], cwd: string): string {
  // `run.mjs` keeps the certificates from all other processes.
  const { HARMONYDB_TEST_CA_CERTS: certificates } = process.env
  const env = certificates === undefined ? process.env : { ...process.env, NODE_EXTRA_CA_CERTS: certificates }
  return execFileSync('npm', [...args], { cwd, env, encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] })
}
