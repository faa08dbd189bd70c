package overload

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
)

// beside is work that only waits for the partner, while other code computes. Holding it back frees no processor.
type beside func(context.Context, *site) ([]Calls, error)

const (
	besidePatience = 5 * time.Second
	fanOutPatience = 10 * time.Second

	// The numbers of a service's own goroutines that compute.
	busy     = 4
	veryBusy = 6
)

// BesideResult has the figures of work that waits beside work that computes.
type BesideResult struct {
	Calls []Calls `json:"calls"`
}

// Calls has the figures of one kind of request.
type Calls struct {
	Name   string  `json:"name"`
	Count  int     `json:"count"`
	P95    float64 `json:"p95_ms"` // with the wait for the partner; of a single request, its time
	Errors int     `json:"errors"`
}

func (all samples) calls(name string) Calls {
	return Calls{name, len(all), milliseconds(all.quantile(0.95)), all.failures()}
}

func (r *BesideResult) text() string {
	var text strings.Builder
	for _, c := range r.Calls {
		switch {
		case c.Count != 1:
			fmt.Fprintf(&text, "  %s: p95 %.0f ms; %d of %d failed\n", c.Name, c.P95, c.Errors, c.Count)
		case c.Errors == 0:
			fmt.Fprintf(&text, "  %s: %.0f ms\n", c.Name, c.P95)
		default:
			fmt.Fprintf(&text, "  %s: failed, or took over %.0f ms\n", c.Name, c.P95)
		}
	}
	return text.String()
}

// besideBatch measures orders during a batch of reports. It does not wait for the rest of the batch.
func besideBatch(ctx context.Context, s *site) ([]Calls, error) {
	reports := bulk{work: workReport, each: 1}
	if err := reports.start(ctx, s, s.Size, time.Time{}); err != nil {
		return nil, err
	}
	calls := s.withUpdates(ctx, "orders", "purchase", 20)
	if s.progress().Done >= int64(s.Size) {
		fmt.Fprintln(s.Stderr, "the batch has ended before the orders: repeat the measurement with more --keys")
	}
	return calls, nil
}

// besideFanOut measures three fan-outs in turn. The attempts of one that is too slow may delay the next.
func besideFanOut(ctx context.Context, s *site) (calls []Calls, _ error) {
	for _, f := range []struct {
		name, workflow string
		goroutines     int
	}{{"first", "survey", veryBusy}, {"later", "survey", veryBusy}, {"within", "urgent-survey", busy}} {
		if err := s.occupy(ctx, f.goroutines); err != nil {
			return nil, err
		}
		r := s.run(f.workflow)
		r.body = []byte(strconv.Itoa(s.Size))
		one := sample{took: fanOutPatience}
		stream{patience: fanOutPatience, do: func(ctx context.Context) reply { return s.do(ctx, r) }}.call(ctx, time.Now(), &one)
		calls = append(calls, samples{one}.calls(f.name))
	}
	return calls, nil
}

func besideStep(ctx context.Context, s *site) ([]Calls, error) {
	if err := s.occupy(ctx, busy); err != nil {
		return nil, err
	}
	return s.withUpdates(ctx, "steps", "lookup", 3), nil
}

// occupy makes the servers busy, and gives them time to notice that.
func (s *site) occupy(ctx context.Context, goroutines int) error {
	if err := s.partner.occupy(ctx, goroutines); err != nil {
		return err
	}
	retry.Sleep(ctx, s.Duration/10)
	return nil
}

// withUpdates calls a workflow at a rate, and updates unrelated entities meanwhile.
func (c *callers) withUpdates(ctx context.Context, name, workflow string, perSecond float64) []Calls {
	var updates samples
	var updating sync.WaitGroup
	updating.Go(func() { updates = c.steadily(ctx, 5, c.update) })
	runs := c.steadily(ctx, perSecond, func() request { return c.run(workflow) })
	updating.Wait()
	return []Calls{runs.calls(name), updates.calls("updates")}
}

// steadily makes requests for eight seconds, if Config.Duration has its default.
func (c *callers) steadily(ctx context.Context, perSecond float64, next func() request) samples {
	rate := func(at time.Duration) float64 {
		if at.Round(time.Millisecond) >= c.Duration*8/5 {
			return 0
		}
		return perSecond
	}
	return stream{rate, besidePatience, func(ctx context.Context) reply { return c.do(ctx, next()) }}.run(ctx)
}
