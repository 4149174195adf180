// Replaces the outdated pods of a cell or of three servers, each only while the other two have
// caught up. It uses the present context of kubectl, and can be stopped and started again at any
// time:
//
//   node deploy/roll.mjs [name of the StatefulSet]
import { execFileSync, spawnSync } from 'node:child_process'
import { setTimeout } from 'node:timers/promises'

const [name = 'harmonydb'] = process.argv.slice(2)
const kubectl = (...args) => execFileSync('kubectl', args, { encoding: 'utf8' })
const get = (...args) => JSON.parse(kubectl('get', '--output=json', ...args))
const isReady = ({ metadata, status }) =>
  metadata.deletionTimestamp === undefined &&
  status.conditions?.some(condition => condition.type === 'Ready' && condition.status === 'True')

const askReady = "fetch('http://127.0.0.1:8787/ready').then(answer => answer.text()).then(console.log)"

/** Once new rules are in use, a pod with the old ones is not ready for users. It still votes. */
function hasCaughtUp(pod) {
  if (isReady(pod)) return true
  if (pod.metadata.deletionTimestamp !== undefined) return false
  const asked = spawnSync('kubectl', ['exec', pod.metadata.name, '--', 'node', '-e', askReady], { timeout: 20_000 })
  return asked.status === 0 && asked.stdout.includes('"outdated":true')
}

/** Returns what it has done or waits for, or undefined at the end. */
function step() {
  const { metadata, spec, status } = get(`statefulset/${name}`)
  if (status.observedGeneration !== metadata.generation) return 'waiting for the controller'
  const labels = Object.entries(spec.selector.matchLabels).map(pair => pair.join('='))
  const pods = get('pods', `--selector=${labels}`).items
  const outdated = pods.filter(pod => pod.metadata.labels['controller-revision-hash'] !== status.updateRevision)
  const voting = pods.filter(pod => (outdated.includes(pod) ? hasCaughtUp(pod) : isReady(pod)))
  const missing = spec.replicas - voting.length
  const next = outdated.find(pod => missing === (voting.includes(pod) ? 0 : 1))?.metadata.name
  if (next !== undefined) return kubectl('delete', 'pod', next).trim()
  if (missing > 1) return `${missing} pods are not ready. If they cannot start, delete them yourself`
  return missing === 0 ? undefined : 'waiting until all pods are ready'
}

for (let said, news = step(); news !== undefined; said = news, news = step()) {
  if (news !== said) console.log(news)
  await setTimeout(2000)
}
console.log('all pods are up to date and ready')
