import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface, type Interface } from 'node:readline'
import { findProgram } from '../../../bench/harness/program.ts'
import { stopProcess } from '../processes/real-node.ts'
import { examplesOf } from './page-examples.ts'

const PAGE = 'docs/applications/other-languages.md'
/** The nodes in the examples of the page. */
const EXAMPLE_NODES = ['127.0.0.1:8080', '10.0.0.2:8080']

export const TOKEN_IN_VARIABLE = 'the-token-in-the-variable-0123456789'

/** How to run the function that `docs/applications/other-languages.md` has for a language. */
export interface Language {
  readonly name: string
  /** The function, and an example of a call. */
  readonly blocks: readonly string[]
  /** The interpreter or compiler, the flag that prints its version, and its Debian package. */
  readonly program: readonly [name: string, versionFlag: string, debianPackage: string]
  /**
   * The files of a program that calls the function for each line of its input, and prints one line
   * each time: the result, or "error: " and the text. A line has the nodes, the rule, the key,
   * `fallback` and the token, separated by tabs. A key and a plan mean the call in the example.
   */
  files(code: string, example: string): Readonly<Record<string, string>>
  readonly build?: readonly string[]
  readonly run: readonly string[]
  readonly keepsConnections: boolean
}

export const php: Language = {
  name: 'PHP',
  blocks: examplesOf(PAGE, 'php'),
  program: ['php', '--version', 'php-cli'],
  files: (code, example) => ({
    'weir.php': `<?php\ndeclare(strict_types=1);\n${code}`,
    'main.php': `<?php
declare(strict_types=1);
error_reporting(E_ALL);
require 'weir.php';

function run_example(string $user, string $plan): int
{
    ${example}
    return $wait;
}

while (($line = fgets(STDIN)) !== false) {
    $words = explode("\\t", rtrim($line, "\\n"));
    try {
        if (count($words) === 2) {
            $result = run_example(...$words);
        } else {
            [$nodes, $rule, $key, $fallback, $token] = $words;
            $result = retry_after(explode(',', $nodes), $rule, $key, (int) $fallback, $token);
        }
    } catch (InvalidArgumentException $error) {
        $result = 'error: ' . $error->getMessage();
    }
    echo $result, "\\n";
}
`,
  }),
  // Many installations have this separator, for links in HTML.
  run: ['php', '-d', 'arg_separator.output="&amp;"', 'main.php'],
  keepsConnections: false,
}

export const java: Language = {
  name: 'Java',
  blocks: examplesOf(PAGE, 'java'),
  program: ['javac', '-version', 'openjdk-25-jdk-headless'],
  files: (code, example) => ({
    'Weir.java': code,
    'Main.java': `
import module java.base;

final class Main {
    static long runExample(String user, String plan) throws InterruptedException {
        ${example}
        return wait;
    }

    public static void main(String[] arguments) throws Exception {
        var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = lines.readLine()) != null; ) {
            var words = line.split("\\t", -1);
            try {
                System.out.println(words.length == 2
                    ? runExample(words[0], words[1])
                    : Weir.retryAfter(List.of(words[0].split(",")), words[1], words[2], Long.parseLong(words[3]), words[4], Map.of()));
            } catch (IllegalArgumentException error) {
                System.out.println("error: " + error.getMessage());
            }
        }
    }
}
`,
  }),
  build: ['javac', '-Xlint:all', '-Werror', 'Weir.java', 'Main.java'],
  run: ['java', '-cp', '.', 'Main'],
  keepsConnections: true,
}

export interface Question {
  readonly nodes: readonly string[]
  readonly rule: string
  readonly key: string
  readonly fallback: number
  readonly token?: string
}

/** The functions wait for 250 ms, and a node on a busy machine may need longer. */
function withLongTimeout(code: string): string {
  const longer = code.replace(/\b0\.25\b/, '2.5').replace(/\b250\b/g, '2500')
  if (longer === code) throw new Error('the function does not wait for 250 ms, as the page says')
  return longer
}

/** The function of the page in a running program, which can be called many times. */
export class PageFunction {
  log = ''
  readonly #language: Language
  readonly #folder = mkdtempSync(join(tmpdir(), 'weir-language-'))
  #process: ChildProcess | undefined
  #lines: Interface | undefined

  constructor(language: Language) {
    this.#language = language
  }

  /**
   * Returns true, or why there is no such program here.
   *
   * @param nodes Two addresses, which replace those in the example of the page.
   * @throws Error if the code of the page does not compile.
   */
  start(nodes: readonly string[]): true | string {
    const { name, blocks, program, files, build, run } = this.#language
    const found = findProgram(...program)
    if (found !== true) return found
    const [code, example, ...others] = blocks
    if (code === undefined || example === undefined || others.length > 0)
      throw new Error(`the section ${name} needs two blocks: a function and an example`)
    const ownExample = EXAMPLE_NODES.reduce(
      (text, address, index) => text.replace(address, nodes[index] ?? ''),
      example,
    )
    for (const [path, text] of Object.entries(files(withLongTimeout(code), ownExample))) {
      mkdirSync(join(this.#folder, path, '..'), { recursive: true })
      writeFileSync(join(this.#folder, path), text)
    }
    if (build !== undefined) this.#build(build)
    const [command = '', ...words] = run
    const child = spawn(command, words, {
      cwd: this.#folder,
      env: { ...process.env, WEIR_TOKEN: TOKEN_IN_VARIABLE },
    })
    child.stderr.on('data', (text) => {
      this.log += text
    })
    this.#process = child
    this.#lines = createInterface({ input: child.stdout })
    return true
  }

  /** Returns what the function returns, or "error: " and the text of the error. */
  ask({ nodes, rule, key, fallback, token = '' }: Question): Promise<string> {
    return this.#send([nodes.join(), rule, key, fallback, token].join('\t'))
  }

  /** Runs the example of the page. */
  runExample(user: string, plan: string): Promise<string> {
    return this.#send(`${user}\t${plan}`)
  }

  async stop(): Promise<void> {
    await stopProcess(this.#process, 'SIGKILL')
    rmSync(this.#folder, { recursive: true })
  }

  async #send(line: string): Promise<string> {
    if (this.#lines === undefined) throw new Error('the program does not run')
    const answer = once(this.#lines, 'line')
    this.#process?.stdin?.write(`${line}\n`)
    const [text] = await answer
    return text
  }

  #build([command = '', ...words]: readonly string[]): void {
    const { status, error, stderr } = spawnSync(command, words, {
      cwd: this.#folder,
      encoding: 'utf8',
    })
    if (status !== 0) throw new Error(`${command}: ${error?.message ?? stderr}`)
  }
}
