// The player of the scenarios for the Go client: one line of JSON for each command.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"io"
	"log"
	"os"
	"strings"
	"time"

	"weir"
)

type command struct {
	Op, OnFailure, Token, CaFile    string
	Rule, Key, Reservation, Address string
	URLs                            []string
	DeadlineMs, MaxWaitMs           time.Duration
	Cost                            *int
	Limits                          []weir.Limit
	Descriptors                     map[string]string
	Usage                           bool
	Keys                            []json.RawMessage
}

type result map[string]any

var client *weir.Client

func main() {
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var next command
		if err := input.Decode(&next); err == io.EOF {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		line, err := play(next)
		var rejected *weir.RequestError
		if errors.As(err, &rejected) {
			line = result{"error": rejected.Code}
		} else if err != nil {
			line = result{"error": err.Error()}
		}
		if err := output.Encode(line); err != nil {
			log.Fatal(err)
		}
	}
}

func play(c command) (result, error) {
	ctx := context.Background()
	check := weir.Check{Rule: c.Rule, Key: c.Key, Cost: c.Cost, Descriptors: c.Descriptors, Limits: c.Limits, MaxWait: c.MaxWaitMs * time.Millisecond}
	if c.Usage {
		switch c.Op {
		case "check":
			return withUsage(client.CheckWithUsage(ctx, check))
		case "wait":
			return withUsage(client.WaitWithUsage(ctx, check))
		case "reserve":
			return withUsage(client.ReserveWithUsage(ctx, check))
		}
	}
	switch c.Op {
	case "create":
		return result{}, create(c)
	case "check":
		return decision(client.Check(ctx, check))
	case "wait":
		return decision(client.Wait(ctx, check))
	case "reserve":
		return decision(client.Reserve(ctx, check))
	case "settle":
		answer, err := client.Settle(ctx, c.Reservation, *c.Cost)
		return state(answer), err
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
	question := weir.UsageQuestion{Rule: c.Rule, Descriptors: c.Descriptors, Limits: c.Limits}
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
	var failure *weir.Failure
	if errors.As(err, &failure) {
		return result{"failure": failure.Code}, nil
	}
	keys := []result{}
	for _, key := range read {
		keys = append(keys, result{"key": key.Key, "tier": orNil(key.Tier), "usage": limits(key.Usage), "consistency": key.Consistency})
	}
	return result{"keys": keys}, err
}

func withUsage(answer weir.AnswerWithUsage, err error) (result, error) {
	line, err := decision(answer.Answer, err)
	if answer.Usage != nil {
		line["used"], line["usage"] = answer.Used, limits(answer.Usage)
	}
	return line, err
}

func limits(usage []weir.LimitUsage) []result {
	if usage == nil {
		return nil
	}
	lines := []result{}
	for _, one := range usage {
		lines = append(lines, result{
			"rule": one.Rule, "rate": one.Rate, "limit": one.Limit, "used": one.Used, "remaining": one.Remaining,
			"renews": one.Renews.Format("2006-01-02T15:04:05.000Z07:00"), "assumed": orNil(one.Assumed),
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
