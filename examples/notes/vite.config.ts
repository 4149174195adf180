import { harmonydb } from 'harmonydb/vite'
import { defineConfig } from 'vite'

const address = { host: '127.0.0.1', port: Number(process.env.PORT ?? 5171), strictPort: true }

export default defineConfig({
  plugins: [harmonydb({ signaling: true, witness: process.env.WITNESS !== 'off', serviceWorker: true })],
  server: address,
  preview: address,
})
