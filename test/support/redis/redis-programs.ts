import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { GoScript } from '../installation/go-script.ts'
import { PipPackage } from '../installation/pip-package.ts'
import { example } from '../manual/page-examples.ts'

/**
 * A program that uses a client of another project. It takes one token of the key that it is named
 * after, and then three more in a pipeline. It prints the four replies as JSON.
 */
export interface RedisProgram {
  readonly name: string
  /** Returns true, or why it cannot run. */
  install(): true | string
  /** Returns what it prints, errors included. */
  run(port: number, password: string): string
  /** Runs the example of the page for this client, and prints the first number of the reply. */
  runExample(port: number): string
  remove?(): void
}

const PAGE = 'docs/applications/redis.md'

const IOREDIS = `
const { Redis } = require(process.argv[1])
const [port, password] = process.argv.slice(2)
const redis = new Redis({ port: Number(port), password, connectionName: 'app' })
const words = ['ioredis', 15, 30, 60]
const run = async () => {
  const single = await redis.call('CL.THROTTLE', ...words)
  const pipeline = redis.pipeline()
  for (let at = 0; at < 2; at++) pipeline.call('CL.THROTTLE', ...words)
  const replies = await pipeline.exec()
  const transaction = await redis.multi().call('CL.THROTTLE', ...words).exec()
  console.log(JSON.stringify([single, ...[...replies, ...transaction].map(([, reply]) => reply)]))
  await redis.quit()
}
run()
`

const NODE_REDIS = `
const { createClient } = require(process.argv[1])
const [port, password] = process.argv.slice(2)
const words = ['CL.THROTTLE', 'node-redis', '15', '30', '60']
const run = async () => {
  const client = createClient({ url: \`redis://127.0.0.1:\${port}\`, password, RESP: 3, name: 'app' })
  await client.connect()
  const single = await client.sendCommand(words)
  const several = await Promise.all([client.sendCommand(words), client.sendCommand(words)])
  const transaction = await client.multi().addCommand(words).exec()
  console.log(JSON.stringify([single, ...several, ...transaction]))
  await client.close()
}
run()
`

const REDIS_PY = `
import json, redis, sys
client = redis.Redis(port=int(sys.argv[1]), password=sys.argv[2], client_name='app')
words = ['CL.THROTTLE', 'redis-py', 15, 30, 60]
replies = [client.execute_command(*words)]
pipeline = client.pipeline()
for _ in range(3):
    pipeline.execute_command(*words)
print(json.dumps(replies + pipeline.execute()))
`

const GO_REDIS = `package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"

	"github.com/redis/go-redis/v9"
)

func main() {
	var port, password string
	fmt.Scan(&port, &password)
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + port, Password: password, ClientName: "app"})
	ctx := context.Background()
	words := []any{"CL.THROTTLE", "go-redis", 15, 30, 60}
	single, err := client.Do(ctx, words...).Int64Slice()
	if err != nil {
		panic(err)
	}
	replies := [][]int64{single}
	commands, err := client.Pipelined(ctx, func(pipeline redis.Pipeliner) error {
		for range 3 {
			pipeline.Do(ctx, words...)
		}
		return nil
	})
	if err != nil {
		panic(err)
	}
	for _, command := range commands {
		reply, _ := command.(*redis.Cmd).Int64Slice()
		replies = append(replies, reply)
	}
	json.NewEncoder(os.Stdout).Encode(replies)
}
`

function outputOf(command: string, words: readonly string[]): string {
  const { stdout, stderr } = spawnSync(command, words, { encoding: 'utf8', timeout: 30_000 })
  return stdout + stderr
}

/** @param client The path of the client's package. */
function runNode(source: string, client: string, port: number, password: string): string {
  return outputOf(process.execPath, ['-e', source, client, `${port}`, password])
}

/** Runs an example for Node. It imports `name` from the package `client`. */
function runNodeExample(name: string, client: string, code: string, port: number): string {
  const source = `const { ${name} } = require(process.argv[1])
void (async () => {
${code.replace('6380', `${port}`)}
process.stdout.write(\`\${limited}\\n\`, () => process.exit())
})()`
  return runNode(source, client, port, '')
}

class NodeRedis implements RedisProgram {
  readonly name = 'node-redis'
  readonly #folder = mkdtempSync(join(tmpdir(), 'weir-npm-'))

  install(): true | string {
    writeFileSync(join(this.#folder, 'package.json'), '{}')
    const words = ['install', '--no-audit', '--no-fund', '--ignore-scripts', 'redis@6.4.0']
    const { status, stderr } = spawnSync('npm', words, { cwd: this.#folder, encoding: 'utf8' })
    return status === 0 || `npm could not install redis: ${stderr.trim().split('\n').at(-1)}`
  }

  run(port: number, password: string): string {
    return runNode(NODE_REDIS, join(this.#folder, 'node_modules/redis'), port, password)
  }

  runExample(port: number): string {
    const client = join(this.#folder, 'node_modules/redis')
    return runNodeExample('createClient', client, example(PAGE, 'js', '// node-redis'), port)
  }

  remove(): void {
    rmSync(this.#folder, { recursive: true })
  }
}

class RedisPy implements RedisProgram {
  readonly name = 'redis-py'
  readonly #package = new PipPackage('redis==8.2.1')

  install(): true | string {
    return this.#package.install()
  }

  run(port: number, password: string): string {
    return this.#python(REDIS_PY, `${port}`, password)
  }

  runExample(port: number): string {
    const code = example(PAGE, 'python').replace('6380', `${port}`)
    return this.#python(`import redis\n${code}print(limited)`)
  }

  #python(source: string, ...words: readonly string[]): string {
    const start = `import sys; sys.path.insert(0, sys.argv.pop(1))\n`
    return outputOf('python3', ['-c', start + source, this.#package.folder, ...words])
  }
}

const GO_MODULES = ['github.com/redis/go-redis/v9 v9.24.1']

class GoRedis implements RedisProgram {
  readonly name = 'go-redis'
  readonly #script = new GoScript(GO_REDIS, GO_MODULES)

  install(): true | string {
    return this.#script.build()
  }

  run(port: number, password: string): string {
    return this.#script.run(`${port} ${password}`).output
  }

  runExample(port: number): string {
    const source = `package main
import ("context"; "fmt"; "github.com/redis/go-redis/v9")
func main() {
ctx := context.Background()
${example(PAGE, 'go').replace('6380', `${port}`)}
if err != nil { panic(err) }
fmt.Println(reply[0])
}`
    const script = new GoScript(source, GO_MODULES)
    const built = script.build()
    const output = built === true ? script.run().output : built
    script.remove()
    return output
  }

  remove(): void {
    this.#script.remove()
  }
}

const ioredis: RedisProgram = {
  name: 'ioredis',
  install: () => true,
  run: (port, password) => runNode(IOREDIS, 'ioredis', port, password),
  runExample: (port) => runNodeExample('Redis', 'ioredis', example(PAGE, 'js', '// ioredis'), port),
}

export const REDIS_PROGRAMS: readonly RedisProgram[] = [
  ioredis,
  new NodeRedis(),
  new RedisPy(),
  new GoRedis(),
]
