/** Runs npm for a test. It is the only program of the tests that may need another host. */
import { execFileSync } from 'node:child_process'

/** `jobs.mjs` keeps the certificates from all other processes. */
export function npmEnvironment(): NodeJS.ProcessEnv {
  const { HARMONYDB_TEST_CA_CERTS: certificates } = process.env
  return certificates === undefined ? process.env : { ...process.env, NODE_EXTRA_CA_CERTS: certificates }
}

/** Returns what npm has printed. */
export function npm(args: readonly string[], cwd: string): string {
  const env = npmEnvironment()
  return execFileSync('npm', [...args], { cwd, env, encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] })
}
