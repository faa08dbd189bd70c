package drill

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"
)

const (
	// With amountMax and openingBalance some transfers are refused. Repetitions must get
	// the same refusal.
	amountMax      = 100_000
	openingBalance = 250_000

	// attemptTimeMax is the timeout of an attempt.
	attemptTimeMax = 10 * time.Second
	// attemptPause is the pause between two attempts while the server runs.
	attemptPause = 5 * time.Millisecond

	// One in workflowEvery transfers is a workflow, and another one is an event.
	workflowEvery = 4
	// One in loseEvery replies is treated as lost: the client repeats the request and must
	// get the same reply.
	loseEvery = 20
	// rememberedMax is the number of requests that a client repeats after a kill.
	rememberedMax = 5
	// transfersMin is the least number of transfers of a client, so that a short drill on a
	// busy machine has something to check.
	transfersMin = 8
)

// accountPath is the path of accounts, under /v1.
const accountPath = "/entities/account/"

func accountName(i int) string { return fmt.Sprintf("account-%03d", i) }

// request is a request that a client repeats until it gets a reply.
type request struct {
	key  string // idempotency key, or the id of a workflow
	path string // under /v1; empty for the workflow
	body []byte
}

// url returns the URL of a request. The id of a workflow is its idempotency key.
func (r request) url(base string) string {
	if r.path == "" {
		return base + "/v1/workflows/transfer/" + r.key + "?wait=" + (attemptTimeMax / 2).String()
	}
	return base + "/v1" + r.path
}

func (r request) String() string { return r.url("") + " " + string(r.body) }

// answer is a reply of the server: the new balance, or an error.
type answer struct {
	status int
	body   string
}

// client makes one request after another.
type client struct {
	drill  *drill
	name   string
	random *rand.Rand
	web    *http.Client
	sent   int

	done   []transfer
	recent []answered // the latest requests, for repetition
	life   *life      // that sent the latest reply
	counts *counts
}

type answered struct {
	request request
	answer  answer
}

// counts has the totals of all clients.
type counts struct{ transfers, repeats, different atomic.Int64 }

func (d *drill) newClient(name string, number uint64) *client {
	return &client{
		drill: d, name: name, counts: &d.counts,
		random: rand.New(rand.NewPCG(d.config.seed, number)),
		web:    &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 1, DisableCompression: true}, Timeout: attemptTimeMax},
	}
}

// work makes transfers until stop is closed, and at least transfersMin. It stops between
// two transfers, so that each has a result.
func (c *client) work(ctx context.Context, stop <-chan struct{}) error {
	defer c.web.CloseIdleConnections()
	for {
		select {
		case <-stop:
			if len(c.done) >= transfersMin {
				return nil
			}
		default:
		}
		if err := c.transfer(ctx); err != nil {
			return err
		}
	}
}

// transfer moves a random amount between two random accounts.
func (c *client) transfer(ctx context.Context) error {
	accounts := c.drill.config.accounts
	t := transfer{from: c.random.IntN(accounts), to: c.random.IntN(accounts - 1), amount: 1 + c.random.Int64N(amountMax)}
	if t.to >= t.from {
		t.to++
	}
	t.way = way(c.random.IntN(workflowEvery))
	r := c.request(t)
	before := c.life
	got, err := c.send(ctx, r)
	if err != nil {
		return err
	}
	t.refused = got.status == http.StatusConflict
	c.done = append(c.done, t)
	c.counts.transfers.Add(1)
	if before != nil && c.life != before {
		err = c.repeat(ctx, c.recent)
	}
	c.recent = append(c.recent, answered{r, got})
	if err == nil && c.random.IntN(loseEvery) == 0 {
		err = c.repeat(ctx, c.recent[len(c.recent)-1:])
	}
	c.recent = c.recent[max(0, len(c.recent)-rememberedMax):]
	return err
}

func (c *client) request(t transfer) request {
	from, to := accountName(t.from), accountName(t.to)
	payment := fmt.Appendf(nil, `{"from":%q,"to":%q,"amount":%d}`, from, to, t.amount)
	switch t.way {
	case byWorkflow:
		return request{key: c.nextKey(), body: payment}
	case byEvent:
		return request{key: c.nextKey(), path: "/events/moved", body: payment}
	}
	return request{key: c.nextKey(), path: accountPath + from + "/transfer", body: fmt.Appendf(nil, `{"to":%q,"amount":%d}`, to, t.amount)}
}

// repeat repeats requests and compares the replies.
func (c *client) repeat(ctx context.Context, list []answered) error {
	for _, first := range list {
		c.counts.repeats.Add(1)
		again, err := c.send(ctx, c.again(first.request))
		if err != nil {
			return err
		}
		if again != first.answer {
			c.counts.different.Add(1)
			c.drill.differs(first, again)
		}
	}
	return nil
}

func (c *client) nextKey() string {
	c.sent++
	return c.name + "-" + strconv.Itoa(c.sent)
}

// again returns the same request, or with the hidden flag one with a new key.
func (c *client) again(r request) request {
	if c.drill.config.freshKeys {
		r.key = c.nextKey()
	}
	return r
}

// send sends a request until there is a definite reply.
func (c *client) send(ctx context.Context, r request) (answer, error) {
	for {
		life, err := c.drill.door.enter(ctx)
		if err != nil {
			return answer{}, err
		}
		got, err := c.attempt(ctx, life, r)
		if err == nil {
			c.life = life
			life.answer()
			return got, nil
		}
		var unexpected *unexpectedError
		if errors.As(err, &unexpected) {
			return answer{}, err
		}
		c.counts.repeats.Add(1)
		if err := c.pause(ctx, life); err != nil {
			return answer{}, err
		}
		r = c.again(r)
	}
}

// pause waits for a moment, or until the server has ended.
func (c *client) pause(ctx context.Context, l *life) error {
	timer := time.NewTimer(attemptPause)
	defer timer.Stop()
	select {
	case <-l.ended:
	case <-timer.C:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	return nil
}

// unexpectedError is a reply that a drill does not expect.
type unexpectedError struct {
	request request
	answer  answer
}

func (e *unexpectedError) Error() string {
	return fmt.Sprintf("unexpected reply to %v: %d %s", e.request, e.answer.status, e.answer.body)
}

// attempt sends a request once. After any error but an unexpectedError, the request may or
// may not have been done.
func (c *client) attempt(ctx context.Context, l *life, r request) (answer, error) {
	got, err := c.post(ctx, l, r)
	if err == nil && r.path == "" {
		got, err = got.outcome()
	}
	if err != nil {
		return answer{}, err
	}
	switch {
	case got.status == http.StatusOK, got.code() == "insufficient_funds":
		return got, nil
	case got.status == http.StatusServiceUnavailable, got.status == http.StatusTooManyRequests:
		return answer{}, fmt.Errorf("refused for now: %s", got.body)
	}
	return answer{}, &unexpectedError{r, got}
}

func (c *client) post(ctx context.Context, l *life, r request) (answer, error) {
	c.drill.door.inFlight.Add(1)
	defer c.drill.door.inFlight.Add(-1)
	post, err := http.NewRequestWithContext(ctx, http.MethodPost, r.url(l.base), bytes.NewReader(r.body))
	if err != nil {
		return answer{}, err
	}
	post.Header.Set("Content-Type", "application/json")
	if r.key != "" && r.path != "" {
		post.Header.Set("Idempotency-Key", r.key)
	}
	response, err := c.web.Do(post)
	if err != nil {
		return answer{}, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return answer{}, err
	}
	return answer{response.StatusCode, string(bytes.TrimSpace(body))}, nil
}

// outcome converts the status of a run into the reply of an update. An error means that the
// run has not ended.
func (a answer) outcome() (answer, error) {
	if a.status != http.StatusOK && a.status != http.StatusAccepted {
		return a, nil
	}
	var run struct {
		Status        string
		Result, Error json.RawMessage
	}
	if err := json.Unmarshal([]byte(a.body), &run); err != nil {
		return a, fmt.Errorf("decode the status of a workflow: %w", err)
	}
	switch run.Status {
	case "completed":
		return answer{http.StatusOK, string(run.Result)}, nil
	case "failed":
		return answer{http.StatusConflict, `{"error":` + string(run.Error) + `}`}, nil
	case "running":
		return a, errors.New("the workflow has not ended")
	}
	return answer{http.StatusInternalServerError, a.body}, nil
}

// code returns the code of an error reply, or "".
func (a answer) code() string {
	var said struct{ Error struct{ Code string } }
	if json.Unmarshal([]byte(a.body), &said) != nil {
		return ""
	}
	return said.Error.Code
}

// number returns the output of deposit, withdraw, transfer and balance.
func (a answer) number() (int64, error) { return strconv.ParseInt(a.body, 10, 64) }
