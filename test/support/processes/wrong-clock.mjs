// For `node --import`: the wall clock of the process is wrong by the milliseconds in a file.
import { readFileSync, watchFile } from 'node:fs'

const file = process.env.CLOCK_OFFSET_FILE
const read = () => Number(readFileSync(file, 'utf8'))
const rightNow = Date.now
let offsetMs = read()

watchFile(file, { interval: 50, persistent: false }, () => {
  offsetMs = read()
})
Date.now = () => rightNow() + offsetMs
