// The player of the scenarios for the Go client: one line of JSON for each command.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"weir"
)

type command struct {
	Op, OnFailure, Token, CaFile, Variable string
	Rule, Key, Reservation, Address        string
	URLs                                   []string
	DeadlineMs, MaxWaitMs, TimeoutMs       time.Duration
	Cost                                   *int
	Limits                                 []weir.Limit
	Descriptors                            map[string]string
	Usage, Freezes, IncludeBlocked         bool
	Keys                                   []json.RawMessage
	All                                    []command
	Costs                                  map[string]int
	Count, Rate                            int
	Call                                   *command
}

type result map[string]any

var (
	client *weir.Client
	files  []*os.File
)

func main() {
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var next command
		if err := input.Decode(&next); err == io.EOF {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		if err := output.Encode(resultOf(next)); err != nil {
			log.Fatal(err)
		}
	}
}

func resultOf(c command) result {
	line, err := play(c)
	var rejected *weir.RequestError
	switch {
	case errors.As(err, &rejected):
		return result{"error": rejected.Code}
	case errors.Is(err, context.DeadlineExceeded):
		return result{"error": "timeout"}
	case err != nil:
		return result{"error": err.Error()}
	}
	return line
}

func play(c command) (result, error) {
	ctx := context.Background()
	if c.TimeoutMs > 0 {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, c.TimeoutMs*time.Millisecond)
		defer cancel()
	}
	switch c.Op {
	case "create":
		return result{}, create(c)
	case "failures":
		return result{"count": client.FailureCount()}, nil
	case "check":
		return ask(ctx, c, client.Check, client.CheckAll)
	case "wait":
		return ask(ctx, c, client.Wait, client.WaitAll)
	case "reserve":
		return ask(ctx, c, client.Reserve, client.ReserveAll)
	case "settle":
		if c.Costs != nil {
			settled, err := client.SettleAll(ctx, c.Reservation, c.Costs)
			return state(settled.Answer), err
		}
		answer, err := client.Settle(ctx, c.Reservation, *c.Cost)
		return state(answer), err
	case "many":
		return many(c)
	case "load":
		return load(c), nil
	case "exhaust":
		for file, err := os.Open(os.DevNull); err == nil; file, err = os.Open(os.DevNull) {
			files = append(files, file)
		}
		return result{}, nil
	case "release":
		for _, file := range files {
			file.Close()
		}
		files = nil
		return result{}, nil
	case "usage":
		return readUsage(ctx, c)
	case "address":
		if key, ok := weir.AddressKey(c.Address); ok {
			return result{"key": key}, nil
		}
		return result{"key": nil}, nil
	}
	return nil, errors.New("unknown op " + c.Op)
}

func create(c command) (err error) {
	options := weir.Options{URLs: c.URLs, OnFailure: weir.FailureMode(c.OnFailure), Deadline: c.DeadlineMs * time.Millisecond, Token: c.Token}
	if err := os.Setenv("WEIR_URL", c.Variable); err != nil {
		return err
	}
	if c.CaFile != "" {
		authority, err := os.ReadFile(c.CaFile)
		if err != nil {
			return err
		}
		options.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
		options.TLS.RootCAs.AppendCertsFromPEM(authority)
	}
	if client != nil {
		client.Close()
	}
	client, err = weir.New(options)
	return err
}

func readUsage(ctx context.Context, c command) (result, error) {
	question := weir.UsageQuestion{Rule: c.Rule, IncludeBlocked: c.IncludeBlocked, Descriptors: c.Descriptors, Limits: c.Limits}
	for _, text := range c.Keys {
		var key weir.UsageKey
		if json.Unmarshal(text, &key.Key) != nil {
			if err := json.Unmarshal(text, &key); err != nil {
				return nil, err
			}
		}
		question.Keys = append(question.Keys, key)
	}
	read, err := client.Usage(ctx, question)
	if failure, ok := errors.AsType[*weir.Failure](err); ok {
		return result{"failure": failure.Code}, nil
	}
	keys := []result{}
	for _, key := range read {
		keys = append(keys, result{"key": key.Key, "tier": orNil(key.Tier), "usage": limits(key.Usage), "consistency": key.Consistency})
	}
	return result{"keys": keys}, err
}

func many(c command) (_ result, err error) {
	results := make([]result, c.Count)
	var started, ended sync.WaitGroup
	started.Add(c.Count)
	ended.Add(c.Count)
	for index := range results {
		go func() {
			defer ended.Done()
			started.Done()
			results[index] = resultOf(*c.Call)
		}()
	}
	if started.Wait(); c.Freezes {
		err = syscall.Kill(os.Getpid(), syscall.SIGSTOP)
	}
	ended.Wait()
	return result{"results": results}, err
}

func load(c command) result {
	results, first := make([]result, c.Count), time.Now()
	var ended sync.WaitGroup
	ended.Add(c.Count)
	for index := range results {
		cost := index + 1
		time.Sleep(time.Until(first.Add(time.Duration(cost) * time.Second / time.Duration(c.Rate))))
		go func() {
			defer ended.Done()
			start := time.Now()
			line := resultOf(command{Op: "check", Rule: c.Rule, Key: fmt.Sprint(c.Key, "-", cost), Cost: &cost})
			line["startMs"], line["endMs"] = start.UnixMilli(), time.Now().UnixMilli()
			results[index] = line
		}()
	}
	ended.Wait()
	return result{"results": results}
}

func ask(
	ctx context.Context, c command,
	one func(context.Context, weir.Check) (weir.Answer, error),
	all func(context.Context, weir.Request) (weir.Decision, error),
) (result, error) {
	steps := c.All
	if steps == nil {
		steps = []command{c}
	}
	request := weir.Request{Usage: c.Usage}
	for _, step := range steps {
		request.Checks = append(request.Checks, weir.Check{
			Rule: step.Rule, Key: step.Key, Cost: step.Cost, Descriptors: step.Descriptors, Limits: step.Limits,
			MaxWait: c.MaxWaitMs * time.Millisecond,
		})
	}
	if c.All == nil && !c.Usage {
		return decision(one(ctx, request.Checks[0]))
	}
	answer, err := all(ctx, request)
	line, err := decision(answer.Answer, err)
	var states []result
	for _, step := range answer.Steps {
		states = append(states, state(step))
	}
	line["steps"] = states
	if answer.Usage != nil {
		line["used"], line["usage"] = answer.Used, limits(answer.Usage)
	}
	return line, err
}

const timeLayout = "2006-01-02T15:04:05.000Z07:00"

func limits(usage []weir.LimitUsage) []result {
	if usage == nil {
		return nil
	}
	lines := []result{}
	for _, one := range usage {
		var previous any
		if ended := one.Previous; !ended.End.IsZero() {
			previous = result{"used": ended.Used, "start": ended.Start.Format(timeLayout), "end": ended.End.Format(timeLayout)}
		}
		lines = append(lines, result{
			"rule": one.Rule, "rate": one.Rate, "limit": one.Limit, "used": one.Used, "remaining": one.Remaining,
			"renews": one.Renews.Format(timeLayout), "assumed": orNil(one.Assumed), "granted": orNil(one.Granted), "previous": previous,
		})
	}
	return lines
}

func orNil[T comparable](value T) any {
	var zero T
	if value == zero {
		return nil
	}
	return value
}

func state(answer weir.Answer) result {
	switch {
	case answer.Failure != nil:
		return result{"failure": answer.Failure.Code}
	case answer.Reason == "":
		return result{}
	}
	return result{"remaining": answer.Remaining}
}

func decision(answer weir.Answer, err error) (result, error) {
	line := state(answer)
	line["allowed"], line["reason"], line["retryAfterMs"] = answer.Allowed, answer.Reason, answer.RetryAfter.Milliseconds()
	if answer.Header != nil {
		headers := map[string]string{}
		for name := range answer.Header {
			headers[strings.ToLower(name)] = answer.Header.Get(name)
		}
		line["headers"] = headers
	}
	if answer.Reservation != "" {
		line["reservation"] = answer.Reservation
	}
	return line, err
}
