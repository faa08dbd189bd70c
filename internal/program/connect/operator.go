package connect

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/base/tracecontext"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
)

// Door processes requests.
type Door interface {
	Do(ctx context.Context, r *msg.Request) msg.Reply
}

// Operator manages sources and sinks from any node. It asks brokers itself, because turns cannot.
type Operator struct {
	Door   Door
	Config *Config
	NoLag  bool // sources are shown without asking their brokers
}

// CodeBrokerFailed is the code of a request whose broker has failed. Clients do not retry it: the server has
// waited for the broker already.
const CodeBrokerFailed = "broker_failed"

// The longest waits for a broker. A list answers sooner, so that a scrape of metrics ends in time.
const (
	brokerWait = 10 * time.Second
	lagWait    = 2 * time.Second
)

func newRequest(source, handler string, r *request) *msg.Request {
	q := &msg.Request{Hidden: true, Target: sourceRef(source), Handler: handler, Payload: jsonPayload(r)}
	if handlers[handler].mode == msg.ModeRead {
		q.Operation = msg.OperationPeek
	}
	return q
}

// do makes a request, and decodes its output unless into is nil.
func (o Operator) do(ctx context.Context, r *msg.Request, into any) *msg.Error {
	reply := o.Door.Do(ctx, r)
	if reply.Err != nil || into == nil {
		return reply.Err
	}
	if err := json.Unmarshal(reply.Payload.Body, into); err != nil {
		return msg.Errorf(msg.CodeUnavailable, "decode the answer of %s: %v; deploy one version to all nodes", r.Target, err)
	}
	return nil
}

func (o Operator) call(ctx context.Context, source, handler string, r *request, into any) *msg.Error {
	if msg.ValidName(source) != nil {
		return noSource(source)
	}
	return o.do(ctx, newRequest(source, handler, r), into)
}

// directory returns the From of the sources or sinks by name; with a from, only of those that have it.
func (o Operator) directory(ctx context.Context, of, from string) (all map[string]string, err *msg.Error) {
	err = o.do(ctx, &msg.Request{Operation: msg.OperationPeek, Hidden: true, Target: directoryRef, Handler: handlerList, Payload: jsonPayload(entry{Map: of, From: from})}, &all)
	return all, err
}

// checkRoom returns an error if a name would be one too many.
func (o Operator) checkRoom(ctx context.Context, of, name string) *msg.Error {
	all, err := o.directory(ctx, of, "")
	if len(all) >= connectionsMax && all[name] == "" {
		return msg.Errorf(msg.CodeConflict, "the server has %d %s: delete one", len(all), of)
	}
	return err
}

// bounds asks the broker of a place.
func (o Operator) bounds(ctx context.Context, place string, since time.Time, wait time.Duration) (*broker.Bounds, *msg.Error) {
	if err := o.Config.checkPlace("from", place); err != nil {
		return nil, err
	}
	name, topic, _ := strings.Cut(place, "/")
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	b, err := o.Config.Brokers[name].Bounds(ctx, topic, since)
	if err != nil {
		return nil, brokerError(name, err)
	}
	return &b, nil
}

// boundsForPosition is bounds for a request that may give a source its first position.
func (o Operator) boundsForPosition(ctx context.Context, place string, since time.Time) (*broker.Bounds, *msg.Error) {
	b, err := o.bounds(ctx, place, since, brokerWait)
	if err != nil {
		return nil, err
	}
	return b, o.findUnread(ctx, place, b)
}

// brokerError returns the error of a request that has needed a broker.
func brokerError(name string, err error) *msg.Error {
	if errors.Is(err, broker.ErrNoTopic) {
		return msg.NotFound("broker %s: %v", name, err)
	}
	failure := msg.Errorf(CodeBrokerFailed, "broker %s: %v", name, err)
	if errors.Is(err, context.DeadlineExceeded) {
		failure = msg.Errorf(CodeBrokerFailed, "broker %s has not answered in time: %v", name, err)
	}
	failure.Class = msg.ClassUnavailable
	return failure
}

// SetSource makes a source or changes its rule. The position of a new one is stored when it returns.
func (o Operator) SetSource(ctx context.Context, name string, rule SourceRule) (err *msg.Error) {
	rule.Start = spelling.Fold(rule.Start)
	rule.Tombstones = spelling.Fold(rule.Tombstones)
	if err = o.Config.CheckSource(name, &rule); err != nil {
		return err
	}
	if err = o.Config.checkCallee(ctx, &rule); err != nil {
		return err
	}
	if err = o.checkRoom(ctx, mapSources, name); err != nil {
		return err
	}

	r := &request{Rule: &rule}
	if !rule.isHook() && !rule.IsLog() {
		if r.Bounds, err = o.boundsForPosition(ctx, rule.From, time.Time{}); err != nil {
			return err
		}
	}
	return o.call(ctx, name, handlerSet, r, nil)
}

// DeleteSource deletes a source. Without force, it refuses one with open records or dead letters, and keeps the
// position for a later source with the same name, origin and target. With force, it also drops such a position.
func (o Operator) DeleteSource(ctx context.Context, name string, force bool) *msg.Error {
	return o.call(ctx, name, handlerDelete, &request{Force: force}, nil)
}

// PauseSource stops the reading of a source. Open records still reach their targets.
func (o Operator) PauseSource(ctx context.Context, name string) *msg.Error {
	return o.call(ctx, name, handlerPause, &request{}, nil)
}

// ResumeSource ends a pause.
func (o Operator) ResumeSource(ctx context.Context, name string) *msg.Error {
	return o.call(ctx, name, handlerResume, &request{}, nil)
}

// SeekSource moves the position of a source.
func (o Operator) SeekSource(ctx context.Context, name string, to Seek) (err *msg.Error) {
	r, since, err := parseSeek(to)
	if err != nil {
		return err
	}

	var s Source
	if err = o.call(ctx, name, handlerShow, &request{}, &s); err != nil {
		return err
	}
	switch {
	case s.isHook():
		return msg.Invalid("source %s is a webhook: it has no position", name)
	case s.IsLog() && (to.To != Oldest || to.Partition != nil):
		return msg.Invalid("each entity of an event log has its own position: seek all to oldest")
	case s.IsLog():
		return o.call(ctx, name, handlerSeek, r, nil)
	}

	if r.Bounds, err = o.boundsForPosition(ctx, s.From, since); err != nil {
		return err
	}
	p, b := 0, r.Bounds
	if r.Partition != nil {
		p = int(*r.Partition)
	}
	switch {
	case p >= len(b.End):
		return msg.Invalid("the topic has no partition %d: want 0 to %d", p, len(b.End)-1)
	case r.To == "" && r.Partition == nil && len(b.End) > 1:
		return msg.Invalid("the topic has %d partitions: name the one of the offset", len(b.End))
	case r.To == "" && (r.Offset < b.First[p] || r.Offset > b.End[p]):
		return msg.Invalid("partition %d has no offset %d: want %d to %d", p, r.Offset, b.First[p], b.End[p])
	}
	return o.call(ctx, name, handlerSeek, r, nil)
}

// parseSeek returns a request without bounds. A time becomes the oldest record since then.
func parseSeek(s Seek) (r *request, since time.Time, _ *msg.Error) {
	r = &request{To: spelling.Fold(s.To), Partition: s.Partition}
	if offset, err := strconv.ParseUint(s.To, 10, 63); err == nil {
		r.To, r.Offset = "", offset
	} else if since, err = spelling.Time(s.To, time.Now(), spelling.Past); err == nil {
		r.To = Oldest
	} else if !slices.Contains([]string{Oldest, Newest, Nearest}, r.To) {
		return nil, since, msg.Invalid("to is %.100q: want oldest, newest, nearest, an offset, or a time such as 2030-01-31T09:00:00Z", s.To)
	}
	return r, since, nil
}

// Source returns a source, with its lag if its broker answers soon.
func (o Operator) Source(ctx context.Context, name string) (Source, *msg.Error) {
	s, err := o.sourceAlone(ctx, name)
	if err != nil {
		return s, err
	}
	ctx, cancel := context.WithTimeout(ctx, lagWait)
	defer cancel()
	rules, _ := o.storedRules(ctx, s.From) // another source that does not answer must not hide this one
	s.noteTwins(o.Config.FindTwins(rules))
	return s, nil
}

// sourceAlone is Source without the search for twins.
func (o Operator) sourceAlone(ctx context.Context, name string) (s Source, err *msg.Error) {
	if err = o.call(ctx, name, handlerShow, &request{}, &s); err != nil {
		return s, err
	}

	var problem *msg.Error
	if hook, ok := strings.CutPrefix(s.From, fromHook+"/"); ok {
		s.Lag, problem = new(s.Open), o.Config.checkHook(hook)
	} else if s.IsLog() {
		problem = o.Config.checkLog(&s.SourceRule)
	} else if o.NoLag {
		problem = o.Config.checkPlace("from", s.From)
	} else if b, err := o.bounds(ctx, s.From, time.Time{}, lagWait); err != nil {
		problem = err
	} else if b.ID == s.TopicID {
		s.addLag(b)
	}

	problem = cmp.Or(problem, o.Config.missingHandler(s.To))
	if s.Problem == "" && problem != nil {
		s.Problem = problem.Message
	}
	return s, nil
}

func (s *Source) addLag(b *broker.Bounds) {
	lag := s.Open
	for p, end := range b.End {
		if p == len(s.Partitions) {
			s.Partitions = append(s.Partitions, Partition{Partition: p, Next: b.First[p]})
		}
		next := s.Partitions[p].Next
		s.Partitions[p].End, lag = new(end), lag+end-min(next, end)
		if next < b.First[p] && !b.Replaces && s.Paused && s.Problem == "" { // no read finds it
			s.Problem = fmt.Sprintf("the broker has deleted the offsets %d to %d of partition %d, which are not read", next, b.First[p]-1, p)
		}
	}
	s.Lag = &lag
}

// Sources returns all sources by name. One whose partition does not answer has only its From and the problem.
func (o Operator) Sources(ctx context.Context) ([]Source, *msg.Error) {
	all, err := o.directory(ctx, mapSources, "")
	names := slices.Sorted(maps.Keys(all))
	list := make([]Source, len(names))

	// Ask all sources at the same time, so that a broker that is away delays the list only once.
	var group sync.WaitGroup
	for n, name := range names {
		group.Go(func() {
			var err *msg.Error
			if list[n], err = o.sourceAlone(ctx, name); err != nil {
				list[n] = Source{Name: name, SourceRule: SourceRule{From: all[name]}, Problem: err.Message}
			}
		})
	}
	group.Wait()

	rules := map[string]SourceRule{}
	for n := range list {
		rules[names[n]] = list[n].SourceRule
	}
	twins := o.Config.FindTwins(rules)
	for n := range list {
		list[n].noteTwins(twins)
	}
	return list, err
}

// Letters returns the dead letters of a source with ids above one.
func (o Operator) Letters(ctx context.Context, name string, after uint64) (page Letters, err *msg.Error) {
	err = o.call(ctx, name, handlerLetters, &request{After: after, Until: math.MaxUint64}, &page)
	return page, err
}

// Redeliver sends a dead letter again by the present rule, or all for the id 0. It returns their number, also
// with an error.
func (o Operator) Redeliver(ctx context.Context, name string, id uint64) (int, *msg.Error) {
	return o.removeLetters(ctx, name, handlerRedeliver, id, math.MaxUint64)
}

// Discard is like Redeliver, and deletes the letters.
func (o Operator) Discard(ctx context.Context, name string, id uint64) (int, *msg.Error) {
	return o.removeLetters(ctx, name, handlerDiscard, id, math.MaxUint64)
}

// RedeliverUpTo is Redeliver for all letters up to an id. Later letters have larger ones.
func (o Operator) RedeliverUpTo(ctx context.Context, name string, last uint64) (int, *msg.Error) {
	return o.removeLetters(ctx, name, handlerRedeliver, 0, last)
}

// DiscardUpTo is like RedeliverUpTo, and deletes the letters.
func (o Operator) DiscardUpTo(ctx context.Context, name string, last uint64) (int, *msg.Error) {
	return o.removeLetters(ctx, name, handlerDiscard, 0, last)
}

// NoLetter returns the error for an unknown dead letter.
func NoLetter(source string, id uint64) *msg.Error {
	return msg.NotFound("source %s has no dead letter %d: holdfast source letters lists them", source, id)
}

func (o Operator) removeLetters(ctx context.Context, name, handler string, id, last uint64) (count int, _ *msg.Error) {
	r := &request{Until: last}
	if id > 0 {
		r.After, r.Until = id-1, id
	}
	for {
		var h handled
		if err := o.call(ctx, name, handler, r, &h); err != nil {
			return count, err
		}
		count += h.Count
		if id > 0 && count == 0 {
			return 0, NoLetter(name, id)
		}
		r.After = h.Last
		r.Until = h.Until
		if h.Last == 0 {
			return count, nil
		}
	}
}

// Receive gives the record of a webhook, whose signature is checked, to its sources. Without an error, each has
// it durably. The record needs an ID, and counts once for that.
func (o Operator) Receive(ctx context.Context, hook string, r *broker.Record) *msg.Error {
	all, err := o.directory(ctx, mapSources, fromHook+"/"+hook)
	if err == nil && len(all) == 0 {
		return msg.Errorf(msg.CodeUnavailable, "no source takes webhook %s: set one with --from hook/%[1]s", hook)
	}

	var headers []msg.Header
	if len(all) > 1 {
		headers = []msg.Header{{Name: headerShowRule, Value: "true"}}
	}

	var unsure []string
	taken := map[string][]byte{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		rule, failure := o.push(ctx, name, r, headers...)
		switch {
		case failure == nil:
			taken[name] = rule
		case failure.Code == codeMayRepeat:
			unsure = append(unsure, name)
		default:
			err = failure // the others get the record all the same
		}
	}

	// A source that may repeat another one can be judged only when all others have answered.
	if err != nil || len(unsure) == 0 {
		return err
	}
	return o.pushWithVerdicts(ctx, fromHook+"/"+hook, taken, unsure, r)
}

// push returns the rule of the source as JSON if headerShowRule asks for it.
func (o Operator) push(ctx context.Context, source string, r *broker.Record, headers ...msg.Header) ([]byte, *msg.Error) {
	trace := tracecontext.Read(client.Traceparent(ctx), client.Tracestate(ctx))
	reply := o.Door.Do(ctx, &msg.Request{Hidden: true, Target: sourceRef(source), Handler: handlerPush, Payload: payload(r), Headers: headers, Traceparent: trace})
	return reply.Payload.Body, reply.Err
}
