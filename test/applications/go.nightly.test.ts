import { cpSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { buildWithWeir, WITHOUT_GO } from '../clients/go-module.ts'
import { example } from '../support/manual/page-examples.ts'
import { clusterOfTest } from '../support/processes/test-clusters.ts'
import { repository } from '../support/repository-copy.ts'
import { folderOfTest } from '../support/temporary-folder.ts'
import { testApplication } from './harness.ts'
import { runIn } from './install.ts'

const docs = 'docs/applications/go.md'
const source = 'test/applications/go/main.go'

testApplication({
  name: 'Go',
  docs,
  source,
  prepare: (folder) => buildWithWeir(folder),
  command: (folder) => [join(folder, 'program')],
  isAsync: true,
  skip: WITHOUT_GO,
})

test('the module installs from a git URL', async ({ skip }) => {
  skip(WITHOUT_GO !== undefined, WITHOUT_GO)
  const { folder, write } = folderOfTest()
  const origin = join(folder, 'server/weir')
  cpSync(join(repository, 'clients/go'), join(origin, 'clients/go'), { recursive: true })
  const git = (...words: string[]) =>
    runIn(origin, ['git', '-c', 'user.name=test', '-c', 'user.email=test@example.test', ...words])
  await git('init', '--initial-branch', 'main')
  await git('add', '.')
  await git('commit', '--message', 'Add the module')
  const application = join(folder, 'application')
  cpSync(join(repository, source), join(application, 'main.go'))
  // Git reads the folder in the place of the URL, and opens no connection.
  const gitConfig = write(
    'gitconfig',
    `[url "file://${folder}/server/"]
insteadOf = https://example.test/
[protocol]
allow = never
[protocol "file"]
allow = always
`,
  )

  await buildWithWeir(application, 'example.test/weir', {
    GOPRIVATE: 'example.test',
    GOMODCACHE: join(folder, 'modules'),
    GOFLAGS: '-modcacherw',
    GIT_CONFIG_GLOBAL: gitConfig,
  })
  expect(readFileSync(join(application, 'go.mod'), 'utf8')).toMatch(/clients\/go v0\.0\.0-\d{14}-/)
})

const RULES = `version: 1
rules:
  - { name: per-user, limits: [{ rate: 25/d }] }
  - { name: tokens, limits: [{ rate: 10000/d }] }
`

/** Calls the functions of the page, and prints their results. */
const CALLER = `package main
import ("context"; "errors"; "fmt"; "net/http"; "net/http/httptest"; "os"; "time"; "weir")

func main() {
	client, err := weir.New(weir.Options{URLs: os.Args[1:], OnFailure: weir.Closed, Deadline: time.Minute})
	if err != nil {
		panic(err)
	}
	exports := limitExports(client, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	for _, key := range []string{"a", "a", "a", "b"} {
		request, response := httptest.NewRequest("GET", "/", nil), httptest.NewRecorder()
		request.Header.Set("X-Api-Key", key)
		exports.ServeHTTP(response, request)
		fmt.Println(response.Code)
	}
	for _, tokens := range []int{100, 100, 6000, 100} {
		fmt.Println(answerPrompt(context.Background(), client, "ada", func() int { return tokens }))
	}
}`

test('the functions of the page limit by API key, and settle the real cost', async ({ skip }) => {
  skip(WITHOUT_GO !== undefined, WITHOUT_GO)
  const { folder, write } = folderOfTest()
  const functions = [
    example(docs, 'go', 'func limitExports'),
    example(docs, 'go', 'func answerPrompt'),
  ]
  write('main.go', [CALLER, ...functions].join('\n'))
  await buildWithWeir(folder)
  const { url } = (await clusterOfTest(1, RULES)).named('n1')
  const lines = (await runIn(folder, [join(folder, 'program'), url])).trim().split('\n')
  expect(lines.slice(0, 4)).toEqual(['200', '200', '429', '200'])
  expect(lines.slice(4)).toEqual(['<nil>', '<nil>', '<nil>', expect.stringMatching(/^retry in /)])
})
