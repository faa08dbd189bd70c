package viewsink_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/broker/brokertest"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/program/topic"
	"github.com/holdfast-io/holdfast/internal/program/viewsink"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
)

// room has a row for each user. A later state has a greater N, which is the value of the rows.
type room struct {
	Users []string
	N     int
}

var (
	rooms   = holdfast.NewEntity[room]("room")
	replace = holdfast.NewUpdate[room, holdfast.Void](rooms, "replace")
	roomsOf = holdfast.NewView[int, int]("rooms-of")
)

func chat() *holdfast.App {
	return holdfast.NewApp("chat",
		replace.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[room], r room) error {
			if ctx.State = r; len(r.Users) == 0 {
				ctx.Delete()
			}
			return nil
		})),
		holdfast.Index(rooms, roomsOf, 1, func(_ string, r room, rows *holdfast.Rows[int, int]) {
			for _, user := range r.Users {
				rows.Add(user, 0, r.N)
			}
		}))
}

// stored is a row of a copy. Its key is the user and the room.
type stored struct {
	value       int // 0: deleted
	incarnation int64
}

// content has the two tables of a database.
type content struct {
	rows      map[string]stored
	positions []viewsink.Position
}

func (c content) clone() content { return content{maps.Clone(c.rows), slices.Clone(c.positions)} }

func (c content) position(of msg.Partition) (p viewsink.Position) {
	if int(of) < len(c.positions) {
		p = c.positions[of]
	}
	return p
}

// rig is a world with the sinks "table" and "topic" of one view.
type rig struct {
	config world.Config
	random *rand.Rand
	faults int // that the database and the broker still have
	model  map[string]room
	n      int

	database content
	isStrict bool           // both targets refuse the rows of users whose names begin with "bad"
	accepted string         // such a user, whose rows the table takes anyway
	isBroken bool           // the next transaction fails
	late     []func() error // transactions whose writers have given up
	refused  int            // of those
	broker   brokertest.Memory

	onRequest func(context.Context)         // runs before each request of a sink, unless it is nil
	onTurn    func(*msg.Turn, *msg.Outcome) // runs after each turn of a sink, unless it is nil

	world    *world.World
	client   *world.Client
	operator connect.Operator
	requests int
}

var rules = map[string]connect.SinkRule{"table": {From: "view/rooms-of", To: "db/seats"}, "topic": {From: "view/rooms-of", To: "main/seats"}}

const partitions = 3

// run runs a script, and then deletes the sinks, of which nothing may stay.
func (r *rig) run(script func(ctx context.Context)) world.Result {
	r.model, r.random, r.database.rows = map[string]room{}, rand.New(rand.NewPCG(r.config.Seed, 0)), map[string]stored{}
	_, _ = r.broker.CreateTopic(context.Background(), "seats", 1, 1)
	r.broker.Fail = func(context.Context, string) error { return r.fault() }
	r.broker.Refuse = func(record *broker.Record) error {
		return map[bool]error{true: errBadRow}[r.isStrict && bytes.Contains(record.Value, []byte(`"group":"bad`))]
	}
	config := connect.Config{Brokers: map[string]broker.Conn{"main": &r.broker},
		Databases: map[string]viewsink.Database{"db": func(_ string, c viewsink.Claim) viewsink.Table { return table{r, c} }}}
	r.config.NewProgram = func(int) program.Program {
		return program.Join(chat().Program(), connect.New(config),
			watched{r, viewsink.New(viewsink.Config{Door: r.door, Sleep: world.Sleep, PageRows: 2, Brokers: config.Brokers, Databases: config.Databases})})
	}
	r.config.Program, r.config.Partitions, r.config.Bound = r.config.NewProgram(0), partitions, time.Hour
	r.world, r.operator = world.New(r.config), connect.Operator{Door: r, Config: &config}
	r.world.Go("operator", func(c *world.Client) {
		r.client, c.Stays = c, true
		script(c.Context())
		for _, name := range []string{"table", "topic"} {
			_ = r.operator.DeleteSink(c.Context(), name, true) // the script may not have it
		}
		r.await("that the feeds are closed", func() bool { return len(r.feeds()) == 0 })
	})
	r.world.Eventually("the entities of the sinks are deleted", func(s world.State) error {
		if keys := s.Keys(viewsink.Kind); len(keys) > 0 {
			return fmt.Errorf("got %v", keys)
		}
		return nil
	})
	return r.world.Run()
}

func (r *rig) door(ctx context.Context, q *msg.Request) msg.Reply {
	if r.onRequest != nil {
		r.onRequest(ctx)
	}
	return world.Do(ctx, q)
}

// watched shows the turns of a program to a rig.
type watched struct {
	rig *rig
	*viewsink.Program
}

func (w watched) Turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	o := w.Program.Turn(ctx, t)
	if w.rig.onTurn != nil {
		w.rig.onTurn(t, o)
	}
	return o
}

// Do implements connect.Door. It repeats a request that a fault has cut off.
func (r *rig) Do(_ context.Context, q *msg.Request) msg.Reply {
	if r.requests++; q.Operation == msg.OperationCall {
		q.Identity.IdempotencyKey = fmt.Sprint(r.requests)
	}
	for ; ; r.client.Sleep(300 * time.Millisecond) {
		reply := r.client.Do(*q)
		if err := reply.Err; err == nil || !err.Unknown() && err.Code != msg.CodeUnavailable && !strings.Contains(err.Message, "no room for new work") {
			return reply
		}
	}
}

func (r *rig) check(ok bool, format string, args ...any) {
	if !ok {
		r.world.Fail(format, args...)
	}
}

func (r *rig) must(err *msg.Error) { r.check(err == nil, "got %v, want no error", err) }

func (r *rig) await(what string, holds func() bool) {
	for end := r.world.Clock() + 30*time.Minute; !holds(); r.client.Sleep(400 * time.Millisecond) {
		if r.world.Clock() > end {
			r.world.Fail("timeout: want %s; the sinks are %+v and %+v", what, r.sink("table"), r.sink("topic"))
		}
	}
}

func (r *rig) sink(name string) connect.Sink {
	s, _ := r.operator.Sink(r.client.Context(), name)
	return s
}

// set sets a sink, although the check of its target may fail.
func (r *rig) set(name string) {
	r.await("that the sink is set", func() bool {
		err := r.operator.SetSink(r.client.Context(), name, rules[name])
		r.check(err == nil || err.Code == connect.CodeBrokerFailed, "got %v, want no error", err)
		return err == nil
	})
}

func (r *rig) control(c view.Control) (all []view.Status) {
	q := c.Request(0)
	q.Survey = nil
	reply := r.Do(r.client.Context(), q)
	r.must(reply.Err)
	r.check(json.Unmarshal(reply.Payload.Body, &all) == nil, "got %s, want statuses", reply.Payload.Body)
	return all
}

func (r *rig) feeds() (list []view.Feed) {
	for _, s := range r.control(view.Control{}) {
		list = append(list, s.Feeds...)
	}
	return list
}

// change replaces the users of a room. Without any, it deletes the room.
func (r *rig) change(key string, users ...string) {
	r.n++
	r.model[key] = room{users, r.n}
	body, _ := json.Marshal(r.model[key])
	r.must(r.Do(r.client.Context(), &msg.Request{Target: msg.Ref{Kind: "room", Key: key}, Handler: "replace", Payload: msg.Payload{ContentType: "application/json", Body: body}}).Err)
}

// differences describes how the copy of a sink differs from the model, or returns "".
func (r *rig) differences(name string) string {
	copied, got, want := r.database.rows, map[string]int{}, map[string]int{}
	if name == "topic" {
		copied = r.consume()
	}
	for key, row := range copied {
		if row.value != 0 {
			got[key] = row.value
		}
	}
	for key, one := range r.model {
		for _, user := range one.Users {
			want[user+" "+key] = one.N
		}
	}
	if maps.Equal(got, want) {
		return ""
	}
	return fmt.Sprintf("the %s has %v, want %v", name, got, want)
}

// wantCopied checks a copy at the first moment at which its sink shows no lag.
func (r *rig) wantCopied(name string) {
	r.await("no lag of "+name, func() bool { s := r.sink(name); return s.Name != "" && s.Lag == 0 })
	r.check(r.differences(name) == "", "without a lag, %s", r.differences(name))
}

// consume reads the topic as the guide tells consumers to.
func (r *rig) consume() map[string]stored {
	rows, sequences, keys, complete := map[string]stored{}, map[string]string{}, map[string]string{}, int64(0)
	for _, record := range r.broker.Records("seats") {
		e, id := topic.Event{Attributes: record.Headers}, string(record.Key)
		incarnation, _ := strconv.ParseInt(e.Attribute("ce_incarnation"), 10, 64)
		var data struct {
			Group, Key string
			Value      int
			Kept       []string
		}
		switch sequence := e.Attribute("ce_sequence"); {
		case incarnation < complete || sequence < sequences[id]:
		case e.Attribute("ce_type") == "holdfast.view.complete":
			complete = incarnation
			r.check(json.Unmarshal(record.Value, &data) == nil, "got %s, want JSON", record.Value)
			maps.DeleteFunc(rows, func(key string, row stored) bool {
				return row.incarnation < complete && !slices.ContainsFunc(data.Kept, func(id string) bool { return keys[id] == key })
			})
		case record.Null:
			sequences[id] = sequence
			delete(rows, keys[id])
		default:
			r.check(json.Unmarshal(record.Value, &data) == nil, "got %s, want a row", record.Value)
			sequences[id], keys[id] = sequence, data.Group+" "+data.Key
			rows[keys[id]] = stored{data.Value, incarnation}
		}
	}
	return rows
}

func (r *rig) fault() error {
	if r.faults == 0 || r.random.IntN(6) > 0 {
		return nil
	}
	r.faults--
	return errors.New("the connection broke")
}

// table is a viewsink.Table in memory.
type table struct {
	*rig
	viewsink.Claim
}

// transact runs a transaction after a while. If its writer fails or is stopped before that, it may run much later.
func (t table) transact(ctx context.Context, run func() error) error {
	if t.isBroken {
		t.isBroken = false
		return errors.New("the connection broke")
	}
	err := world.Sleep(ctx, time.Duration(t.random.IntN(40))*time.Millisecond)
	if err = errors.Join(err, t.fault()); err != nil {
		t.late = append(t.late, run)
		return err
	}
	if len(t.late) > 0 && t.random.IntN(8) == 0 {
		if t.late[0]() != nil {
			t.refused++
		}
		t.late = t.late[1:]
	}
	if err := run(); err != nil {
		return err
	}
	return t.fault()
}

func (table) Check(context.Context, viewsink.Source) error { return nil }
func (table) Close()                                       {}

func (t table) Begin(ctx context.Context, s viewsink.Source) error {
	return t.transact(ctx, func() error {
		switch p := t.database.position(0); {
		case p.Incarnation > t.Incarnation:
			return &viewsink.AheadError{By: p.Claim}
		case p.Claim != t.Claim:
			t.database.positions = slices.Repeat([]viewsink.Position{{Claim: t.Claim, Place: viewsink.End}}, s.Partitions)
		}
		return nil
	})
}

func (t table) Write(ctx context.Context, b *viewsink.Batch) (reached string, err error) {
	b = new(*b) // a late transaction outlives the call
	b.Rows = slices.Clone(b.Rows)
	isBad := func(r viewsink.Row) bool {
		return r.Value != nil && strings.HasPrefix(r.Group, "bad") && r.Group != t.accepted
	}
	if n := slices.IndexFunc(b.Rows, isBad); n >= 0 && t.isStrict {
		if start, _ := viewsink.MoveAround(b.Rows, n); start > 0 {
			b.Rows, b.Last = b.Rows[:start], b.Rows[start-1].At()
			_, err = t.Write(ctx, b)
		}
		return "", cmp.Or[error](err, &broker.RefusedError{Index: n, Cause: errBadRow})
	}
	err = t.transact(ctx, func() error {
		p := t.database.position(b.Partition)
		if err := p.Check(t.Claim); err != nil {
			return err
		}
		rows, err := p.Move(b)
		for _, row := range rows {
			key := row.Group + " " + row.Ref.Key
			if row.IsLeftovers() {
				maps.DeleteFunc(t.database.rows, func(other string, old stored) bool {
					return old.incarnation != t.Incarnation && other != key && strings.HasSuffix(other, " "+row.Ref.Key)
				})
				continue
			}
			value, _ := strconv.Atoi(string(row.Value))
			t.check(value == 0 || value >= t.database.rows[key].value, "the row %s goes back from %d to %d", key, t.database.rows[key].value, value)
			t.database.rows[key] = stored{value, t.Incarnation}
		}
		t.database.positions[b.Partition], reached = p, p.Place
		return err
	})
	return reached, err
}

func (t table) CompleteExcept(ctx context.Context, spared []viewsink.Row) error {
	return t.transact(ctx, func() error {
		p := t.database.position(0)
		err := p.Check(t.Claim)
		maps.DeleteFunc(t.database.rows, func(key string, row stored) bool {
			return err == nil && row.incarnation != t.Incarnation && !slices.ContainsFunc(spared, func(r viewsink.Row) bool { return r.Group+" "+r.Ref.Key == key })
		})
		return err
	})
}
