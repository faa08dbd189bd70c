package frontend

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/base/textfile"
	"github.com/holdfast-io/holdfast/internal/frontend/kar"
	"github.com/holdfast-io/holdfast/internal/frontend/remote/pool"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// This file serves the requests for topics that are Kafka's (docs/design/cloudstate.md#topics-of-a-broker). It asks the broker,
// because turns cannot.

const (
	brokerWait = 20 * time.Second // for a request; KAR's SDKs wait longer
	checkWait  = 2 * time.Second  // for the check before a first publication, which does not need the broker
	retryPause = 200 * time.Millisecond
	adoptPause = 10 * time.Second // between two attempts of adopt
	checkedMax = 1000             // topics that are known to exist; then all are checked again
)

// kafkaTopic matches the names that Kafka allows.
var kafkaTopic = regexp.MustCompile(`^[\w.-]{1,249}$`)

type bridge struct {
	connect.Bridge
	front    *Frontend
	conn     broker.Conn
	operator connect.Operator
	logger   *slog.Logger
	life     context.Context
	end      context.CancelFunc
	opened   time.Time
	adopting sync.WaitGroup
	adopted  atomic.Bool

	mu      sync.Mutex
	checked map[string]bool
}

// UseBroker gives the Frontend the broker of Config.Broker. Call it before Open.
func (f *Frontend) UseBroker(conn broker.Conn) { f.bridge.conn = conn }

func newBridge(f *Frontend, name string) *bridge {
	b := &bridge{Bridge: connect.Bridge{Frontend: connect.KAR, Broker: name}, front: f, checked: map[string]bool{}}
	b.operator.Door = connect.DoorFunc(f.DoRequest)
	b.life, b.end = context.WithCancel(context.Background())
	return b
}

// Open starts to accept processes.
func (f *Frontend) Open(d pool.Door, logger *slog.Logger) {
	b := f.bridge
	if b == nil {
		f.Pool.Open(d, logger)
		return
	}
	b.logger, b.opened = logger, time.Now().Truncate(time.Millisecond)
	f.Pool.Open(d, logger)
	b.adopting.Go(func() {
		for failures := 0; ; failures++ {
			err := b.adopt()
			if err == nil || !retry.Sleep(b.life, min(retryPause<<min(failures, 8), adoptPause)) {
				return
			}
			if failures == 3 {
				logger.Warn("topics of KAR may lack their sources: trying again", "broker", b.Broker, "error", err)
			}
		}
	})
}

// Close ends the sessions.
func (f *Frontend) Close() {
	if b := f.bridge; b != nil {
		b.end()
		b.adopting.Wait()
	}
	f.Pool.Close()
}

// handle reports whether a request concerns a topic, and then begins to serve it.
func (b *bridge) handle(s *pool.Session, r *remote.Request) bool {
	name := r.Name
	var serve func(context.Context) (*remote.Answer, error) // a nil answer: it has forwarded the request
	switch r.Kind {
	case remote.RequestPublish:
		if b.isChecked(name) {
			b.relay(s, r)
			return true
		}
		serve = func(ctx context.Context) (*remote.Answer, error) { return b.publishFirst(ctx, s, r), nil }
	case remote.RequestTopicCreate:
		serve = func(ctx context.Context) (*remote.Answer, error) { return b.create(ctx, name, r.Body) }
	case remote.RequestTopicDelete:
		serve = func(ctx context.Context) (*remote.Answer, error) { return b.delete(ctx, name) }
	case remote.RequestChange:
		to := subscriptionIn(r)
		if to == nil {
			return false
		}
		name = to.Topic
		serve = func(ctx context.Context) (*remote.Answer, error) { return nil, b.subscribe(ctx, s, r, to) }
	default:
		return false
	}

	if !kafkaTopic.MatchString(name) {
		s.Answer(r, refusal("Kafka cannot have the topic %.100q: want 1 to 249 of the characters A-Z a-z 0-9 _ - .", name))
		return true
	}
	go b.answer(s, r, serve)
	return true
}

func (b *bridge) answer(s *pool.Session, r *remote.Request, serve func(context.Context) (*remote.Answer, error)) {
	ctx, cancel := context.WithTimeout(b.life, brokerWait)
	defer cancel()
	a, err := serve(ctx)
	if own, ok := errors.AsType[*msg.Error](err); ok && own.Retryable() {
		a = &remote.Answer{Result: remote.Failed(503, "%v", err)}
	} else if err != nil {
		a = &remote.Answer{Result: remote.Failed(500, "broker %s: %v", b.Broker, err)}
	}
	if a != nil && b.life.Err() == nil { // otherwise the process repeats the request at the next server
		s.Answer(r, a)
	}
}

func refusal(format string, args ...any) *remote.Answer {
	return &remote.Answer{Result: remote.Failed(400, format, args...)}
}

func (b *bridge) isChecked(name string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.checked[name]
}

func (b *bridge) setChecked(name string, exists bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.checked) >= checkedMax {
		clear(b.checked)
	}
	b.checked[name] = exists
}

// publishFirst refuses an event for a topic that Kafka lacks, as KAR does. If Kafka does not answer, the event waits for it.
func (b *bridge) publishFirst(ctx context.Context, s *pool.Session, r *remote.Request) *remote.Answer {
	ctx, cancel := context.WithTimeout(ctx, checkWait)
	defer cancel()
	if errors.Is(b.conn.CheckWritable(ctx, r.Name), broker.ErrNoTopic) {
		return refusal("broker %s has no topic %s: create it with PUT /kar/v1/event/%s", b.Broker, r.Name, r.Name)
	}
	b.setChecked(r.Name, true)
	if b.life.Err() == nil {
		b.relay(s, r)
	}
	return nil
}

func (b *bridge) relay(s *pool.Session, r *remote.Request) {
	s.Forward(r, request(topic.Kind, b.Outlet(r.Name).Key, topic.HandlerRelay, codec.Append(nil, &topic.Event{Body: r.Body})), true)
}

// subscriptionIn returns the subscription that a change sets, or nil. A sidecar sets each by a request of its own.
func subscriptionIn(r *remote.Request) *kar.Subscription {
	if len(r.Changes) != 1 || r.Changes[0].Field != kar.FieldSubscriptions || r.Changes[0].Kind != remote.ChangePut {
		return nil
	}
	s := new(kar.Subscription)
	if codec.Decode("Subscription", r.Changes[0].Value, s) != nil {
		return nil
	}
	return s
}

// subscribe fixes the start of a new source before it forwards the change. The source of a topic that Kafka lacks
// waits for it, and then reads all its records.
func (b *bridge) subscribe(ctx context.Context, s *pool.Session, r *remote.Request, to *kar.Subscription) error {
	if err := b.adoptTopic(ctx, to.Topic); err != nil {
		return err
	}
	bounds, err := connect.BoundsOrNone(ctx, b.conn, to.Topic, time.Time{})
	if err != nil {
		return err
	}
	q := request(kar.KindActor, r.Target.Key(), kar.HandlerChange, codec.Append(nil, r))
	q.Headers = kar.FeedHeaders(to.Topic, kar.Source(b.Bridge, to.Topic, bounds, !to.Oldest))
	s.Forward(r, q, true)
	return nil
}

// topicOptions is the body with which KAR creates a topic. Kafka takes -1 for its default, which is one here.
type topicOptions struct {
	Partitions int                        `json:"numPartitions"`
	Replicas   int                        `json:"replicationFactor"`
	Entries    map[string]json.RawMessage `json:"configEntries"`
}

// settings returns the entries by name. Kafka takes only texts, so a number or a boolean goes as it is written,
// and null leaves the default.
func (o *topicOptions) settings() (all []broker.Setting) {
	for _, name := range slices.Sorted(maps.Keys(o.Entries)) {
		value := string(o.Entries[name])
		if value != "null" {
			_ = json.Unmarshal(o.Entries[name], &value) // only a string changes it
			all = append(all, broker.Setting{Name: name, Value: value})
		}
	}
	return all
}

func parseOptions(body []byte) (o topicOptions, err error) {
	body, err = textfile.Body(body)
	if err == nil && len(body) > 0 {
		err = json.Unmarshal(body, &o)
	}
	switch {
	case err != nil:
		return o, fmt.Errorf("the body must be a JSON object with numPartitions, replicationFactor and configEntries, or empty: %w", err)
	case o.Partitions < -1 || o.Partitions > math.MaxInt32 || o.Replicas < -1 || o.Replicas > math.MaxInt16:
		return o, fmt.Errorf("a topic cannot have %d partitions and %d replicas: want 1 or more", o.Partitions, o.Replicas)
	}
	return o, nil
}

// create also moves a source that has read an earlier topic of that name. So does its repeat, after a crash.
func (b *bridge) create(ctx context.Context, name string, body []byte) (*remote.Answer, error) {
	o, err := parseOptions(body)
	if err != nil {
		return refusal("%v", err), nil
	}
	if err := b.adoptTopic(ctx, name); err != nil {
		return nil, err
	}

	existed, err := b.conn.CreateTopic(ctx, name, max(o.Partitions, 1), max(o.Replicas, 1), o.settings()...)
	if err != nil {
		return nil, err
	}

	// The brokers learn of a new topic one by one, so the first requests for its bounds may fail.
	bounds, err := b.conn.Bounds(ctx, name, time.Time{})
	for err != nil && retry.Sleep(ctx, retryPause) {
		bounds, err = b.conn.Bounds(ctx, name, time.Time{})
	}
	if err != nil {
		return nil, err
	}
	b.setChecked(name, true)

	f := &topic.Feed{Start: kar.Source(b.Bridge, name, &bounds, existed)}
	if !existed {
		f.Stop = connect.DropSource(b.SourceName(name))
	}
	return &remote.Answer{Found: existed}, b.call(ctx, name, topic.HandlerFeed, f)
}

// delete keeps the source of a topic with subscribers. It shows a problem until the topic is created again.
func (b *bridge) delete(ctx context.Context, name string) (*remote.Answer, error) {
	existed, err := b.conn.DeleteTopic(ctx, name)
	if err != nil {
		return nil, err
	}
	b.setChecked(name, false)
	if err := b.operator.DropOutlet(ctx, b.Outlet(name)); err != nil {
		return nil, err
	}
	if err := b.call(ctx, name, topic.HandlerFeed, &topic.Feed{Stop: connect.DropSource(b.SourceName(name))}); err != nil {
		return nil, err
	}
	return &remote.Answer{Found: existed}, b.call(ctx, name, topic.HandlerDelete, &topic.Batch{})
}

func (b *bridge) call(ctx context.Context, name, handler string, input codec.Noun) error {
	if err := b.front.DoRequest(ctx, request(topic.Kind, name, handler, codec.Append(nil, input))).Err; err != nil {
		return err
	}
	return nil
}

// adopt makes the sources of topics whose actors have subscribed without this broker. They start with the
// records since Open.
func (b *bridge) adopt() error {
	names, err := b.front.keysWith(b.life, topic.Kind, "")
	for _, name := range names {
		if kafkaTopic.MatchString(name) {
			err = errors.Join(err, b.adoptTopic(b.life, name))
		}
	}
	b.adopted.Store(err == nil)
	return err
}

// adoptTopic also precedes each request that could make the source at a later record.
func (b *bridge) adoptTopic(ctx context.Context, name string) error {
	if b.adopted.Load() {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, brokerWait)
	defer cancel()
	reply := b.front.DoRequest(ctx, request(topic.Kind, name, topic.HandlerDescribe, nil))
	var t answer.Topic
	if reply.Err == nil {
		if err := json.Unmarshal(reply.Payload.Body, &t); err != nil {
			return err
		}
	} else if reply.Err.Code != msg.CodeNotFound {
		return reply.Err
	}

	// Only the subscription of an actor has a slash in its name.
	if !slices.ContainsFunc(t.Subscriptions, func(s answer.Subscription) bool { return strings.Contains(s.Name, "/") }) {
		return nil
	}

	if exists, err := b.operator.HasSource(ctx, b.SourceName(name), b.Broker+"/"+name); err != nil {
		return err
	} else if exists {
		return nil
	}

	bounds, err := connect.BoundsOrNone(ctx, b.conn, name, b.opened)
	if err != nil {
		return err
	}
	return b.call(ctx, name, topic.HandlerFeed, &topic.Feed{Start: kar.Source(b.Bridge, name, bounds, false)})
}
