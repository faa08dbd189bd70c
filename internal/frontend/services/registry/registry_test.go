package registry

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

type door func(context.Context, *msg.Request) msg.Reply

func (d door) Do(ctx context.Context, r *msg.Request) msg.Reply { return d(ctx, r) }

func deployment(id, uri, handler string) *Deployment {
	return &Deployment{ID: id, URI: uri, Services: map[string]map[string]*Handler{"S": {handler: {Sort: 1}}}}
}

func TestAddressKeepsItsIDAndChangesOnlyByForce(t *testing.T) {
	var state msg.Snapshot
	withHeader := deployment("3", "a", "h")
	withHeader.Headers = map[string]string{"k": "v"}
	for i, row := range []struct {
		change       Change
		want, newest string
	}{
		{Change{Deployment: deployment("1", "a", "h")}, `{"id":"1","existed":false}`, "1"},
		{Change{Deployment: deployment("2", "b", "h")}, `{"id":"2","existed":false}`, "2"},
		{Change{Deployment: deployment("3", "a", "h")}, `{"id":"1","existed":true}`, "2"},
		{Change{Deployment: deployment("3", "a", "other")}, msg.CodeConflict, "2"},
		{Change{Deployment: withHeader}, msg.CodeConflict, "2"},
		{Change{Deployment: deployment("3", "c", strings.Repeat("h", TableBytesMax))}, msg.CodePayloadTooLarge, "2"},
		{Change{Deployment: deployment("3", "a", "other"), Force: true}, `{"id":"1","existed":true}`, "1"},
		{Change{ID: "1"}, `{"id":"1","existed":true}`, "2"},
		{Change{ID: "1"}, msg.CodeNotFound, "2"},
	} {
		o := Turn(&msg.Turn{State: state, Message: &msg.Message{Payload: payloadOf(row.change)}})
		got := o.Fault + string(o.Output.Body)
		if o.Err != nil {
			got = o.Err.Code
		} else if o.Root != nil {
			state.Root = *o.Root
		}
		table, _ := tableOf(&state)
		if d, _ := table.Find("", "S", ""); got != row.want || d.ID != row.newest {
			t.Errorf("change %d: %s, and the newest is %s; want %s and %s", i, got, d.ID, row.want, row.newest)
		}
	}
}

func tableAt(version msg.Index) msg.Reply {
	return msg.Reply{Found: true, Version: version, State: &msg.Snapshot{Root: payloadOf(Table{Deployments: []*Deployment{deployment(fmt.Sprint(version), "a", "h")}})}}
}

func TestFollowerOutlastsErrorsAndNeverGoesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		replies := make(chan msg.Reply)
		f := NewFollower(door(func(ctx context.Context, r *msg.Request) msg.Reply {
			if !r.Wait {
				return tableAt(5)
			}
			select {
			case reply := <-replies:
				return reply
			case <-ctx.Done():
				return msg.Reply{Err: msg.Errorf(msg.CodeCancelled, "ended")}
			}
		}))
		go f.Run(t.Context())
		for i, reply := range []msg.Reply{{Err: msg.Errorf(msg.CodeUnavailable, "no owner")}, tableAt(3), tableAt(7), {Version: 7}, {}} {
			replies <- reply
			time.Sleep(2 * watchTime)
			if d, _, err := f.Find(t.Context(), "", "S", "h"); err != nil || d.ID != "55777"[i:i+1] {
				t.Errorf("after reply %d: %+v, %v", i, d, err)
			}
		}
		if _, _, err := f.Find(t.Context(), "5", "S", "h"); err == nil || err.Code != msg.CodeNotFound {
			t.Errorf("a removed deployment: %v", err)
		}
	})
}

func manifestOf(services string) string {
	return `{"protocolMode":"BIDI_STREAM","minProtocolVersion":5,"maxProtocolVersion":9,"services":[` + services + `]}`
}

// The text is also the stored form.
func TestOptionsOfAHandlerWinOverThoseOfItsService(t *testing.T) {
	var d Deployment
	err := d.ReadManifest([]byte(manifestOf(`{"name":"S","ty":"VIRTUAL_OBJECT","ingressPrivate":true,"enableLazyState":true,"inactivityTimeout":2,
		"retryPolicyOnMaxAttempts":"KILL","retryPolicyMaxAttempts":3,"journalRetention":1000,"handlers":[{"name":"a","ty":null},
		{"name":"b","ty":"SHARED","output":{"setContentTypeIfEmpty":true},"ingressPrivate":false,"inactivityTimeout":0,"abortTimeout":4,"retryPolicyMaxAttempts":0,
		"retryPolicyOnMaxAttempts":"PAUSE","retryPolicyInitialInterval":0,"retryPolicyMaxInterval":5,"retryPolicyExponentiationFactor":1.5}]}`)), time.Second)
	const want = `{"id":"","uri":"","streams":true,"protocol":7,"offered":[5,9],"services":{"S":{` +
		`"a":{"sort":2,"private":true,"lazy":true,"content_type":"application/json","inactivity":2000000,"attempts_max":3,"kill":true,` +
		`"journal_retention":1000000000,"kill_by":"handler"},` +
		`"b":{"sort":3,"lazy":true,"types_empty":true,"inactivity":0,"abort":4000000,"retry_first":1000000,"retry_max":5000000,"retry_factor":1.5,"attempts_max":1,` +
		`"journal_retention":1000000000,"kill_by":"handler"}}},"complete":true}`
	if got := string(payloadOf(d).Body); err != nil || got != want {
		t.Errorf("%v\n got %s\nwant %s", err, got, want)
	}
}

func TestBadManifestsAreRefused(t *testing.T) {
	for _, row := range [][2]string{
		{"no manifest", `<html>`},
		{"protocols 1 to 4", `{"minProtocolVersion":1,"maxProtocolVersion":4}`},
		{"protocols 8 to 9", `{"minProtocolVersion":8,"maxProtocolVersion":9}`},
		{"unique name", manifestOf(`{"name":"a/b"}`)},
		{"unique name", manifestOf(`{"name":"topic:a"}`)},
		{"unique name", manifestOf(`{"name":"S"},{"name":"S"}`)},
		{"unique name", manifestOf(`{"name":"S","ty":"SERVICE","handlers":[{"name":".."}]}`)},
		{"the type", manifestOf(`{"name":"S","ty":"SERVICE","handlers":[{"name":"a","ty":"EXCLUSIVE"}]}`)},
		{"the type", manifestOf(`{"name":"S","ty":"WORKFLOW","handlers":[{"name":"a"},{"name":"b"}]}`)},
		{"--services-retention", manifestOf(`{"name":"S","ty":"SERVICE","idempotencyRetention":1001,"handlers":[{"name":"a"}]}`)},
		{"--services-retention", manifestOf(`{"name":"S","ty":"WORKFLOW","handlers":[{"name":"a","workflowCompletionRetention":18446744073709551615}]}`)},
	} {
		if err := new(Deployment).ReadManifest([]byte(row[1]), time.Second); !strings.Contains(fmt.Sprint(err), row[0]) {
			t.Errorf("%s: %v, want %q", row[1], err, row[0])
		}
	}
}

func TestDeploymentOfAnEarlierReleaseIsRegisteredAgainWithoutAChange(t *testing.T) {
	var d Deployment
	if err := d.ReadManifest([]byte(manifestOf(`{"name":"S","ty":"SERVICE","idempotencyRetention":5,"handlers":[{"name":"a"}]}`)), time.Second); err != nil {
		t.Fatal(err)
	}
	old, handler := d, *d.Services["S"]["a"]
	handler.Contract = Contract{}
	old.Services = map[string]map[string]*Handler{"S": {"a": &handler}}
	for _, old.Complete = range []bool{false, true} {
		table := &Table{Deployments: []*Deployment{&old}}
		if next, _, err := table.With(Change{Deployment: &d}); (err != nil) != old.Complete || err == nil && next != table {
			t.Errorf("with a stored contract %t: got %v, %v", old.Complete, next, err)
		}
	}
	handler.Contract = d.Services["S"]["a"].Contract
	handler.KillBy = ""
	if _, _, err := (&Table{Deployments: []*Deployment{&old}}).With(Change{Deployment: &d}); err != nil {
		t.Errorf("with a contract that lacks KillBy: %v", err)
	}
}

// Goal: the backlog of a removed limit does not pass the limit of its service on a node that has an old table.
func TestPermitOfAHandlerCountsOnlyWhileItsLimitExists(t *testing.T) {
	whole, handler := msg.ServiceQueue("S", ""), msg.ServiceQueue("S", "h")
	version, limits := msg.Index(1), []string{whole, handler}
	f := NewFollower(door(func(context.Context, *msg.Request) msg.Reply {
		return msg.Reply{Found: true, Version: version, State: &msg.Snapshot{Root: payloadOf(Table{Limits: limits})}}
	}))
	if _, err := f.Refresh(t.Context()); err != nil {
		t.Fatal(err)
	}
	in := &invoke.Input{Target: invoke.Target{Service: "S", Handler: "h"}}
	if claim, err := f.MissingClaim(t.Context(), in, Held{Queues: []string{handler}}); err != nil || claim == nil || claim.Order != msg.ClaimSecond {
		t.Errorf("with both limits: got %+v, %v, want the claim of a second permit", claim, err)
	}
	version, limits = 2, []string{whole}
	if claim, err := f.MissingClaim(t.Context(), in, Held{Queues: []string{handler}}); err != nil || claim == nil || claim.Queue != whole || claim.Order != msg.ClaimOnly {
		t.Errorf("after the removal: got %+v, %v, want the claim of new work in %s", claim, err, whole)
	}
}
