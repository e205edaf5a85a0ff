package weirtest_test

import (
	"context"
	"testing"
	"time"

	"weir"
	"weir/weirtest"
)

var ctx = context.Background()

func TestEachKeyHasItsTokensAndTheChecksAreRecorded(t *testing.T) {
	node := weirtest.NewNode(t, map[string]int{"api": 3})
	client := node.Client(weir.Closed)
	check := weir.Check{Rule: "api", Key: "ada", Cost: weir.Tokens(2), Descriptors: map[string]string{"plan": "pro"}, MaxWait: time.Minute}
	first, _ := client.Wait(ctx, check)
	second, _ := client.Wait(ctx, check)
	other, _ := client.Check(ctx, weir.Check{Rule: "api", Key: "bob"})
	if !first.Allowed || first.Remaining != 1 || second.Reason != "over_limit" || second.Header.Get("Retry-After") == "" || other.Remaining != 2 {
		t.Errorf("got %+v, %+v and %+v", first, second, other)
	}
	if checks := node.Checks(); len(checks) != 3 || *checks[1].Cost != 2 || checks[1].Descriptors["plan"] != "pro" || checks[2].Key != "bob" {
		t.Errorf("got %+v", checks)
	}
	if refunded, _ := client.Refund(ctx, check); refunded.Remaining != 3 {
		t.Errorf("got %+v", refunded)
	}
}

func TestSeveralRulesHaveOneVerdictAndAreSettledOnce(t *testing.T) {
	node := weirtest.NewNode(t, map[string]int{"requests": 1, "tokens": 100})
	client := node.Client(weir.Closed)
	request := weir.Request{Usage: true, Checks: []weir.Check{{Rule: "tokens", Key: "ada", Cost: weir.Tokens(40)}, {Rule: "requests", Key: "ada"}}}
	reserved, _ := client.ReserveAll(ctx, request)
	refused, _ := client.CheckAll(ctx, request)
	if reserved.Rule != "requests" || reserved.Usage[0].Used != 40 || refused.Allowed || !refused.Steps[0].Allowed || refused.Steps[1].Allowed {
		t.Errorf("got %+v and %+v", reserved, refused)
	}
	for _, cost := range []int{5, 9} {
		if _, err := client.SettleAll(ctx, reserved.Reservation, map[string]int{"tokens": cost}); err != nil {
			t.Fatal(err)
		}
	}
	keys, err := client.Usage(ctx, weir.UsageQuestion{Rule: "tokens", Keys: []weir.UsageKey{{Key: "ada"}}})
	if err != nil || keys[0].Usage[0].Used != 5 || node.Used("requests", "ada") != 1 {
		t.Errorf("got %+v, %v", keys, err)
	}
}

func TestItFailsOnRequestAndRejectsOtherRules(t *testing.T) {
	node := weirtest.NewNode(t, map[string]int{"api": 0})
	client := node.Client(weir.Open)
	for _, isFailing := range []bool{true, false} {
		node.SetFailing(isFailing)
		if answer, _ := client.Check(ctx, weir.Check{Rule: "api", Key: "ada"}); answer.Allowed != isFailing {
			t.Errorf("got %+v", answer)
		}
	}
	if answer, err := client.Check(ctx, weir.Check{Rule: "other"}); answer.Failure == nil || answer.Failure.Code != "unknown_rule" {
		t.Errorf("got %+v and %v", answer, err)
	}
}
