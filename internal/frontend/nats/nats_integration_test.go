//go:build integration

package nats

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/broker/brokertest"
)

func TestNATSKeepsTheContract(t *testing.T) {
	t.Parallel()
	p := startProcess(t, "")
	js, subject := p.other(), func(topic string) string { return topic + ".a" }
	brokertest.Run(t, brokertest.Rig{
		Conn: p.open(broker.Config{}), Subject: subject,
		Create: func(t *testing.T, topic string) {
			_, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: topic, Subjects: []string{topic + ".*"}})
			check(t, err)
		},
		Delete: func(t *testing.T, topic string) { check(t, js.DeleteStream(t.Context(), topic)) },
		Append: func(t *testing.T, topic string, records ...broker.Record) {
			for _, r := range records {
				_, err := js.PublishMsg(t.Context(), (&writer{subject: subject(topic)}).message(&r))
				check(t, err)
			}
		},
		Trim: func(t *testing.T, topic string, before uint64) {
			s, err := js.Stream(t.Context(), topic)
			check(t, err)
			check(t, s.Purge(t.Context(), jetstream.WithPurgeSequence(before)))
		},
	})
}

// The backlog is longer than the reader's buffer, so the purge takes messages that it has not got.
func TestPurgeStopsARunningReaderBeforeTheGap(t *testing.T) {
	const count = 4 * pullMessages
	x := newTrial(t, jetstream.StreamConfig{}, "")
	x.add(count, "old")
	followed, silent := x.reader(1), x.reader(1)
	for _, r := range []broker.Reader{followed, silent} {
		_, err := r.Read(x.ctx, 1, 1000)
		check(t, err)
	}
	check(t, x.stream.Purge(x.ctx))
	for _, r := range []broker.Reader{silent, followed} {
		records, err := x.readTo(r, count+1)
		if !errors.Is(err, broker.ErrPositionLost) || len(records) > 2*pullMessages || len(records) > 0 && records[len(records)-1].Offset != uint64(len(records)+1) {
			t.Fatalf("got %d records and %v, want those of at most two pulls, and a lost position", len(records), err)
		}
		wantError(t, err, fmt.Sprintf("the sequences %d to %d", len(records)+2, count))
		x.add(1, "new")
	}
}

func TestReaderHoldsFewBytesAndPassesLargeMessages(t *testing.T) {
	x := newTrial(t, jetstream.StreamConfig{Storage: jetstream.MemoryStorage}, "max_payload: 8MB")
	x.add(12, strings.Repeat("m", pullBytes/3-1000))
	x.add(1, strings.Repeat("l", 2*pullBytes))
	x.add(1, "s")
	r := x.reader(1)
	x.wantOffsets(r, 2, "[1]")
	for info := range x.stream.ListConsumers(x.ctx).Info() {
		if info.Delivered.Stream > 6 {
			t.Errorf("the server has sent %d messages, want at most those of two pulls", info.Delivered.Stream)
		}
	}
	x.wantOffsets(r, 15, "[2 3 4 5 6 7 8 9 10 11 12 13 14]")
}

func TestUnsuitableStreamsAndOptionsAreRefused(t *testing.T) {
	x := newTrial(t, jetstream.StreamConfig{NoAck: true}, "")
	for _, policy := range []jetstream.RetentionPolicy{jetstream.InterestPolicy, jetstream.WorkQueuePolicy} {
		_, err := x.js.CreateStream(x.ctx, jetstream.StreamConfig{Name: policy.String(), Retention: policy})
		check(t, err)
		_, err = x.conn.Bounds(x.ctx, policy.String(), time.Time{})
		wantError(t, err, "want Limits")
		_, err = x.conn.OpenReader(x.ctx, "source", policy.String(), broker.Position{ID: "a"})
		wantError(t, err, "want Limits")
		check(t, x.conn.CheckWritable(x.ctx, policy.String()))
	}
	_, err := x.conn.Bounds(x.ctx, "s.a", time.Time{})
	wantError(t, err, "a source names a stream")
	wantError(t, x.conn.CheckWritable(x.ctx, "s"), "a sink names a subject")
	wantError(t, x.conn.CheckWritable(x.ctx, "s.a"), "no_ack")
	_, _, err = x.conn.OpenWriter(x.ctx, "sink", "s.a", true)
	wantError(t, err, "no transactions")
	_, err = Open(broker.Config{Mechanism: broker.SCRAM256})
	wantError(t, err, "no SCRAM")
}

// The stream refuses one record, and would take those behind it. The whole batch is then written again.
func TestRetryAfterARefusalKeepsEachKeyInOrderWithoutRepeats(t *testing.T) {
	x := newTrial(t, jetstream.StreamConfig{MaxMsgSize: 500}, "")
	var records []broker.Record
	for n, key := range []string{"a", "b", "", "a", "c", "a", "", "b", ""} {
		records = append(records, broker.Record{ID: fmt.Sprint(n), Key: []byte(key), Value: fmt.Append(nil, key, n)})
	}
	for _, refused := range []int{3, 6} {
		large := slices.Clone(records)
		large[refused].Value = make([]byte, 1000)
		wantError(t, x.write(large...), fmt.Sprintf(`record "%d"`, refused))
	}
	wantError(t, x.write(broker.Record{Value: make([]byte, 2<<20)}), "raise max_payload")
	check(t, x.write(records...))
	stored, err := x.readTo(x.reader(1), x.bounds(time.Time{}).End[0])
	check(t, err)
	got := map[string]string{}
	for _, r := range stored {
		got[string(r.Value[:len(r.Value)-1])] += string(r.Value[len(r.Value)-1:])
	}
	if want := "map[:268 a:035 b:17 c:4]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

func TestPositionAndIdsOutlastARestartOfTheServer(t *testing.T) {
	x := newTrial(t, jetstream.StreamConfig{}, "")
	check(t, x.write(broker.Record{ID: "1"}))
	before, r := x.bounds(time.Time{}), x.reader(1)
	x.wantOffsets(r, 2, "[1]")
	w, _, err := x.conn.OpenWriter(x.ctx, "sink", "s.a", false)
	check(t, err)
	defer w.Close()
	x.stop()
	_, err = x.readTo(r, math.MaxUint64)
	_, boundsErr := x.conn.Bounds(x.ctx, "s", time.Time{})
	for _, err := range []error{err, boundsErr, w.Write(x.ctx, []broker.Record{{ID: "2"}}, broker.Mark{}), x.write()} {
		if err == nil || x.ctx.Err() != nil || errors.Is(err, broker.ErrPositionLost) || errors.Is(err, broker.ErrNoTopic) {
			t.Errorf("got %v, want an error that passes", err)
		}
	}
	x.start()
	check(t, x.write(broker.Record{ID: "1"}, broker.Record{ID: "2"}))
	if after := x.bounds(time.Time{}); after.ID != before.ID || after.End[0] != 3 {
		t.Errorf("got %v after %v, want the same id and one more message", after, before)
	}
	x.wantOffsets(x.reader(2), 3, "[2]")
}

func TestLoginsAndTLS(t *testing.T) {
	t.Parallel()
	site := accesstest.NewSite(t)
	secure := fmt.Sprintf("tls { cert_file: %q, key_file: %q, ca_file: %q, verify: true, timeout: 60 }\n", site.TLSCert, site.TLSKey, site.TLSClientCA)
	users := startProcess(t, secure+`authorization { timeout: 60, users: [{user: ada, password: hush}, {user: bob, password: hush, permissions: {publish: "a"}}] }`)
	tokens := startProcess(t, "authorization { timeout: 60, token: hush }")
	trusted, stranger := site.ClientTLS("client"), accesstest.NewSite(t).ClientTLS()
	secret := "hush"
	password := func() (string, error) { return secret, nil }
	const admitted = "is no stream"
	for _, c := range []struct {
		at           *process
		config       broker.Config
		secret, want string
	}{
		{users, broker.Config{TLS: trusted, User: "ada", Password: password}, "hush", admitted},
		{users, broker.Config{TLS: trusted, User: "ada", Password: password}, "hush2", "check the user and password-file"},
		{users, broker.Config{TLS: trusted, User: "bob", Password: password}, "hush", "Permissions Violation"},
		{users, broker.Config{TLS: stranger, User: "ada", Password: password}, "hush", "certificate"},
		{users, broker.Config{TLS: site.ClientTLS(), User: "ada", Password: password}, "hush", "connect to"},
		{tokens, broker.Config{Password: password}, "hush", admitted},
		{tokens, broker.Config{}, "", "check the user and password-file"},
		{tokens, broker.Config{TLS: trusted, Password: password}, "hush", "secure connection not available"},
		{tokens, broker.Config{Password: func() (string, error) { return "", errors.New("no file") }}, "", "no file"},
	} {
		secret = c.secret
		_, err := c.at.open(c.config).Bounds(t.Context(), "s", time.Time{})
		wantError(t, err, c.want)
	}
	conn := tokens.open(broker.Config{Password: password})
	_, err := tokens.other(client.Token("hush")).CreateStream(t.Context(), jetstream.StreamConfig{Name: "s"})
	check(t, err)
	secret = "hush2"
	wantError(t, conn.CheckWritable(t.Context(), "s"), "check the user")
	secret = "hush"
	check(t, conn.CheckWritable(t.Context(), "s"))
}

func TestRightsOfTheGuideAreEnough(t *testing.T) {
	x := newTrial(t, jetstream.StreamConfig{}, `no_auth_user: admin
		authorization { timeout: 60, users: [{user: admin, password: a}, {user: ada, password: hush, permissions: {subscribe: "_INBOX.>", publish: [
			"s.a", "$JS.API.STREAM.NAMES", "$JS.API.STREAM.INFO.s", "$JS.API.STREAM.MSG.GET.s",
			"$JS.API.CONSUMER.CREATE.s.*", "$JS.API.CONSUMER.MSG.NEXT.s.*", "$JS.API.CONSUMER.DELETE.s.*"]}}] }`)
	x.conn = x.open(broker.Config{User: "ada", Password: func() (string, error) { return "hush", nil }})
	check(t, x.write(broker.Record{}))
	x.wantOffsets(x.reader(x.bounds(time.Unix(1, 0)).First...), 2, "[1]")
}
