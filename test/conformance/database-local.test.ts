/** The database's rules over a real peer in this realm. */
import { createDatabase } from '../../src/app/assembly/create-database.ts'
import { openPeer, peerSuites } from './peer-suites.ts'

peerSuites('a peer', async () => createDatabase(await openPeer()))
