package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"math"
	"net/http"
	"net/url"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
)

// The operations of [Watch]. They wait until their target has another version than Request.Version.
// After a long time without a change, they may return a reply with only the same version.
const (
	Next         Operation = "next"          // returns an entity as Inspect does
	NextOfRun    Operation = "next_of_run"   // returns a run with its last 100 steps
	NextProgress Operation = "next_progress" // returns a run as Progress does; at once if the run has ended
)

// AnyVersion is the Request.Version of a watcher that has seen nothing yet.
const AnyVersion = math.MaxUint64

// watchPause is the time between two series of attempts of a watcher whose server is away.
const watchPause = time.Second

// Watch repeats a Next, NextOfRun or NextProgress request, and yields the durable state after each change. A
// Reply.Version of 0 means that the target does not exist. A slow loop skips to the newest state.
// With NextProgress, the loop ends after the end of the run.
//
// Watch outlasts restarts of servers and broken connections. It ends with an error when ctx is done
// or a server refuses the request.
func Watch(ctx context.Context, c Conn, request Request) iter.Seq2[Reply, error] {
	return func(yield func(Reply, error) bool) {
		for r := request; ; {
			var state struct {
				Version uint64
				Ended   bool
			}
			reply, err := c.Invoke(ctx, r)
			if err == nil {
				err = json.Unmarshal(reply.Body, &state)
			}
			switch failure, ok := errors.AsType[*Error](err); {
			case ok && failure.Retryable && retry.Sleep(ctx, watchPause):
			case err != nil:
				yield(Reply{}, err)
				return
			case state.Version != r.Version:
				if r.Version, reply.Version = state.Version, state.Version; !yield(reply, nil) {
					return
				}
			}
			if state.Ended {
				return
			}
		}
	}
}

func (to *call) next(r Request) error {
	to.method = http.MethodGet
	to.setQuery(url.Values{"watch": {"true"}, "version": {fmt.Sprint(r.Version)}, "wait": {waitMax.String()}})
	return to.setHeaders(r)
}

func (to *call) nextOfRun(r Request) error {
	if err := to.workflow(r); err != nil {
		return err
	}
	return to.next(r)
}

func (to *call) nextProgress(r Request) error {
	if err := to.progress(r); err != nil {
		return err
	}
	return to.next(r)
}
