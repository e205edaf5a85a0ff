import { node } from './weir.js'

// Next.js finishes its requests, and then calls process.exit.
process.once('SIGTERM', () => {
  const { exit } = process
  process.exit = (code) => node.close().finally(() => exit(code))
})
