package attempt

import (
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/services/registry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func sends(list ...frames.Frame) func(peer) { return func(p peer) { p.send(list...) } }

func floods(f frames.Frame) func(peer) {
	return func(p peer) {
		for p.send(f, f, f, f, f, f, f, f) {
		}
	}
}

// wantPause checks that the script's run is paused with a reason, holds nothing, and stops no other.
func (r *rig) wantPause(reason string) msg.Outgoing {
	r.Helper()
	to := r.start("script")
	if w := r.stopped(to); !w.Paused || !strings.Contains(fmt.Sprint(w.Attributes), reason) {
		r.Fatalf("got paused = %v, %v with %v, want a pause for %q", w.Paused, w.Err, w.Attributes, reason)
	}
	r.wantIdle()
	r.wantOutput(r.start("good"), "1")
	return to
}

func TestBrokenServicePausesOneInvocationUntilItIsMended(t *testing.T) {
	for name, c := range map[string]struct {
		script func(peer)
		reason string
	}{
		"error":              {sends(boom), "boom"},
		"long error":         {sends(frame(frames.TypeError, frames.Message{}.Text(2, strings.Repeat("a\xff", 1<<20)))), "aaaa"},
		"malformed error":    {sends(frame(frames.TypeError, []byte{8})), "malformed"},
		"status":             {func(p peer) { p.WriteHeader(401) }, "--services-key"},
		"redirect":           {func(p peer) { http.Redirect(p, p.request, "good", http.StatusFound) }, "status 302"},
		"page":               {func(p peer) { p.Header().Set("Content-Type", "text/html") }, "text/html"},
		"reset":              {func(peer) { panic(http.ErrAbortHandler) }, "INTERNAL_ERROR"},
		"no frame":           {sends(), "before the end"},
		"half a frame":       {func(p peer) { p.Write(frames.Append(nil, run)[:9]) }, "unexpected EOF"},
		"4 GiB":              {func(p peer) { io.WriteString(p, "\x04\x01\x00\x00\xff\xff\xff\xff") }, "too large"},
		"unknown type":       {sends(frame(0x0777, nil)), "0777"},
		"notification":       {sends(frames.Signal(1, "", frames.Result{})), "fbff"},
		"malformed command":  {sends(frame(frames.TypeCall, []byte{8})), "malformed"},
		"repeated id":        {sends(run, run), "completion"},
		"stray proposal":     {sends(proposal), "run"},
		"end without output": {sends(end), "output"},
		"output without end": {sends(output("0")), "before the end"},
		"two outputs":        {sends(output("0"), output("0"), end), "output"},
		"early suspension":   {sends(suspension), "suspended before"},
		"unknown target":     {sends(callOf("absent")), "absent is not registered"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, registry.Handler{AttemptsMax: 3}, func(p peer) {
				if p.number <= 3 {
					c.script(p)
				} else {
					p.send(output("2"), end)
				}
			})
			to := r.wantPause(c.reason)
			if n := r.requests.Load(); n != 3 {
				t.Errorf("got %d requests before the pause, want 3", n)
			}
			r.do(msg.OperationResume, to)
			r.wantOutput(to, "2")
		})
	}
}

func TestSilentServiceIsAborted(t *testing.T) {
	for name, script := range map[string]func(peer){
		"no headers":   peer.hang,
		"in a step":    func(p peer) { p.send(run); p.hang() },
		"in a frame":   func(p peer) { p.Write([]byte{4}); p.send(); p.hang() },
		"after output": func(p peer) { p.send(output("0")); p.hang() },
		"only hints":   floods(frame(frames.TypeAwaitingOn, nil)),
	} {
		for _, http1 := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " ", http1), func(t *testing.T) {
				t.Parallel()
				r := newRig(t, registry.Handler{AttemptsMax: 1, Inactivity: new(time.Millisecond), Abort: 2 * quietDelay}, func(p peer) {
					p.await(frames.TypeInput)
					script(p)
				})
				r.deployment.HTTP1, r.deployment.Streams = http1, !http1
				r.wantPause("sent nothing for 201ms")
			})
		}
	}
}

func TestLargestOutputFollowsFullBatches(t *testing.T) {
	want := strings.Repeat("x", invoke.FrameBytesMax-10)
	r := newRig(t, registry.Handler{AttemptsMax: 1}, func(p peer) {
		for range invoke.BatchFramesMax + 100 {
			p.send(frame(frames.TypeCustom, make([]byte, 2<<10)))
		}
		p.send(output(want), end)
		p.hang()
	})
	r.wantOutput(r.start("script"), want)
	r.wantIdle()
}

func TestServiceAndPolicyChooseBetweenPauseAndFailure(t *testing.T) {
	for behavior, want := range []string{"3 attempts, failed with 418", "1 attempts, paused", "1 attempts, failed with 418"} {
		r := newRig(t, registry.Handler{AttemptsMax: 3, Kill: true}, sends(frame(frames.TypeError, frames.Message{}.Number(1, 418).Number(9, uint64(behavior)))))
		w, got := r.stopped(r.start("script")), "paused"
		if !w.Paused {
			got = fmt.Sprint("failed with ", invoke.FailureOf(w.Err).Status)
		}
		if got = fmt.Sprint(r.requests.Load(), " attempts, ", got); got != want {
			t.Errorf("behavior %d: got %s, want %s", behavior, got, want)
		}
	}
}

func TestFramesBeforeAFailureAreReplayed(t *testing.T) {
	r := newRig(t, registry.Handler{Inactivity: new(time.Duration)}, func(p peer) {
		if p.number == 1 {
			p.send(run, proposal, boom)
		} else {
			p.send(output(fmt.Sprint(p.await(frames.TypeRun.Completion()))), end)
		}
	})
	r.wantOutput(r.start("script"), "true")
}

func TestRefusedBatchIsNotAcknowledgedAndPausesNothing(t *testing.T) {
	r := newRig(t, registry.Handler{AttemptsMax: 1}, func(p peer) {
		if p.send(run, proposal) && p.await(frames.TypeProposalAck) {
			p.send(output(fmt.Sprint(p.number)), end)
		}
	})
	r.refuse = func(q *msg.Request) bool { return q.Handler == invoke.RunBatch && r.batches.Load() == 1 }
	r.wantOutput(r.start("script"), "2")
}

func TestCallerYieldsTheLastSlotToItsCallee(t *testing.T) {
	r := newRig(t, registry.Handler{AttemptsMax: 1}, func(p peer) {
		if p.number == 1 {
			p.send(callOf("good"))
		}
		if p.await(frames.TypeCall.Completion()) {
			p.send(output("2"), end)
		} else {
			p.send(suspension)
		}
	})
	r.leaveOneSlot()
	r.wantOutput(r.start("script"), "2")
	r.wantIdle()
}

func TestIdleAttemptsHoldUpNoPauseKillOrShutdown(t *testing.T) {
	for _, operation := range []msg.Operation{msg.OperationPause, msg.OperationTerminate, 0} {
		r := newRig(t, registry.Handler{}, peer.hang)
		r.leaveOneSlot()
		holder := r.start("script")
		livetest.Eventually(t, "the service has a request", func() bool { return r.requests.Load() == 1 })
		waiting := r.start("script")
		livetest.Eventually(t, "a second attempt waits", func() bool { return r.running.Load() == 2 })
		if operation != 0 {
			r.do(operation, waiting)
			r.do(operation, holder)
		} else if err := r.close(); err != nil { // without a timeout
			t.Error(err)
		}
		r.wantIdle()
		if operation == msg.OperationPause && r.requests.Load() != 1 {
			t.Error("a run that was paused while it waited has called the service")
		}
	}
}

func TestRetryDelayFollowsTheServiceOrThePolicy(t *testing.T) {
	for _, c := range []struct {
		retries uint32
		asked   uint64
		want    time.Duration
	}{{0, frames.NoDelay, time.Second / 2}, {3, frames.NoDelay, 4 * time.Second}, {1 << 30, frames.NoDelay, time.Minute},
		{3, 0, time.Millisecond}, {0, 120_000, 2 * time.Minute}, {0, 1 << 63, forever}} {
		if got := (Policy{}).of(new(registry.Handler)).delay(c.retries, c.asked); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestSendChecksTheAddressAndSignsThePathWithoutItsPrefix(t *testing.T) {
	r := newRig(t, registry.Handler{}, func(p peer) { p.Header().Set("Token", p.request.Header.Get("X-Restate-Jwt-V1")) })
	public, key, _ := ed25519.GenerateKey(nil)
	refusal := errors.New("not allowed")
	c, d := New(Config{Key: key, CheckURL: func(string) error { return refusal }}), &registry.Deployment{URI: r.deployment.URI + "/prefix"}
	defer c.Close()
	if _, err := c.Send(t.Context(), d, "/discover", nil, nil); !errors.Is(err, refusal) || r.requests.Load() != 0 {
		t.Fatalf("got %v, want the refusal and no request", err)
	}
	refusal = nil
	response, err := c.Send(t.Context(), d, "/discover", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	parts := strings.Split(response.Header.Get("Token"), ".")
	claims, _ := base64.RawURLEncoding.DecodeString(parts[1])
	signature, _ := base64.RawURLEncoding.DecodeString(parts[2])
	if !ed25519.Verify(public, []byte(parts[0]+"."+parts[1]), signature) || !strings.Contains(string(claims), `"aud":"/discover"`) {
		t.Errorf("got a bad signature, or the claims %s", claims)
	}
	if got := base58([]byte("\x00\x00\x28\x7f\xb4\xcd")); got != "11233QC4" {
		t.Errorf("base58: got %s, want 11233QC4", got)
	}
}

func TestEndedHandlerIsNoCallerOfAnotherInvocation(t *testing.T) {
	var callee atomic.Value
	finish := make(chan struct{})
	r := newRig(t, registry.Handler{}, func(p peer) {
		if p.number > 1 {
			p.send(frame(frames.TypeAttach, frames.Message{}.Text(1, callee.Load().(string)).Number(11, 1)))
		}
		if p.number == 2 {
			select {
			case <-finish:
				p.send(output("1"), end)
			case <-p.request.Context().Done():
			}
			return
		}
		p.hang()
	})
	held := r.start("script")
	callee.Store(held.Target.Key)
	livetest.Eventually(t, "the callee has begun", func() bool { return r.requests.Load() == 1 })
	wantCallers := func(count int) {
		t.Helper()
		livetest.Eventually(t, fmt.Sprint(count, " handlers wait beside the submission"), func() bool {
			return len(r.do(msg.OperationDescribe, held).Workflow.Callers) == 1+count
		})
	}
	r.start("script")
	wantCallers(1)
	killed := r.start("script")
	wantCallers(2)
	close(finish)
	wantCallers(1)
	r.do(msg.OperationTerminate, killed)
	wantCallers(0)
	if w := r.do(msg.OperationDescribe, held).Workflow; w.Cancelling || w.Status.Ended() {
		t.Errorf("got %+v, want a callee that runs on", w)
	}
}

func TestAwakeableWithAMalformedIDBecomesADeadLetter(t *testing.T) {
	resolve := frame(frames.TypeCompleteAwakeable, frames.Message{}.Text(1, "junk"))
	r := newRig(t, registry.Handler{}, func(p peer) { p.send(resolve, output("1"), end) })
	sender := r.start("script")
	r.wantOutput(sender, "1")
	var letters []msg.DeadLetter
	livetest.Eventually(t, "there is a dead letter", func() bool {
		letters = r.node.Door().Do(t.Context(), &msg.Request{Operation: msg.OperationDeadLetters}).DeadLetters
		return len(letters) > 0
	})
	if d := letters[0]; !strings.Contains(d.Reason, sender.Target.Key+`, "junk" is not`) || string(d.Message.Payload.Body) != string(frames.Append(nil, resolve)) {
		t.Errorf("got %+v, want the command, its sender and the cause", d)
	}
}
