// An application for go-middleware.slow.test.ts. Its argument is a configuration in JSON. It prints its URL,
// logs to stderr, and ends with its input.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"weir"
)

type limit struct {
	weir.MiddlewareOptions
	weir.Check
	Path, OnMissingKey string
	MaxWaitMs          int64
}

var (
	config struct {
		URL, Address, AppAllows string
		ClientOnFailure         weir.FailureMode
		Limits                  []limit
	}
	// open counts the requests within the middleware, and held the handlers that wait for finish.
	runs, open, held atomic.Int64
	finish           = make(chan struct{})
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func (l limit) request(r *http.Request) weir.Request {
	check := l.Check
	check.Key, check.MaxWait = r.Header.Get("X-Key"), time.Duration(l.MaxWaitMs)*time.Millisecond
	if l.Path != "" && l.Path != r.URL.Path || check.Key == "" && l.OnMissingKey == "skip" {
		return weir.Request{}
	}
	return weir.Request{Checks: []weir.Check{check}}
}

type cancelKey struct{}

func handle(w http.ResponseWriter, r *http.Request) {
	runs.Add(1)
	if answer, ok := weir.AnswerOf(r.Context()); ok {
		w.Header().Set("X-Remaining", fmt.Sprint(answer.Remaining))
	}
	if origin := r.Header.Get("Origin"); origin != "" && origin == config.AppAllows {
		w.Header().Set("Access-Control-Allow-Origin", origin)
		w.Header().Set("Access-Control-Allow-Credentials", "true")
	}
	for _, step := range r.URL.Query()["do"] {
		switch step {
		case "work":
			held.Add(1)
			<-finish
			held.Add(-1)
		case "stream":
			fmt.Fprint(w, "part")
			w.(http.Flusher).Flush()
		case "hijack":
			connection, _, err := w.(http.Hijacker).Hijack()
			defer must(connection, err).Close()
		case "disconnect":
			<-r.Context().Done()
		case "cancel":
			r.Context().Value(cancelKey{}).(context.CancelFunc)()
		case "panic":
			panic("a defect")
		case "exit":
			runtime.Goexit()
		}
	}
	fmt.Fprint(w, "hello")
}

func main() {
	must(0, json.Unmarshal([]byte(os.Args[1]), &config))
	client := must(weir.New(weir.Options{URLs: []string{config.URL}, OnFailure: config.ClientOnFailure, Deadline: time.Minute}))
	var handler http.Handler = http.HandlerFunc(handle)
	for _, one := range slices.Backward(config.Limits) {
		handler = must(client.Middleware(one.MiddlewareOptions)).LimitAll(one.request)(handler)
	}
	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		r.RemoteAddr = config.Address
		open.Add(1)
		defer open.Add(-1)
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		handler.ServeHTTP(w, r.WithContext(context.WithValue(ctx, cancelKey{}, cancel)))
	})
	http.HandleFunc("/finish", func(http.ResponseWriter, *http.Request) { finish <- struct{}{} })
	http.HandleFunc("/state", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"runs":%d,"open":%d,"held":%d}`, runs.Load(), open.Load(), held.Load())
	})
	fmt.Println(httptest.NewServer(http.DefaultServeMux).URL)
	must(io.ReadAll(os.Stdin))
}
