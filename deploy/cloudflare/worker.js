// Signalling, relay and witness, open to everyone. To admit only your users, see
// node_modules/harmonydb/docs/rooms/witness.md#admit-only-your-users
export { default, Room } from 'harmonydb/cloudflare'
