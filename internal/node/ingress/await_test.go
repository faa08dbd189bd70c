package ingress_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a partition that is away delays no start of another one, and no partition keeps a request of an await that is
// over. Method: partitions that the test answers by hand, in virtual time.

// awaitOfAll returns an await with one start in each partition. Its id is also its key.
func awaitOfAll() *msg.Request {
	r := &msg.Request{Operation: msg.OperationAwait, Mode: msg.ModeWorkflow, Target: msg.Ref{Kind: "transfer"}, Wait: true}
	for n := 0; len(r.Starts) < partitionCount; n++ {
		id := fmt.Sprint(n)
		if int(msg.PartitionOf(msg.Ref{Kind: "transfer", Key: id}, "", partitionCount)) == len(r.Starts) {
			r.Starts = append(r.Starts, msg.NamedStart{ID: id, Key: id})
		}
	}
	return r
}

// behaving returns partitions with one letter each: e has an end, p only pending starts, s is silent, f fails, and w has an
// end once a request waits.
func behaving(letters string) *partitions {
	return &partitions{answer: func(p msg.Partition, c msg.Command) (reply msg.Reply, _ bool) {
		switch letter := letters[p]; {
		case letter == 'e', letter == 'w' && c.Request.Wait:
			start := c.Request.Starts[0]
			reply.AddEnd(msg.StartEnd{ID: start.ID, Key: start.Key, Known: true})
		case letter == 'f':
			reply.Err = msg.Errorf(msg.CodeUnavailable, "broken")
		case letter == 's', c.Request.Wait:
			return reply, false
		}
		return reply, true
	}}
}

func TestAwaitMergesItsPartitions(t *testing.T) {
	for _, c := range []struct {
		letters string
		wait    bool
		want    string
	}{
		{"epep", true, "2 ends, 0 unavailable after 0s"},
		{"pppw", true, "1 ends, 0 unavailable after 0s"},
		{"pppp", true, "0 ends, 0 unavailable after 25s"},
		{"pppp", false, "0 ends, 0 unavailable after 0s"},
		{"sppe", true, "1 ends, 0 unavailable after 100ms"},
		{"sppw", true, "1 ends, 0 unavailable after 100ms"},
		{"sspp", true, "0 ends, 2 unavailable after 25s"},
		{"sppp", false, "0 ends, 1 unavailable after 1s"},
		{"fppw", true, "1 ends, 1 unavailable after 0s"},
		{"fppp", true, "0 ends, 1 unavailable after 1s"},
		{"ffff", true, "unavailable: broken"},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := behaving(c.letters)
			r := awaitOfAll()
			r.Wait = c.wait
			ctx, cancel := context.WithTimeout(t.Context(), 25*time.Second)
			defer cancel()
			began := time.Now()

			reply := openIngress(p).Do(ctx, r)

			got := fmt.Sprintf("%d ends, %d unavailable after %v", len(reply.TakeEnds()), reply.Unavailable(), time.Since(began))
			if reply.Err != nil {
				got = reply.Err.Error()
			}
			if got != c.want {
				t.Errorf("%s with wait=%v: got %s, want %s", c.letters, c.wait, got, c.want)
			}
			synctest.Wait()
			wantNoOpenRequest(t, p)
		})
	}
}

// wantNoOpenRequest checks that each request has had a reply, or was followed by the end of its wait.
func wantNoOpenRequest(t *testing.T, p *partitions) {
	t.Helper()
	open := map[msg.Waiter]bool{}
	for _, c := range p.commands() {
		open[c.Waiter] = false
		if c.Kind == msg.CommandRequest {
			_, answered := p.answer(c.partition, c.Command)
			open[c.Waiter] = !answered
		}
	}
	for w, isOpen := range open {
		if isOpen {
			t.Errorf("a partition still has the request of %+v", w)
		}
	}
}

func TestAwaitAsksAgainAfterAnEmptyReplyAndEndsWithItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := behaving("pppp")
		ctx, cancel := context.WithCancel(t.Context())
		var reply msg.Reply
		go func() { reply = openIngress(p).Do(ctx, awaitOfAll()) }()
		synctest.Wait()

		before := p.commands()
		last := before[len(before)-1]
		last.Waiter.Answer(msg.Reply{})
		if again := p.commands()[len(before):]; len(again) != 1 || again[0].partition != last.partition || !again[0].Request.Wait {
			t.Errorf("got %+v, want one new wait in partition %d", again, last.partition)
		}

		cancel()
		synctest.Wait()
		if reply.Err == nil || reply.Err.Code != msg.CodeCancelled {
			t.Errorf("got %+v, want cancelled", reply)
		}
		wantNoOpenRequest(t, p)
	})
}
