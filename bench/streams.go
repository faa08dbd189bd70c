package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
)

const (
	workloadStream = "stream"
	streamsDefault = 300
	tokenEvery     = 20 * time.Millisecond // fifty a second, as from a language model
	token          = "token "

	stalledWriters = 16
	stalledAfter   = 100 * time.Millisecond // without an accepted value
)

var (
	tokenStream = holdfast.NewStream[string]("tokens")
	tokenFeed   = holdfast.NewFeed[string]("entries")
	answering   = holdfast.NewWorkflow[answerPlan, holdfast.Void]("answer")
	emit        = holdfast.NewActivity[answerPlan, holdfast.Void]("emit")
)

// answerPlan says how an activity delivers its tokens.
type answerPlan struct {
	Key     string
	Tokens  int
	Delay   time.Duration // before the first, so that the activities do not keep step
	Entries bool          // each token is an entry of a feed
	Stalled bool          // it writes until its writers wait, and measures their memory
}

// streamResult is the line of the workload stream.
type streamResult struct {
	Workload          string  `json:"workload"`
	Streams           int     `json:"streams"`
	TokensPerSecond   float64 `json:"tokens_per_second"`
	EntriesPerSecond  float64 `json:"entries_per_second"`
	TokenMicroseconds float64 `json:"cpu_us_per_token"`
	EntryMicroseconds float64 `json:"cpu_us_per_entry"`
	Ratio             float64 `json:"cpu_ratio"`
	WriterKiB         float64 `json:"kib_per_stalled_writer"`
}

// streamBench is a server with a stream and a feed.
type streamBench struct {
	*environment
	runs        atomic.Int64
	writerBytes atomic.Int64
}

// runStreams compares the tokens of streams with entries of a feed. Each key has an activity and a reader in this process.
func runStreams(ctx context.Context, b *bench, streams int) (err error) {
	directory, err := makeDirectory(b.options.Data)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, removeDirectory(directory)) }()
	s, a := new(streamBench), new(application)
	a.app = holdfast.NewApp("bench", tokenStream.Options(holdfast.FeedOptions{}), tokenFeed.Options(holdfast.FeedOptions{Keep: 10_000}),
		answering.Handle(func(ctx *holdfast.WorkflowContext, p answerPlan) (holdfast.Void, error) { return emit.Call(ctx, p) }),
		emit.Handle(holdfast.NoResult(s.emit), holdfast.AtMostOnce()))
	s.environment = b.newEnvironment(a, streams, streams)
	if err := s.startIn(ctx, directory, warnings(b.stderr)); err != nil {
		return err
	}
	r, err := s.compare(ctx, b.profiles, streams, max(int(b.options.Duration/tokenEvery/2), 1))
	if err = errors.Join(err, s.close()); err != nil {
		return err
	}
	return b.print(r, func() error {
		_, err := fmt.Fprintf(b.stdout, "stream: %d streams, %.1f µs of CPU for a token (%.0f a second), %.1f µs for a feed entry (%.0f a second): %.2f times; "+
			"%.0f KiB for a writer that waits\n", streams, r.TokenMicroseconds, r.TokensPerSecond, r.EntryMicroseconds, r.EntriesPerSecond, r.Ratio, r.WriterKiB)
		return err
	})
}

// compare runs tokens, entries, entries and tokens, so that a drift of the machine affects both alike.
func (s *streamBench) compare(ctx context.Context, p *profiles, streams, tokens int) (streamResult, error) {
	if _, err := answering.Call(s.typed.With(ctx), "stalled", answerPlan{Stalled: true}); err != nil {
		return streamResult{}, err
	}
	if err := p.startCPU(); err != nil {
		return streamResult{}, err
	}

	cpu, elapsed := map[bool]time.Duration{}, map[bool]time.Duration{}
	for _, entries := range []bool{false, true, true, false} {
		began, before := time.Now(), usageNow().cpu
		if err := s.answerAll(ctx, streams, answerPlan{Tokens: tokens, Entries: entries}); err != nil {
			return streamResult{}, err
		}
		cpu[entries] += usageNow().cpu - before
		elapsed[entries] += time.Since(began)
	}

	count := float64(2 * streams * tokens)
	return streamResult{
		Workload: workloadStream, Streams: streams,
		TokensPerSecond: round(count/elapsed[false].Seconds(), 0), EntriesPerSecond: round(count/elapsed[true].Seconds(), 0),
		TokenMicroseconds: round(cpu[false].Seconds()*1e6/count, 1), EntryMicroseconds: round(cpu[true].Seconds()*1e6/count, 1),
		Ratio:     round(cpu[false].Seconds()/cpu[true].Seconds(), 2),
		WriterKiB: round(float64(s.writerBytes.Load())/1024, 0),
	}, nil
}

// answerAll runs an activity for each of some new keys, and returns when their readers have all tokens.
func (s *streamBench) answerAll(ctx context.Context, streams int, plan answerPlan) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	c := s.typed.With(ctx)

	var all sync.WaitGroup
	run := func(do func() error) {
		all.Go(func() {
			if err := do(); err != nil {
				cancel(err)
			}
		})
	}

	for n := range streams {
		p := plan
		p.Key = strconv.FormatInt(s.runs.Add(1), 10)
		p.Delay = tokenEvery * time.Duration(n) / time.Duration(streams)
		run(func() error { return p.read(c) })
		run(func() error {
			_, err := answering.Call(c, p.Key, p)
			return err
		})
	}
	all.Wait()
	return context.Cause(ctx)
}

func (p answerPlan) read(c *holdfast.ClientContext) error {
	got := 0
	if p.Entries {
		for _, err := range tokenFeed.Follow(c, p.Key, "") {
			got++
			if err != nil || got == p.Tokens {
				return err
			}
		}
	}

	for piece, err := range tokenStream.Follow(c, p.Key, "") {
		if err != nil {
			return err
		}
		got += len(piece.Values)
		if piece.End {
			break
		}
	}
	if got != p.Tokens {
		return fmt.Errorf("the reader of stream %s got %d tokens, want %d", p.Key, got, p.Tokens)
	}
	return nil
}

func (s *streamBench) emit(ctx context.Context, p answerPlan) error {
	switch {
	case p.Stalled:
		return s.stall(ctx)
	case p.Entries:
		c := s.typed.With(context.Background()) // the keys of an attempt would make an entry dearer
		return p.pace(ctx, func() error {
			_, err := tokenFeed.Submit(c, p.Key, token)
			return err
		})
	}
	out := tokenStream.Open(ctx, p.Key)
	return cmp.Or(p.pace(ctx, func() error { return out.Write(token) }), out.Close())
}

func (p answerPlan) pace(ctx context.Context, write func() error) error {
	err := pause(ctx, p.Delay)
	ticks := time.NewTicker(tokenEvery)
	defer ticks.Stop()
	for n := 0; n < p.Tokens && err == nil; n++ {
		<-ticks.C
		err = write()
	}
	return err
}

// silent is a connection whose server answers only the two requests of Open.
type silent struct{ requests atomic.Int64 }

func (s *silent) Invoke(ctx context.Context, _ client.Request) (client.Reply, error) {
	if s.requests.Add(1) > 2 {
		<-ctx.Done()
	}
	return client.Reply{}, ctx.Err()
}

// stall measures writers that get values without end, while their server is silent.
func (s *streamBench) stall(ctx context.Context) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	var writers sync.WaitGroup
	defer writers.Wait()
	defer cancel()
	var accepted atomic.Int64
	before, value := memoryInUse(), strings.Repeat(token, 100)
	for range stalledWriters {
		out := tokenStream.Open(client.NewContext(ctx, new(silent)), "stalled")
		writers.Go(func() {
			for out.Write(value) == nil {
				accepted.Add(1)
			}
		})
	}
	for last := int64(0); err == nil && (last == 0 || last != accepted.Load()); {
		last = accepted.Load()
		err = pause(ctx, stalledAfter)
	}
	s.writerBytes.Store((memoryInUse() - before) / stalledWriters)
	return err
}
