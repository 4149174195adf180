/**
 * The text of --help beyond the options: the forms of keys and values, how a command finds its
 * data, examples, exit statuses.
 */
import { exitStatusHelp } from './exit-status.ts'

export const generalHelp = `
Examples:
  $ harmonydb put '["user",1]' '{"name":"Ada"}'
  $ harmonydb get '["user",1]'
  $ harmonydb scan --prefix user
  $ harmonydb init --room shop-42 --secret-file secret.txt
  $ harmonydb serve --room shop-42 --secret-file secret.txt

Keys:
  A key is a JSON array of parts, '["user",1]', or a plain string, which is a key with one part: user is ["user"].
  Parts are strings, numbers, true and false, {"$bigint":"123"} and {"$bytes":"base64"}.
  A key or value that begins with - goes last, after --: harmonydb delete --dir ./data -- -V1StGXR8

Values:
  JSON, or a plain string if it cannot be mistaken for JSON. Integers beyond 2^53 become bigints. Types that JSON lacks are written as an object with one name:
  {"$bigint":"123"}  {"$bytes":"base64"}  {"$date":"2026-11-23T00:00:00Z"}  {"$number":"NaN"}  {"$undefined":true}
  {"$map":[[key,value],...]}  {"$set":[...]}  {"$typed":["Float32Array","base64"]}  {"$buffer":"base64"}  {"$dataview":"base64"}
  {"$blob":{"type":"image/png","bytes":"base64"}}  {"$file":{"name":"a.png","lastModified":0,"type":"image/png","bytes":"base64"}}
  $date takes milliseconds, an ISO day, or an ISO time with Z or an offset.
  An object that looks like one of these is written {"$object":[["$set",[...]]]}.

Documents:
  With --collection, get, put, delete and scan work on documents. An id is a plain string, or JSON such as 42.
  In --where, and in a query of inspect, a date is {"$date":"2026-11-23T00:00:00Z"}, and several values are {"anyOf":["a","b"]}.
  Writes keep all indexes and totals right. A schema checks them only with --rules.

Where:
  Commands use the peer that \`harmonydb serve\` runs on the directory, or open the directory themselves if none is running.
  Reads are linearizable by default. If the peer's cluster has other voters, they need a running \`serve\` that reaches a majority;
  --consistency local works without one.
  With --room, they use that room of the host that runs on the directory.

Secrets:
  Pass a room's secret in HARMONYDB_SECRET or --secret-file: other users of the machine can read the command line of a process.

${exitStatusHelp}`

const examples: Readonly<Record<string, readonly string[]>> = {
  init: ['$ harmonydb init --dir ./data --room shop-42 --secret-file ./secret'],
  serve: [
    '$ harmonydb serve --dir ./data --port 8787',
    '$ HARMONYDB_SECRET=... harmonydb serve --room shop-42 --host 0.0.0.0',
    '$ harmonydb serve --room shop-42 --secret-file ./secret --signaling ws://10.0.0.7:8787',
    '$ harmonydb serve --room shop-42 --secret-file ./secret --rules rules.js --web ./public',
  ],
  host: [
    '$ harmonydb host --dir ./rooms --rules rules.ts --host-key-file host.key',
    '$ HARMONYDB_HOST_KEY=... harmonydb host --rules rules.ts --path /db --web ./public --room-bytes 50MB',
    '$ harmonydb host --rules rules.ts --host 0.0.0.0 --cell http://a:8787,http://b:8787,http://c:8787 --backup s3://bucket/app',
  ],
  'host-key': ['$ harmonydb host-key host.key', '$ harmonydb host-key'],
  rooms: [
    '$ harmonydb rooms list --dir ./rooms',
    '$ harmonydb rooms create acme.hall',
    '$ harmonydb scan --room acme.hall',
  ],
  'rooms list': ['$ harmonydb rooms list --prefix acme. --json'],
  'rooms get': ['$ harmonydb rooms get acme.hall'],
  'rooms create': ['$ harmonydb rooms create acme.hall --user login:ada --bytes 50MB --label plan=free'],
  'rooms update': ['$ harmonydb rooms update acme.hall --bytes 1GiB --links default --remove-label plan'],
  'rooms delete': ['$ harmonydb rooms delete acme.hall'],
  'rooms take-over-backup': ['$ harmonydb rooms take-over-backup --dir ./rooms'],
  'rooms rebuild-register': ['$ harmonydb rooms rebuild-register --host-key-file host.key'],
  'rooms verify-backup': ['$ harmonydb rooms verify-backup', '$ harmonydb rooms verify-backup acme.hall --json'],
  'rooms restore': [
    '$ harmonydb rooms restore acme.hall --at 2026-11-23T14:00:00Z --as acme.hall-2',
    '$ harmonydb rooms restore acme.hall --at 2026-11-23T14:00:00Z --replace',
  ],
  invite: [
    '$ harmonydb invite --sub ada --for 2h',
    '$ harmonydb invite --sub ada --claims \'{"table":4}\' --room shop-42',
  ],
  explain: ['$ harmonydb rules explain rules.js --as invite:ada put \'["seat",1]\' ada'],
  revoke: ['$ harmonydb revoke invite:ada --dir ./data'],
  signal: [
    '$ harmonydb signal --host 0.0.0.0 --port 8787',
    '$ harmonydb signal --trust-proxy loopback --relay-bytes-per-second-max 500000',
    '$ harmonydb signal --witness-dir ./witness --witness-total-bytes-max 20GiB',
  ],
  witness: ['$ harmonydb witness list --dir ./witness'],
  'witness list': ['$ harmonydb witness list --dir ./witness --json'],
  'witness delete': ['$ harmonydb witness delete 5f0c9a7e41d2b3688c1e07a9d4f2b615 --dir ./witness'],
  'witness backup': ['$ harmonydb witness backup witness.backup --dir ./witness'],
  'witness restore': ['$ harmonydb witness restore witness.backup --dir ./restored'],
  doctor: [
    '$ harmonydb doctor wss://app.example/signal',
    '$ harmonydb doctor wss://app.example/signal --room shop-42 --secret-file ./secret',
  ],
  get: [
    '$ harmonydb get \'["user",1]\'',
    '$ harmonydb get config --dir ./data --consistency local',
    '$ harmonydb get picture --raw > picture.png',
    '$ harmonydb get config --at 0000000000002b',
    '$ harmonydb get n1 --collection notes',
  ],
  history: ['$ harmonydb history \'["user",1]\'', '$ harmonydb history config --limit 1 --json'],
  add: ['$ harmonydb add visits 1', '$ harmonydb add \'["stock","lamp"]\' -1 --min 0'],
  put: [
    '$ harmonydb put \'["user",1]\' \'{"name":"Ada"}\'',
    '$ harmonydb put zip 01234 --string',
    '$ harmonydb put config - --if-absent < config.json',
    '$ harmonydb put \'{"id":"n1","title":"Milk"}\' --collection notes --rules rules.ts',
  ],
  delete: ['$ harmonydb delete \'["user",1]\'', '$ harmonydb delete lock --if-version 0000000000002b'],
  scan: [
    '$ harmonydb scan --prefix user --limit 10',
    '$ harmonydb scan --start \'["at",100]\' --end \'["at",200]\' --reverse',
    '$ harmonydb scan --json > all.jsonl',
    '$ harmonydb scan --collection notes --where \'{"done":false}\'',
    '$ harmonydb scan --collection notes --where \'{"at":{"gte":{"$date":"2026-11-23"}},"slug":{"anyOf":["a","b"]}}\'',
    '$ harmonydb scan --collection notes --order-by \'{"at":"desc"}\' --offset 40 --limit 20',
    '$ harmonydb scan --collection notes --query \'{"where":{"done":false},"orderBy":"at"}\' --explain',
  ],
  import: [
    '$ harmonydb import cities.jsonl',
    '$ harmonydb import people.csv --key country --key id --prefix person',
    '$ harmonydb import prices.csv --key id --typed --decimal comma',
    '$ harmonydb import people.csv --collection people --rules rules.ts',
    '$ harmonydb import people.csv --collection people --key id --typed --type born=date',
    '$ harmonydb import survey.csv --collection answers --key id --typed --null NA --pad-rows',
    '$ harmonydb import mongoexport.json --collection people --key _id',
    '$ harmonydb scan --json | harmonydb import - --dir ./copy',
  ],
  backup: [
    '$ harmonydb backup monday.backup --dir ./data',
    '$ harmonydb backup all.jsonl.gz',
    '$ harmonydb backup --dir ./data | ssh other "cat > monday.backup"',
  ],
  restore: ['$ harmonydb restore monday.backup --dir ./copy', '$ harmonydb restore monday.backup --replace --json'],
  prepared: ['$ harmonydb prepared', '$ harmonydb prepared rollback order-17 --dir ./data'],
  timers: [
    '$ harmonydb timers --room acme.hall --state failed',
    '$ harmonydb timers retry "hold 12" --room acme.hall',
    '$ harmonydb timers resume --dir ./data',
  ],
  shell: [
    '$ harmonydb shell --dir ./data',
    `$ echo "await db.get('a')" | harmonydb shell --dir ./data`,
    '$ echo "await collection.count()" | harmonydb shell --collection notes',
  ],
  inspect: [
    '$ harmonydb inspect --dir ./data',
    '$ harmonydb inspect --dir ./rooms --rules rules.ts',
    '$ harmonydb inspect --room acme.hall --port 8790',
  ],
  status: ['$ harmonydb status --dir ./data', '$ harmonydb status --json'],
  members: ['$ harmonydb members --dir ./data', '$ harmonydb members remove 84a7e7d406eea3b59cb5184535023383'],
  compact: ['$ harmonydb compact --dir ./data'],
  bench: ['$ harmonydb bench', '$ harmonydb bench --dir /var/lib --seconds 5 --json'],
  check: [
    '$ harmonydb check calls.jsonl',
    '$ harmonydb check --model list-append --level serializable transactions.jsonl --json',
  ],
  simulate: [
    '$ harmonydb simulate --seeds 1000',
    '$ harmonydb simulate --seed 17 --trace trace.jsonl --history history.jsonl',
    '$ harmonydb simulate --seed 17 --diagram run.html --diagram-from 12.5 --diagram-for 1',
    '$ harmonydb simulate --schedule plan.json --shrink',
    '$ harmonydb simulate --workload all --seeds 100',
    '$ harmonydb simulate --workload list-append --isolation snapshot --seed 17 --history txn.jsonl',
  ],
  recover: ['$ harmonydb recover ./data', '$ harmonydb recover ./data --yes --json'],
  verify: ['$ harmonydb verify ./data', '$ harmonydb verify ./data --json', '$ harmonydb verify monday.backup'],
}

export const checkHelp = `
A history has one JSON object per line, in the order of the events:
  {"client":0,"type":"invoke",...}   before a call
  {"client":0,"type":"ok",...}       after it, with its result; "fail": it had no effect; "info": its outcome is unknown
A client has one call at a time. A call without an end counts as "info". "time" is optional and ignored: the order of lines counts.

Models, with the fields of "invoke" and, after ->, of "ok":
  key-value    linearizable per key: "op":"get","key" -> "value" (absent: no such key);  "op":"put","key","value";
               "op":"delete","key";  "op":"cas","key","expected","value" -> "applied";  "op":"add","key","by" -> "value" (optional)
  list-append  transactions at a level: "txn":[["append",key,element],["read",key]] -> "txn":[["append",key,element],["read",key,[...]]]
  bank         the total never changes: "op":"transfer";  "op":"read" -> "value":{"account":number}
  set          no added element is lost: "op":"add","value";  "op":"read" -> "value":[...]
  counter      within the sum of the additions: "op":"add","by";  "op":"read" -> "value":number

Levels, each with the anomalies that it forbids in addition to those above it:
  read-committed       G0, G1a, G1b, G1c, garbage, duplicate, internal, incompatible-order
  snapshot             lost-update, G-single, G-nonadjacent
  serializable         G2-item
  strict-serializable  the same cycles with real-time edges (-realtime)`

/** The examples of one command. */
export function examplesOf(name: string): string {
  const lines = examples[name]
  return lines === undefined ? '' : `\nExamples:\n${lines.map(line => `  ${line}`).join('\n')}`
}
