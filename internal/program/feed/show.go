package feed

import (
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/post"
)

// show implements program.View.Show.
func (p *Program) show(of msg.Ref, s *msg.Snapshot) ([]byte, error) {
	t := new(turn)
	if err := t.open(s, p.config.Restored); err != nil {
		return nil, err
	}
	r := &t.root
	key := answer.FeedKey{Key: of.Key, Entries: r.Last.Number - r.Trimmed.Number, Bytes: r.Bytes, Last: r.Last.String(), Endpoints: []answer.Endpoint{}}
	for _, e := range t.endpoints {
		shown, err := t.showEndpoint(e)
		if err != nil {
			return nil, err
		}
		key.Endpoints = append(key.Endpoints, shown)
	}
	return answer.Encode(key)
}

// explain implements program.View.Explain. Revisions have secrets.
func explain(_ msg.Ref, _ *msg.Snapshot, d *msg.Details) error {
	d.Revisions = nil
	return nil
}

func (t *turn) handleShow() (err error) {
	t.outcome.Output.Body, err = t.program.show(t.Message.Target, &t.State)
	return err
}

func (t *turn) showEndpoint(e *endpoint) (answer.Endpoint, error) {
	a := answer.Endpoint{Name: e.name, Signed: e.Secret != "", State: e.state(), Missed: e.Missed, Failures: e.Failures, Problem: e.Problem, FailingSince: dateOf(e.Began)}
	a.NewlyMissed = e.Missed - e.Acknowledged
	a.Receipt = e.Receipt
	a.URL = post.Redacted(e.URL)
	if a.State == answer.EndpointFailing {
		a.NextAttempt = dateOf(e.Due)
	}
	after := t.root.Trimmed
	if e.Done > after.Number {
		done, err := t.entry(e.Done)
		if err != nil {
			return a, err
		}
		after = Position{e.Done, done.Tag}
	}
	a.After, a.Lag = after.String(), t.root.Last.Number-after.Number
	return a, nil
}

func dateOf(t msg.Time) time.Time {
	if t == 0 {
		return time.Time{}
	}
	return time.Unix(0, int64(t)).UTC()
}

func jsonOf(v any) []byte {
	text, _ := answer.Encode(v) // the nouns have a JSON form
	return text
}
