//go:build integration

package nats

import (
	"errors"
	"fmt"
	"testing"
	"time"

	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

const (
	payment     = `{"account":"ada","amount":100}`
	setPayments = `PUT sources/in {"from":"main/s","to":"entity/box/add","key":"data.account"}`
)

// wantBalance waits until the source has no lag, and then wants the effects of a number of payments.
func (x *trial) wantBalance(await func(request, want string) string, payments int) {
	x.t.Helper()
	await("GET sources/in", fmt.Sprintf(`"lag":0,"open":0,"taken":%d,"dead_letters":0,"topic_id"`, payments))
	if payments > 0 {
		await("GET entities/box/ada", fmt.Sprint(`"state":`, 100*payments))
	}
}

func (x *trial) awaitState(claim string, holds func(jetstream.StreamState) bool) {
	x.t.Helper()
	livetest.Eventually(x.t, claim, func() bool {
		info, err := x.stream.Info(x.ctx)
		return err == nil && holds(info.State)
	})
}

// schedule publishes a payment that is due after a time. It replaces an earlier schedule.
func (x *trial) schedule(after time.Duration) {
	x.t.Helper()
	m := &client.Msg{Subject: "s.later", Data: []byte(payment), Header: client.Header{}}
	m.Header.Set(jetstream.ScheduleHeader, "@at "+time.Now().Add(after).UTC().Format(time.RFC3339))
	m.Header.Set(jetstream.ScheduleTargetHeader, "s.a")
	_, err := x.js.PublishMsg(x.ctx, m)
	check(x.t, err)
}

func TestDelayedMessageTakesEffectOnceAtItsTime(t *testing.T) {
	x := newCurrentTrial(t, jetstream.StreamConfig{AllowMsgSchedules: true})
	await := x.serve()
	await(setPayments, "")

	x.schedule(time.Hour)
	x.wantBalance(await, 0)

	x.schedule(time.Second)
	x.awaitState("the schedule is due", func(s jetstream.StreamState) bool { return s.LastSeq == 3 })
	x.add(1, payment)
	x.wantBalance(await, 2)
}

func TestRunningReaderLearnsOfSchedules(t *testing.T) {
	x := newCurrentTrial(t, jetstream.StreamConfig{})
	r := x.reader(1)
	_, err := x.js.UpdateStream(x.ctx, jetstream.StreamConfig{Name: "s", Subjects: []string{"s.*"}, AllowMsgSchedules: true})
	check(t, err)
	x.schedule(time.Hour)
	x.add(1, "a")
	x.wantOffsets(r, 3, "[2]")
}

func TestSchedulesAreNoRecordsInACopyOfTheirStream(t *testing.T) {
	x := newCurrentTrial(t, jetstream.StreamConfig{AllowMsgSchedules: true})
	x.schedule(time.Hour)
	x.add(1, "a")

	origin := &jetstream.StreamSource{Name: "s"}
	for _, c := range []jetstream.StreamConfig{{Name: "mirror", Mirror: origin}, {Name: "sourced", Sources: []*jetstream.StreamSource{origin}}} {
		_, err := x.js.CreateStream(x.ctx, c)
		check(t, err)
		b, err := x.conn.Bounds(x.ctx, c.Name, time.Time{})
		check(t, err)
		r, err := x.conn.OpenReader(x.ctx, "source", c.Name, broker.Position{ID: b.ID, Next: []uint64{1}})
		check(t, err)
		t.Cleanup(r.Close)
		x.wantOffsets(r, 3, "[2]")
	}
}

func TestUnreadScheduleThatWasDueIsNoLoss(t *testing.T) {
	x := newCurrentTrial(t, jetstream.StreamConfig{AllowMsgSchedules: true})
	x.schedule(0)
	x.awaitState("the server has deleted the schedule", func(s jetstream.StreamState) bool { return s.FirstSeq == 2 })
	x.wantOffsets(x.reader(1), 3, "[2]")
}

func TestUnreadScheduleThatWasReplacedIsNoLoss(t *testing.T) {
	x := newCurrentTrial(t, jetstream.StreamConfig{AllowMsgSchedules: true})
	x.schedule(time.Hour)
	x.schedule(time.Hour)
	x.awaitState("the server has deleted the first schedule", func(s jetstream.StreamState) bool { return s.FirstSeq == 2 })
	x.add(1, "a")
	x.wantOffsets(x.reader(1), 4, "[3]")
}

func TestOneScheduleDoesNotHideAPurgeOfSeveralMessages(t *testing.T) {
	x := newCurrentTrial(t, jetstream.StreamConfig{AllowMsgSchedules: true})
	x.add(2, "a")
	check(t, x.stream.Purge(x.ctx))
	x.schedule(time.Hour)
	x.add(3, "b")
	_, err := x.conn.OpenReader(x.ctx, "source", "s", broker.Position{ID: x.bounds(time.Time{}).ID, Next: []uint64{1}})
	if !errors.Is(err, broker.ErrPositionLost) {
		t.Errorf("got %v, want a lost position", err)
	}
}

func TestPurgeIsALossIfAStreamOnlyAllowsSchedules(t *testing.T) {
	x := newCurrentTrial(t, jetstream.StreamConfig{AllowMsgSchedules: true})
	x.add(2, "a")
	check(t, x.stream.Purge(x.ctx))
	x.add(1, "b")
	_, err := x.conn.OpenReader(x.ctx, "source", "s", broker.Position{ID: x.bounds(time.Time{}).ID, Next: []uint64{1}})
	if !errors.Is(err, broker.ErrPositionLost) {
		t.Errorf("got %v, want a lost position", err)
	}
}

// A current server refuses such a message, and the oldest one stores it like any other.
func TestHeaderOfAScheduleMeansNothingInAnOrdinaryStream(t *testing.T) {
	x := newTrial(t, jetstream.StreamConfig{}, "")
	want := "[1 2]"
	if x.write(broker.Record{Headers: []msg.Header{{Name: jetstream.ScheduleHeader, Value: "@hourly"}}}) != nil {
		want = "[1]"
	}
	x.add(1, "a")
	x.wantOffsets(x.reader(1), x.bounds(time.Time{}).End[0], want)
}
